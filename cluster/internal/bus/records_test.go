package bus

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"slices"
	"testing"
)

// recordWriter splits a message into records, as TLS does.
type recordWriter struct{ io.Writer }

func (w recordWriter) Write(message []byte) (int, error) {
	for record := range slices.Chunk(message, recordBytes) {
		if _, err := w.Writer.Write(record); err != nil {
			return 0, err
		}
	}
	return len(message), nil
}

type writesConn struct {
	net.Conn
	writes [][]byte
	err    error
}

func (c *writesConn) Write(b []byte) (int, error) {
	c.writes = append(c.writes, bytes.Clone(b))
	return len(b), c.err
}

func TestRecordsAreJoined(t *testing.T) {
	conn := &writesConn{}
	j := &recordJoiner{Conn: conn}
	for length, want := range map[int]int{1: 1, recordBytes + 1: 1, maxJoinedBytes: 1, maxJoinedBytes + 1: 2, 10 * maxJoinedBytes: 10} {
		message := make([]byte, length)
		rand.Read(message)
		*conn = writesConn{}
		if _, err := j.writeMessage(recordWriter{j}, message); err != nil || !bytes.Equal(slices.Concat(conn.writes...), message) {
			t.Errorf("%d bytes did not arrive: %v", length, err)
		}
		if got := len(conn.writes); got != want {
			t.Errorf("%d bytes: got %d writes, want %d", length, got, want)
		}
		conn.err = net.ErrClosed
		if _, err := j.writeMessage(recordWriter{j}, message); err != net.ErrClosed {
			t.Errorf("%d bytes to a closed connection: %v", length, err)
		}
	}
}
