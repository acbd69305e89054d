package resp

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
)

// waker lets other goroutines interrupt a connection's wait for input, so that the connection's own goroutine can do
// something else, such as writing replies.
type waker struct {
	mu      sync.Mutex
	reading bool // readUntilWoken is waiting for input
	woken   bool // wake has been called, and readUntilWoken has not noticed it yet
}

var errWoken = errors.New("resp: the wait for input was ended")

// wake makes the current call of readUntilWoken return, or else the next one. It does not block.
func (s *socket) wake() {
	a := &s.waker
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reading && !a.woken {
		s.nc.SetReadDeadline(time.Unix(1, 0))
	}
	a.woken = true
}

// readUntilWoken calls read, and returns errWoken if wake comes before any input.
func (s *socket) readUntilWoken(read func([]byte) (int, error), buf []byte) (int, error) {
	if woken := s.waker.set(true); woken {
		return 0, errWoken
	}
	n, err := read(buf)
	if woken := s.waker.set(false); !woken {
		return n, err
	}
	s.nc.SetReadDeadline(s.readBy)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		return 0, errWoken
	}
	return n, err
}

// set records that a read begins or ends, and reports whether wake was called since the last call of set. If so, the
// caller must not begin a read.
func (a *waker) set(reading bool) (woken bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	woken = a.woken
	a.woken = false
	a.reading = reading && !woken
	return woken
}

// hasInput reports whether the client has sent something that is not read yet. It does not wait.
func (s *socket) hasInput() bool {
	if nc, ok := s.raw.(interface{ Readable() bool }); ok {
		return nc.Readable()
	}
	return s.peek() > 0
}

// hasEnded reports whether the client is known to have closed the connection, and has left no unread input in the
// socket or has reset it.
func (s *socket) hasEnded() bool { return s.peek() == 0 || s.isBroken() }

// peek checks the socket without consuming input. It returns 1 if input is waiting, 0 if the client has closed its
// sending side, and otherwise -1.
func (s *socket) peek() int {
	nc, ok := s.raw.(syscall.Conn)
	if !ok {
		return -1
	}
	raw, err := nc.SyscallConn()
	if err != nil {
		return -1
	}
	n := -1
	raw.Control(func(fd uintptr) {
		var first [1]byte
		n, _, _ = syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK) // returns at once, because Go's sockets are non-blocking
	})
	return n
}
