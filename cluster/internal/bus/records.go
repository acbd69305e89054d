package bus

import (
	"cmp"
	"io"
	"net"
	"sync"
)

// recordJoiner sits below TLS, and joins the records of a long message into fewer writes. crypto/tls writes each 16 KB
// record separately, and each write is a system call that wakes the other node.
type recordJoiner struct {
	net.Conn
	mu       sync.Mutex
	messages int     // number of multi-record messages being written
	records  *[]byte // buffered TLS records that are not written yet; nil if there are none
}

const (
	recordBytes    = 16 << 10
	maxJoinedBytes = 64 << 10
)

var recordBuffers = sync.Pool{New: func() any { return new(make([]byte, 0, maxJoinedBytes)) }}

// writeMessage writes a message to the given TLS connection, which passes its encrypted records to j.Write, and then
// flushes the buffered records.
func (j *recordJoiner) writeMessage(secure io.Writer, message []byte) (int, error) {
	if len(message) <= recordBytes {
		return secure.Write(message)
	}
	j.mu.Lock()
	j.messages++
	j.mu.Unlock()
	n, err := secure.Write(message)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.messages--
	return n, cmp.Or(err, j.flush())
}

func (j *recordJoiner) Write(record []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.records != nil && len(*j.records)+len(record) > maxJoinedBytes {
		if err := j.flush(); err != nil {
			return 0, err
		}
	}
	if j.messages == 0 || len(record) > maxJoinedBytes {
		return j.Conn.Write(record)
	}
	if j.records == nil {
		j.records = recordBuffers.Get().(*[]byte)
	}
	*j.records = append(*j.records, record...)
	return len(record), nil
}

func (j *recordJoiner) flush() error {
	if j.records == nil {
		return nil
	}
	_, err := j.Conn.Write(*j.records)
	*j.records = (*j.records)[:0]
	recordBuffers.Put(j.records)
	j.records = nil
	return err
}
