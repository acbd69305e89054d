package move

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
)

// conn is a connection of an agent to the source. It keeps replies as they come, in the client's version of RESP, which a client
// library would decode. Between two uses it is in database 0 and watches the gate.
type conn struct {
	net.Conn
	in       *bufio.Reader
	out      []byte
	protocol int
	gate     gate      // when the watch began
	armed    time.Time // when that was
	dbs      []uint8   // other than 0, that the source is known to have
}

const dialTimeout = 3 * time.Second

func dial(ctx context.Context, source typed.URL, secure *tls.Config, protocol int) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	connect := new(net.Dialer).DialContext
	if source.TLS {
		connect = (&tls.Dialer{Config: secure}).DialContext
	}
	nc, err := connect(ctx, "tcp", source.Address)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, in: bufio.NewReader(nc), protocol: protocol}
	if err := c.login(ctx, source); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *conn) login(ctx context.Context, source typed.URL) error {
	if source.Password != "" || source.User != "" {
		words := []string{"AUTH", source.User, source.Password}
		if source.User == "" {
			words = slices.Delete(words, 1, 2)
		}
		if _, err := c.do(ctx, words...); errors.As(err, new(refusal)) {
			return refuse("it refuses the user or password") // its own words may quote them
		} else if err != nil {
			return err
		}
	}
	if c.protocol == 3 {
		if _, err := c.do(ctx, "HELLO", "3"); err != nil {
			return err
		}
	}
	info, err := c.do(ctx, "INFO", "cluster")
	if bytes.Contains(info, []byte("cluster_enabled:1")) {
		return errSharded
	} else if errors.As(err, new(refusal)) { // not every user may ask
		return nil
	}
	return err
}

// add appends a command to the next write.
func (c *conn) add(args ...[]byte) {
	c.out = fmt.Appendf(c.out, "*%d\r\n", len(args))
	for _, arg := range args {
		c.out = append(append(fmt.Appendf(c.out, "$%d\r\n", len(arg)), arg...), "\r\n"...)
	}
}

func (c *conn) addWords(words ...string) { c.add(line(words...)...) }

func line(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// flush sends the added commands. The deadline of ctx also holds for their replies.
func (c *conn) flush(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	c.SetDeadline(deadline)
	_, err := c.Write(c.out)
	if c.out = c.out[:0]; cap(c.out) > 1<<20 {
		c.out = nil
	}
	return err
}

// do runs one command. An error reply is a refusal.
func (c *conn) do(ctx context.Context, words ...string) (fsm.Reply, error) {
	c.addWords(words...)
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	return c.result()
}

func (c *conn) result() (fsm.Reply, error) {
	reply, err := readReply(c.in)
	if err == nil && reply.IsError() {
		return reply, refuse("%s", bytes.TrimSpace(reply[1:]))
	}
	return reply, err
}

// arm watches the gate anew, and reads it.
func (c *conn) arm(ctx context.Context) error {
	c.addWords("UNWATCH")
	c.addArm()
	if err := c.flush(ctx); err != nil {
		return err
	}
	if _, err := c.result(); err != nil {
		return err
	}
	return c.readArm()
}

func (c *conn) addArm() {
	c.addWords("WATCH", gateKey)
	c.addWords("GET", gateKey)
}

func (c *conn) readArm() error {
	if _, err := c.result(); err != nil {
		return err
	}
	reply, err := c.result()
	if err != nil {
		return err
	}
	c.armed = time.Now()
	c.gate, err = parseGate(textOf(reply))
	return err
}

// transact runs commands as one transaction, and arms the connection again in the same round trip. It returns the reply to EXEC,
// which is null if a watched key has changed, or else the error of a command that could not be queued. After an error, which can
// come with a reply, the connection is of no use.
func (c *conn) transact(ctx context.Context, commands [][][]byte) (fsm.Reply, error) {
	c.addWords("MULTI")
	for _, args := range commands {
		c.add(args...)
	}
	c.addWords("EXEC")
	c.addArm()
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	if _, err := c.result(); err != nil {
		return nil, err
	}
	var outcome fsm.Reply
	for range len(commands) + 1 {
		reply, err := readReply(c.in)
		if err != nil {
			return nil, err
		}
		if !outcome.IsError() {
			outcome = reply
		}
	}
	return outcome, c.readArm()
}

var errProtocol = errors.New("malformed reply")

// readReply returns the bytes of the next reply.
func readReply(in *bufio.Reader) (fsm.Reply, error) {
	var reply bytes.Buffer
	for left := 1; left > 0; left-- {
		header, err := in.ReadBytes('\n')
		if err != nil {
			return nil, err
		}
		payload, elements, ok := parseHeader(header)
		if !ok {
			return nil, errProtocol
		}
		reply.Write(header)
		if _, err := io.CopyN(&reply, in, int64(payload)); err != nil {
			return nil, err
		}
		left += elements
	}
	return reply.Bytes(), nil
}

// parseHeader returns how many bytes, and then how many elements, follow the first line of a reply.
func parseHeader(header []byte) (payload, elements int, ok bool) {
	if len(header) < 3 || !bytes.HasSuffix(header, []byte("\r\n")) {
		return 0, 0, false
	}
	kind := rune(header[0])
	if !strings.ContainsRune("$=*~>%", kind) {
		return 0, 0, strings.ContainsRune("+-:_#,(", kind)
	}
	n, err := strconv.ParseInt(string(header[1:len(header)-2]), 10, 32)
	switch {
	case err != nil || n < 0:
		return 0, 0, n == -1
	case kind == '$' || kind == '=':
		return int(n) + 2, 0, true
	case kind == '%':
		return 0, 2 * int(n), true
	}
	return 0, int(n), true
}

// elementsOf splits an aggregate from readReply. Other replies have no elements.
func elementsOf(reply fsm.Reply) []fsm.Reply {
	at := bytes.IndexByte(reply, '\n') + 1
	_, n, _ := parseHeader(reply[:at])
	all := make([]fsm.Reply, n)
	for i := range all {
		from := at
		for left := 1; left > 0; left-- {
			end := at + bytes.IndexByte(reply[at:], '\n') + 1
			payload, elements, _ := parseHeader(reply[at:end])
			at, left = end+payload, left+elements
		}
		all[i] = reply[from:at:at]
	}
	return all
}

// textOf returns the text of a bulk string, and "" for any other reply.
func textOf(reply fsm.Reply) string {
	if _, text, _ := bytes.Cut(reply, []byte("\r\n")); len(text) >= 2 && reply[0] == '$' {
		return string(text[:len(text)-2])
	}
	return ""
}

func isNull(reply fsm.Reply) bool {
	return string(reply) == "_\r\n" || bytes.Equal(reply, fsm.Nil) || bytes.Equal(reply, fsm.NilArray)
}
