package durable

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"slices"
	"strconv"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// HoldfastSetups has only one setup: a connection to a node or an agent for each separate request, or one for all batched ones.
func HoldfastSetups(addr string, l Load) []Setup {
	dial := func() (conn, error) { return dialRedis(addr, false) }
	if l.Style == Batched {
		return setups(l, false, dial, 1)
	}
	return setups(l, false, dial, l.InFlight)
}

// redisConn speaks the Redis protocol.
type redisConn struct {
	net.Conn
	in  *bufio.Reader
	out []byte

	waitAOF  bool       // a save is durable only after WAITAOF
	expected []*request // in the order of the replies
	syncing  bool       // the reply to WAITAOF follows those
}

func dialRedis(addr string, waitAOF bool) (*redisConn, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &redisConn{Conn: c, in: bufio.NewReaderSize(c, readBuffer), waitAOF: waitAOF}, nil
}

var ttlSeconds = strconv.Itoa(int(sessions.TTL.Seconds()))

// readBuffer holds the largest session, and the largest frame of HTTP/2.
const readBuffer = 128 << 10

// send puts WAITAOF into the same write as the saves, which spares them a round trip.
func (c *redisConn) send(requests []*request) error {
	if len(requests) == 0 {
		return nil
	}
	c.out = c.out[:0]
	saves := false
	for _, r := range requests {
		if r.saving {
			c.out = harness.AppendCommand(c.out, "SET", r.key, r.value, "EX", ttlSeconds)
			saves = true
		} else {
			c.out = harness.AppendCommand(c.out, "GET", r.key)
		}
	}
	c.expected = append(c.expected, requests...)
	c.syncing = saves && c.waitAOF
	if c.syncing {
		c.out = harness.AppendCommand(c.out, "WAITAOF", "1", "1", "0")
	}
	_, err := c.Write(c.out)
	return err
}

// receive returns all requests together if the connection uses WAITAOF, so that nothing is sent while that blocks it.
// Commands would only wait behind it, and Valkey 9.1 can leave them unanswered until further ones arrive.
func (c *redisConn) receive(done []*request) (_ []*request, err error) {
	for first := true; err == nil && len(c.expected) > 0 && (first || c.waitAOF || c.in.Buffered() > 0); first = false {
		r := c.expected[0]
		c.expected = c.expected[1:]
		if r.saving {
			err = c.expect("+OK\r\n")
		} else {
			err = c.readSession(r)
		}
		done = append(done, r)
	}
	if err == nil && c.syncing {
		err = c.readSynced()
	}
	return done, err
}

// expect reads a line, which has to be one of some.
func (c *redisConn) expect(lines ...string) error {
	line, err := c.in.ReadSlice('\n')
	if err == nil && !slices.Contains(lines, string(line)) {
		err = fmt.Errorf("answered %q, not %q", string(line), lines[0])
	}
	return err
}

// readSynced reads the reply to WAITAOF, which has to count the primary and at least one replica.
func (c *redisConn) readSynced() error {
	for _, lines := range [][]string{{"*2\r\n"}, {":1\r\n"}, {":1\r\n", ":2\r\n"}} {
		err := c.expect(lines...)
		if err != nil {
			return fmt.Errorf("WAITAOF: %w", err)
		}
	}
	return nil
}

func (c *redisConn) readSession(r *request) error {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return err
	}
	size, err := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
	if err != nil || line[0] != '$' {
		return fmt.Errorf("GET: answered %q", line)
	}
	if size < 0 {
		return nil
	}
	value, err := c.in.Peek(size)
	if err != nil {
		return err
	}
	r.found = checksum(value)
	_, err = c.in.Discard(size + len("\r\n"))
	return err
}
