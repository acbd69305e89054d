// Package holders keeps every kind of connection open with one credential, to test that its revocation ends them all.
//
// A test opens two Holders with the credential. It calls AwaitMark on the first, which proves that each kind of connection
// can see a session. Then it revokes the credential, and calls AwaitClosed and WantNoMark on the second.
package holders

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// kind is a way to learn of sessions through a connection. In its commands, @ stands for the beginning of the Holder's keys
// and channels.
type kind struct {
	name  string
	begin []string // the commands that are answered before the revocation
	waits string   // a command that is sent before the revocation, and blocks
	later []string // the commands that are sent after it
	admin bool     // it needs the permissions of an administrator
}

var kinds = []kind{
	{name: "idle", later: []string{"GET @value"}},
	{name: "READONLY", begin: []string{"READONLY"}, later: []string{"GET @value"}},
	{name: "idle until SLOWLOG", later: []string{"SLOWLOG GET -1"}, admin: true},
	{name: "MULTI", begin: []string{"MULTI", "GET @value"}, later: []string{"EXEC"}},
	{name: "MULTI with SLOWLOG", begin: []string{"MULTI", "SLOWLOG GET -1"}, later: []string{"EXEC"}, admin: true},
	{name: "MONITOR", begin: []string{"MONITOR"}, admin: true},
	{name: "SUBSCRIBE", begin: []string{"SUBSCRIBE @channel"}},
	{name: "PSUBSCRIBE", begin: []string{"PSUBSCRIBE @*"}},
	{name: "SSUBSCRIBE", begin: []string{"SSUBSCRIBE @channel"}},
	{name: "CLIENT TRACKING", begin: []string{"HELLO 3", "CLIENT TRACKING ON BCAST PREFIX @"}},
	{name: "BLPOP", waits: "BLPOP @list 0"},
	{name: "XREAD", waits: "XREAD BLOCK 0 STREAMS @stream 0"},
}

// marking has the commands that show a mark, for which # stands, to every kind of connection.
var marking = []string{"SET @value #", "SET @# session", "PUBLISH @channel #", "SPUBLISH @channel #", "RPUSH @list #", "XADD @stream * id #"}

func (k kind) isIdle() bool { return k.later != nil && !slices.Contains(k.begin, "MULTI") }

// LogEverything is the command that makes the slow logs keep every command, for longer than a test takes to read them.
const LogEverything = "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 10000"

// Config says where a Holder connects, and with which credential.
type Config struct {
	Name  string                   // for failures, such as "a password at the agent"
	Dial  func() (net.Conn, error) // connects to a node or an agent, with TLS if needed
	Login []string                 // the command AUTH; nil if the connections need none

	// Admin adds MONITOR and SLOWLOG. They see only the commands that run at the same process, and the slow log needs
	// the command LogEverything.
	Admin bool

	// IdleStay means that idle connections may stay open without permissions, as do the clients of an agent that have
	// not sent AUTH. A blocked connection is idle too once its command has been refused.
	IdleStay bool

	Without []string // names of kinds to leave out, such as "CLIENT TRACKING"
}

// Holder has one open connection of each kind.
type Holder struct {
	Config
	prefix string
	conns  []*conn
}

type conn struct {
	kind
	net.Conn
	got []byte // what has arrived since the connection was set up
}

// Open sets up the connections. They end with the test. Their keys and channels begin with "sess:".
func Open(t testing.TB, config Config) *Holder {
	t.Helper()
	h := &Holder{Config: config, prefix: "sess:" + rand.Text()[:8] + ":"}
	for _, k := range kinds {
		if k.admin && !config.Admin || slices.Contains(config.Without, k.name) {
			continue
		}
		if err := h.open(t, k); err != nil {
			t.Fatalf("%s, %s: %v", h.Name, k.name, err)
		}
	}
	return h
}

