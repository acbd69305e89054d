package bus

import (
	"cmp"
	"io"
	"net"
	"sync"
)

// recordJoiner is the connection below TLS. crypto/tls writes each record of 16 KB by itself, and each
// write is a system call that wakes the other node. recordJoiner writes several records of a message at once.
type recordJoiner struct {
	net.Conn
	mu       sync.Mutex
	messages int     // long ones that are being written
	records  *[]byte // not written yet; nil without any
}

const (
	recordBytes    = 16 << 10
	maxJoinedBytes = 64 << 10
)

var recordBuffers = sync.Pool{New: func() any { return new(make([]byte, 0, maxJoinedBytes)) }}

// writeMessage writes a message to secure, which writes its records to j.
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
