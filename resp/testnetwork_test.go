package resp

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"
)

// memoryListener connects clients without sockets, so that a test can run in virtual time. A test needs that if its client
// has to beat a timeout of the server: in real time, a stall of the process decides who wins.
type memoryListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newMemoryListener() *memoryListener {
	return &memoryListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// serveInMemory is serve for use inside synctest.Test.
func serveInMemory(t *testing.T, cfg Config, store Node) (*Server, *memoryListener) {
	t.Helper()
	l := newMemoryListener()
	return serveOn(t, l, cfg, store), l
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *memoryListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *memoryListener) dial(t *testing.T) *testClient {
	t.Helper()
	var near, far memoryConn
	far.Conn, near.out = bufferedPipe()
	near.Conn, far.out = bufferedPipe()
	select {
	case l.conns <- far:
	case <-l.closed:
		near.Close()
		far.Close()
		t.Fatal("the server accepts no connections")
	}
	return newTestClient(t, near)
}

// memoryConn has a pipe for each direction, so that it can be half closed as with TCP.
type memoryConn struct {
	net.Conn // for reading
	out      net.Conn
}

func (c memoryConn) Write(p []byte) (int, error)         { return c.out.Write(p) }
func (c memoryConn) SetWriteDeadline(at time.Time) error { return c.out.SetWriteDeadline(at) }
func (c memoryConn) CloseWrite() error                   { return c.out.Close() }
func (c memoryConn) Close() error                        { return errors.Join(c.Conn.Close(), c.out.Close()) }

func (c memoryConn) SetDeadline(at time.Time) error {
	return errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at))
}

// bufferedPipe returns a pipe that, like a socket, takes a few writes before anybody reads.
func bufferedPipe() (r, w net.Conn) {
	r, out := net.Pipe()
	in, w := net.Pipe()
	chunks := make(chan []byte, 8)
	go func() {
		defer close(chunks)
		for buf := make([]byte, 32<<10); ; {
			n, err := in.Read(buf)
			if err != nil {
				return
			}
			chunks <- append([]byte(nil), buf[:n]...)
		}
	}()
	go func() {
		defer out.Close()
		for chunk := range chunks {
			if _, err := out.Write(chunk); err != nil {
				in.Close()
			}
		}
	}()
	return r, w
}