func (h *Holder) open(t testing.TB, k kind) error {
	nc, err := h.Dial()
	if err != nil {
		return err
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	c := harness.NewConn(nc)
	if h.Login != nil {
		if _, err := c.Do(h.Login...); err != nil {
			return err
		}
	}
	for _, line := range append([]string{"EXISTS @value"}, k.begin...) {
		if _, err := c.Do(h.words(line, "")...); err != nil {
			return err
		}
	}
	h.conns = append(h.conns, &conn{kind: k, Conn: nc})
	if k.waits == "" {
		return nil
	}
	return c.Send(h.words(k.waits, "")...)
}

func (h *Holder) words(line, mark string) []string {
	return strings.Fields(strings.NewReplacer("@", h.prefix, "#", mark).Replace(line))
}

// Do runs a command for a client that has a valid credential, like harness.Conn.Do.
type Do func(args ...string) (any, error)

// mark writes sessions with a mark.
func (h *Holder) mark(t testing.TB, do Do, mark string) {
	t.Helper()
	for _, line := range marking {
		if _, err := do(h.words(line, mark)...); err != nil {
			t.Fatalf("%s, %s: %v", h.Name, line, err)
		}
	}
}

// send sends commands without reading. It ignores errors, because the connection may have been closed.
func (h *Holder) send(c *conn, lines ...string) {
	c.SetDeadline(time.Now().Add(wait.Timeout))
	for _, line := range lines {
		c.Write(harness.AppendCommand(nil, h.words(line, "")...))
	}
}

// AwaitMark writes marked sessions, and fails the test unless each connection sees one. It closes the connections.
func (h *Holder) AwaitMark(t testing.TB, do Do) {
	t.Helper()
	mark := rand.Text()
	h.mark(t, do, mark)
	for _, c := range h.conns {
		h.send(c, c.later...)
	}
	buf := make([]byte, 64<<10)
	for _, c := range h.conns {
		for end := time.Now().Add(wait.Timeout); !bytes.Contains(c.got, []byte(mark)); {
			c.SetReadDeadline(time.Now().Add(time.Second))
			n, err := c.Read(buf)
			c.got = append(c.got, buf[:n]...)
			if errors.Is(err, os.ErrDeadlineExceeded) && time.Now().Before(end) {
				h.mark(t, do, mark) // an agent that changes its node invalidates all keys without naming them
			} else if err != nil {
				t.Fatalf("%s, %s: no mark has arrived: %v, after %.200q", h.Name, c.name, err, c.got)
			}
		}
		c.Close()
	}
}

// AwaitClosed waits until the server has closed the connections.
func (h *Holder) AwaitClosed(t testing.TB) {
	t.Helper()
	for _, c := range h.conns {
		switch {
		case h.IdleStay && c.isIdle():
		case h.IdleStay && c.waits != "":
			h.awaitRefusal(t, c)
		default:
			h.readToEnd(t, c)
		}
	}
}

// awaitRefusal waits until a blocked command has got NOAUTH, or the server has closed its connection.
func (h *Holder) awaitRefusal(t testing.TB, c *conn) {
	t.Helper()
	c.SetDeadline(time.Now().Add(wait.Timeout))
	reply, err := bufio.NewReader(c).ReadString('\n')
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s, %s: the connection is still blocked", h.Name, c.name)
	}
	if err == nil && !strings.HasPrefix(reply, "-NOAUTH ") {
		t.Fatalf("%s, %s: got %q, want NOAUTH", h.Name, c.name, reply)
	}
}

func (h *Holder) readToEnd(t testing.TB, c *conn) {
	t.Helper()
	c.SetDeadline(time.Now().Add(wait.Timeout))
	rest, err := io.ReadAll(c)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s, %s: the connection is still open", h.Name, c.name)
	}
	c.got = append(c.got, rest...)
}

// WantNoMark writes marked sessions, and fails the test if one reaches an open connection, or a new one is admitted.
func (h *Holder) WantNoMark(t testing.TB, do Do) {
	t.Helper()
	mark := rand.Text()
	h.mark(t, do, mark)
	if err := h.open(t, kind{name: "a new connection", later: []string{"GET @value"}}); err == nil {
		t.Errorf("%s: a new connection is admitted", h.Name)
	}
	for _, c := range h.conns {
		h.send(c, c.later...)
		h.send(c, "QUIT")
		h.readToEnd(t, c)
		if bytes.Contains(c.got, []byte(mark)) {
			t.Errorf("%s, %s: a marked session has arrived", h.Name, c.name)
		}
	}
}
