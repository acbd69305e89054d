package agent

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const maxAnswerBytes = 1 << 30

// conn is a connection to a node. One goroutine at a time uses it: it sends a message and waits for the
// answer. Other goroutines may close it.
type conn struct {
	net.Conn
	node    *node
	r       *bufio.Reader
	buf     []byte
	since   atomic.Int64 // Unix nanoseconds since when it has waited for an answer; 0 if it does not wait
	welcome welcome
	cluster string // of the node; "" if unknown

	idleSince time.Time
	release   func() // frees its slot; nil if it has none
}

// Close may be called several times.
func (c *conn) Close() error {
	if c.release != nil {
		defer c.release()
	}
	return c.Conn.Close()
}

// welcome is what a node says of itself and of the user: see agentOpen in package resp.
type welcome struct {
	protocol  uint64 // see status.AgentProtocol
	version   string // of Holdfast
	user      *fsm.User
	nodeID    string
	hasLeader bool
	leads     bool     // false if the node is too old to say it
	nodes     []string // where clients reach them
	commands  uint64   // see fsm.CountCommands; 0 if the node is too old to say it
	maxStaged int64    // see status.Status

	cluster      string // "" if the node is no member yet
	namesCluster bool   // false if the node is too old to say it
}

// dial connects to a node and logs in. It gives up when the agent leaves the node. patience is how long the node may take
// to answer to the password.
func dial(ctx context.Context, n *node, config *Config, user credentials, patience time.Duration) (*conn, error) {
	return reach(ctx, n, config, func(c *conn) error {
		if err := c.login(user, config, patience); err != nil {
			return err
		}
		if err := c.open(config); err != nil {
			return err
		}
		return c.identify()
	})
}

// reach connects to a node that is alive, and begins something there. Only the first connection looks the name up: the others
// do not wait for a slow name server, and reach the same node if the name stands for several.
func reach(ctx context.Context, n *node, config *Config, begin func(*conn) error) (*conn, error) {
	timeout := dialTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	nc, err := config.Dial(*cmp.Or(n.endpoint.Load(), &n.address), timeout)
	if err != nil {
		return nil, err
	}
	if remote, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		n.endpoint.CompareAndSwap(nil, new(remote.String()))
	}
	if config.TLS != nil {
		nc = tls.Client(nc, config.TLS(n.address))
	}
	c := &conn{Conn: nc, node: n, r: bufio.NewReaderSize(nc, 16<<10)}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.used, cancel)()
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(n.dialTimeout))
	if _, err = c.do("RESET"); err == nil { // it needs no password
		err = begin(c)
	}
	if hasCode(err, "ERR") && strings.HasPrefix(err.Error(), "unknown command") {
		err = errNotHoldfast
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	nc.SetDeadline(time.Time{})
	return c, nil
}

var errNotHoldfast = errors.New("a plain Redis, or a Holdfast node too old for agents: " +
	"list Holdfast nodes in --nodes, or connect the application to that server without an agent")

// loginTimeout is for the answer to a password. A node answers a wrong one up to five seconds late, and a right one up to
// a second late if many wrong ones have come from this host: see guesses in package resp.
const loginTimeout = 6 * time.Second

var errSlowLogin = outbox.NewError("NOAUTH", "AUTH timed out: the node may be throttling failed logins")

func (c *conn) login(user credentials, config *Config, patience time.Duration) (err error) {
	if user == (credentials{name: config.User}) {
		if user.password, err = config.Password(); err != nil {
			return err
		}
	}
	if user != (credentials{name: "default"}) {
		c.SetDeadline(time.Now().Add(patience))
		_, err := c.do("AUTH", []byte(user.name), []byte(user.password))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errSlowLogin
		} else if err != nil {
			return err
		}
		c.SetDeadline(time.Now().Add(c.node.dialTimeout))
	}
	if _, err = c.do("CLIENT", []byte("SETNAME"), []byte(config.Name)); isAnswer(err) {
		return nil // not every user may do this
	}
	return err
}

// open asks what the user may do, and which nodes there are.
func (c *conn) open(config *Config) error {
	answer, err := c.ask("OPEN", []byte(config.Source))
	if err != nil {
		return err
	}
	c.welcome, err = readWelcome(answer)
	return err
}

func readWelcome(answer []byte) (w welcome, err error) {
	d := wire.Decoder{Buf: answer}
	w = welcome{protocol: d.Uint(), version: d.String()}
	line := d.String()
	w.nodeID, w.hasLeader = d.String(), d.Bool()
	for range d.Count() {
		w.nodes = append(w.nodes, d.String())
	}
	if d.Left() > 0 {
		w.commands = d.Uint()
	}
	if w.namesCluster = d.Left() > 0; w.namesCluster {
		w.cluster = d.String()
	}
	w.leads = d.Left() > 0 && d.Bool()
	if d.Left() > 0 {
		w.maxStaged = int64(d.Uint())
	}
	if d.Err != nil {
		return w, d.Err
	}
	w.user, err = fsm.ParseUser(line)
	return w, err
}

// ask sends a message and returns the answer, which belongs to the caller.
func (c *conn) ask(kind string, message []byte) ([]byte, error) {
	return c.do("AGENT", []byte(kind), message)
}

// do sends a command and returns its reply. An error of the node is an *outbox.Error. After any other error
// the connection cannot be used.
func (c *conn) do(command string, args ...[]byte) ([]byte, error) {
	c.since.Store(time.Now().UnixNano())
	defer c.since.Store(0)
	if err := c.send(command, args...); err != nil {
		return nil, err
	}
	return c.receive()
}

func (c *conn) send(command string, args ...[]byte) error {
	b := c.buf[:0]
	b = append(strconv.AppendInt(append(b, '*'), int64(1+len(args)), 10), "\r\n"...)
	b = appendArgument(b, []byte(command))
	for _, arg := range args {
		b = appendArgument(b, arg)
	}
	if c.buf = b; cap(b) > 1<<20 {
		c.buf = nil
	}
	_, err := c.Write(b)
	return err
}

// receive returns the next reply.
func (c *conn) receive() ([]byte, error) {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	c.node.heard.Store(time.Now().UnixNano())
	switch text := strings.TrimRight(string(line[1:]), "\r\n"); line[0] {
	case '-':
		code, rest, _ := strings.Cut(text, " ")
		return nil, outbox.NewError(code, rest)
	case '$':
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 || n > maxAnswerBytes {
			return nil, fmt.Errorf("invalid reply length %q", text)
		}
		answer := make([]byte, n+2)
		_, err = io.ReadFull(c.r, answer)
		return answer[:n], err
	case '+':
		return []byte(text), nil
	}
	return nil, fmt.Errorf("unexpected reply starting with %q", line[0])
}

func appendArgument(b, arg []byte) []byte {
	b = append(strconv.AppendInt(append(b, '$'), int64(len(arg)), 10), "\r\n"...)
	return append(append(b, arg...), "\r\n"...)
}
