package cluster

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"
)

// newVirtualCluster is newNetworkedCluster for testing/synctest. It is for tests that depend on which timer ends first:
// in real time, a process that gets no processor for an election timeout loses its leader.
func newVirtualCluster(t *testing.T, electionTimeout time.Duration, change ...func(*Config)) (*testCluster, *network) {
	ctx, end := context.WithCancel(context.Background())
	t.Cleanup(func() { // after the nodes have stopped
		end()
		time.Sleep(time.Minute) // until the last timers have ended
	})
	m := &memoryNet{ctx: ctx, listeners: map[string]*memoryListener{}}
	network := newNetwork()
	network.dial, network.ended = m.dial, ctx.Done()
	return network.cluster(t, electionTimeout, append(change, func(config *Config) { config.Listen = m.listen })...), network
}

// memoryNet replaces TCP, because virtual time stands still while a goroutine waits for a socket.
type memoryNet struct {
	ctx       context.Context // ends all connections
	mu        sync.Mutex
	listeners map[string]*memoryListener
}

type memoryListener struct {
	net      *memoryNet
	address  net.Addr
	accepted chan net.Conn
}

func (m *memoryNet) listen(address string) (net.Listener, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := &memoryListener{net: m, address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), accepted: make(chan net.Conn, 4096)}
	m.listeners[address] = l
	return l, nil
}

func (m *memoryNet) dial(address string, _ time.Duration) (net.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.listeners[address]
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	nearIn, farOut := net.Pipe()
	farIn, nearOut := net.Pipe()
	l.accepted <- m.newConn(farIn, farOut, l.address, from)
	return m.newConn(nearIn, nearOut, from, l.address), nil
}

func (l *memoryListener) Addr() net.Addr { return l.address }

func (l *memoryListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.accepted; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *memoryListener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.address.String()] == l {
		delete(l.net.listeners, l.address.String())
		close(l.accepted)
		for conn := range l.accepted {
			conn.Close()
		}
	}
	return nil
}

// memoryConn buffers what is written, as a socket does. What was written before Close still arrives.
type memoryConn struct {
	net.Conn      // for reading
	local, remote net.Addr
	written       chan []byte // nil is the end
}

func (m *memoryNet) newConn(in, out net.Conn, local, remote net.Addr) net.Conn {
	c := &memoryConn{Conn: in, local: local, remote: remote, written: make(chan []byte, 4096)}
	context.AfterFunc(m.ctx, func() { c.Close() })
	go func() {
		defer out.Close()
		for data := <-c.written; data != nil; data = <-c.written {
			out.Write(data)
		}
	}()
	return c
}

func (c *memoryConn) Write(b []byte) (int, error) {
	if len(b) > 0 {
		c.written <- bytes.Clone(b)
	}
	return len(b), nil
}

func (c *memoryConn) Close() error {
	c.written <- nil
	return c.Conn.Close()
}

func (c *memoryConn) LocalAddr() net.Addr  { return c.local }
func (c *memoryConn) RemoteAddr() net.Addr { return c.remote }
