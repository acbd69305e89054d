package durable

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"holdfast/test/kit/wait"
)

// postgresConn speaks version 3.0 of PostgreSQL's protocol. A message is
//
//	type u8 | length u32, which includes itself | body
//
// Each call of send is one transaction of the prepared statements "read" and "save".
type postgresConn struct {
	net.Conn
	in  *bufio.Reader
	out []byte

	expected []*request // in the order of the replies
}

const postgresUser = "bench"

func dialPostgres(addr, password string) (*postgresConn, error) {
	opened, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &postgresConn{Conn: opened, in: bufio.NewReaderSize(opened, readBuffer)}
	c.SetDeadline(time.Now().Add(wait.Timeout))
	const protocol = "\x00\x03\x00\x00"
	c.out = appendMessage(nil, 0, protocol, "user\x00", postgresUser, "\x00database\x00postgres\x00\x00")[1:] // it has no type
	c.out = appendMessage(c.out, 'p', password, "\x00")
	_, err = c.exchange()
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func appendMessage(b []byte, kind byte, parts ...string) []byte {
	size := 4
	for _, part := range parts {
		size += len(part)
	}
	b = binary.BigEndian.AppendUint32(append(b, kind), uint32(size))
	for _, part := range parts {
		b = append(b, part...)
	}
	return b
}

// appendExecution appends the messages Bind and Execute for a prepared statement. Parameters and results are binary.
func appendExecution(b []byte, statement string, parameters ...string) []byte {
	const allBinary = "\x00\x01\x00\x01"
	start := len(b)
	b = appendMessage(b, 'B', "\x00", statement, "\x00", allBinary)
	b = binary.BigEndian.AppendUint16(b, uint16(len(parameters)))
	for _, p := range parameters {
		b = binary.BigEndian.AppendUint32(b, uint32(len(p)))
		b = append(b, p...)
	}
	b = append(b, allBinary...)
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-1))
	return appendMessage(b, 'E', "\x00", "\x00\x00\x00\x00") // the unnamed portal, and all its rows
}

// message reads a message, whose body is valid until the next read. It returns an ErrorResponse as an error.
func (c *postgresConn) message() (kind byte, body []byte, err error) {
	header, err := c.in.Peek(5)
	if err != nil {
		return 0, nil, err
	}
	size := 1 + int(binary.BigEndian.Uint32(header[1:]))
	whole, err := c.in.Peek(max(size, 5))
	if err != nil {
		return 0, nil, err
	}
	c.in.Discard(len(whole))
	kind, body = whole[0], whole[5:]
	if kind == 'E' {
		_, text, _ := bytes.Cut(body, []byte("\x00M"))
		text, _, _ = bytes.Cut(text, []byte{0})
		return 0, nil, fmt.Errorf("PostgreSQL answered: %s", text)
	}
	return kind, body, nil
}

// onlyColumn returns the value in a DataRow of one column, after the number of columns and the value's length.
func onlyColumn(row []byte) []byte { return row[min(2+4, len(row)):] }

// exchange sends c.out, and returns the rows that arrive until the server is ready again.
func (c *postgresConn) exchange() (rows []string, err error) {
	_, err = c.Write(c.out)
	for kind, body := byte(0), []byte(nil); err == nil && kind != 'Z'; {
		kind, body, err = c.message()
		if kind == 'D' {
			rows = append(rows, string(onlyColumn(body)))
		}
	}
	return rows, err
}

// query runs statements, whose rows have one column.
func (c *postgresConn) query(sql string) ([]string, error) {
	c.SetDeadline(time.Time{})
	c.out = appendMessage(c.out[:0], 'Q', sql, "\x00")
	return c.exchange()
}

func (c *postgresConn) send(requests []*request) error {
	if len(requests) == 0 {
		return nil
	}
	c.out = c.out[:0]
	for _, r := range requests {
		if r.saving {
			c.out = appendExecution(c.out, "save", r.key, r.value)
		} else {
			c.out = appendExecution(c.out, "read", r.key)
		}
	}
	c.out = appendMessage(c.out, 'S') // Sync commits
	c.expected = append(c.expected, requests...)
	_, err := c.Write(c.out)
	return err
}

// receive returns the requests of one transaction, once it is committed.
func (c *postgresConn) receive(done []*request) ([]*request, error) {
	for {
		kind, body, err := c.message()
		switch {
		case err != nil:
			return nil, err
		case kind == 'Z': // ReadyForQuery
			return done, nil
		case kind == 'D':
			c.expected[0].found = checksum(onlyColumn(body))
		case kind == 'C': // CommandComplete
			r := c.expected[0]
			if r.saving && string(body) != "UPDATE 1\x00" {
				return nil, fmt.Errorf("the save of %s answered %q", r.key, body)
			}
			c.expected = c.expected[1:]
			done = append(done, r)
		}
	}
}
