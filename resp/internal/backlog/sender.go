package backlog

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/socket"
)

// retryInterval is how often a blocked write is tried again. The kernel reports a TCP socket as writable only once a third of its buffer
// is free, which can be a megabyte, so without retries a slow reader would look like one that reads nothing.
const retryInterval = 250 * time.Millisecond

// Sender writes to a connection without blocking. It queues what the socket does not accept, and a goroutine writes the
// queue until it is empty. The caller bounds the queue by waiting for Drained. Only one Write may run at a time; the
// other methods are safe for concurrent use.
type Sender struct {
	Conn    net.Conn
	Queue   Queue
	Timeout time.Duration // writing fails if, for this long, the client neither reads a chunk of Queue nor sends anything

	// Uninterruptible says that a write to Conn cannot be resumed after a timeout, as with TLS. Every write is then queued.
	Uninterruptible bool

	// Done is called by the writing goroutine when it ends: with nil once the whole queue is written, or with the error
	// of the write that failed.
	Done func(error)

	clientSent atomic.Bool // ClientSent has been called since writeChunk last checked

	mu       sync.Mutex    // guards the fields below it, and Queue
	drained  chan struct{} // closed when the queue has been written or has failed; nil while the queue is empty
	progress time.Time     // when the queue became non-empty, or the socket last accepted some of it
	err      error
}

// Write writes or queues all of p. After an error, every later Write fails too.
func (s *Sender) Write(p []byte) (int, error) {
	s.mu.Lock()
	idle, err := s.drained == nil, s.err
	s.mu.Unlock()
	written := 0
	if err == nil && idle && !s.Uninterruptible {
		written, err = socket.TryWrite(s.Conn, p)
	}
	if err != nil || written == len(p) {
		return written, err
	}
	s.enqueue(p[written:])
	return len(p), nil
}

func (s *Sender) enqueue(p []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Queue.Append(p)
	if s.drained == nil {
		s.drained = make(chan struct{})
		s.progress = time.Now()
		go func() { s.Done(s.run()) }()
	}
}

// Drained returns a channel that is closed when the queue is empty or a write has failed. It returns nil if nothing is queued.
func (s *Sender) Drained() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drained
}

// Flush waits until nothing is queued, and returns the error of the write that failed, if any.
func (s *Sender) Flush() error {
	if drained := s.Drained(); drained != nil {
		<-drained
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Progress returns when the socket last accepted queued bytes, or when queueing began if it has accepted none since. It
// is zero if nothing was ever queued.
func (s *Sender) Progress() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress
}

// ClientSent records that the client has sent input, which restarts Timeout. A client that is still writing a long
// pipeline has had no chance to read yet.
func (s *Sender) ClientSent() { s.clientSent.Store(true) }

// run writes the queue until it is empty.
func (s *Sender) run() (err error) {
	s.clientSent.Store(false)
	for {
		chunk, failed := s.next(err)
		if chunk == nil {
			return failed
		}
		err = s.writeChunk(chunk)
	}
}

// next returns the next chunk to write; last is the error of the previous write, or nil. If the queue is empty or a
// write has failed, next marks the queue as drained, and returns nil with any error.
func (s *Sender) next(last error) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last != nil {
		s.err = last
	}
	if s.err == nil && s.Queue.Len() > 0 {
		return s.Queue.Front(), nil
	}
	s.Queue.Clear()
	s.Conn.SetWriteDeadline(time.Time{}) // clear the deadline, so that it does not affect the next socket.TryWrite
	close(s.drained)
	s.drained = nil
	return nil, s.err
}

// writeChunk writes chunk, which is the front of the queue, and removes what it has written from the queue.
func (s *Sender) writeChunk(chunk []byte) error {
	attempt := min(retryInterval, s.Timeout)
	if s.Uninterruptible {
		attempt = s.Timeout
	}
	deadline := time.Now().Add(s.Timeout)
	for len(chunk) > 0 {
		s.Conn.SetWriteDeadline(time.Now().Add(attempt))
		n, err := s.Conn.Write(chunk)
		if n > 0 {
			s.discard(n)
			chunk = chunk[n:]
		}
		if s.clientSent.Swap(false) {
			deadline = time.Now().Add(s.Timeout)
		}
		mayRetry := errors.Is(err, os.ErrDeadlineExceeded) && !s.Uninterruptible && time.Now().Before(deadline)
		if err != nil && !mayRetry {
			return err
		}
	}
	return nil
}

func (s *Sender) discard(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Queue.Discard(n)
	s.progress = time.Now()
}
