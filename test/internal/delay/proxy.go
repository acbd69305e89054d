// Package delay puts distance between processes on loopback. Unlike package host it needs no root, and it delays the bytes of
// a TCP connection, not packets: opening a connection takes no round trip. It needs Linux.
//
//   - proxy.go: a Proxy, which delays connections to one address
//   - disk_linux.go, seccomp_linux.go: a Disk, which delays the fsyncs of processes
//   - timer_linux.go: a Timer that is exact enough for fractions of a millisecond
//   - priority_linux.go: how a process keeps its delays exact on a busy machine
//   - owner_linux.go: which process has opened a connection
package delay

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Proxy forwards connections to one address, and delays their bytes in both directions.
type Proxy struct {
	Addr string // where it listens

	target  string
	oneWay  func(client net.Conn) (time.Duration, error)
	extra   atomic.Pointer[func(client net.Conn) time.Duration] // see SetExtra; nil before its first call
	stop    context.CancelFunc
	running sync.WaitGroup
}

// maxInflight bounds the reads that travel in one direction. Beyond it the sender waits, as for a full TCP window.
const maxInflight = 1024

// Listen starts a proxy. oneWay returns the delay of a new connection in each direction; after an error the proxy closes the
// connection, which is better than measuring it at a wrong distance.
func Listen(target string, oneWay func(client net.Conn) (time.Duration, error)) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { listener.Close() })
	p := &Proxy{Addr: listener.Addr().String(), target: target, oneWay: oneWay, stop: stop}
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(ctx, client) })
		}
	})
	return p, nil
}

// SetExtra lengthens the delay of all connections, the open ones too, by what extra returns for each.
func (p *Proxy) SetExtra(extra func(client net.Conn) time.Duration) { p.extra.Store(&extra) }

// delayOf returns a function for the current delay of a connection. It calls each function of SetExtra only once.
func (p *Proxy) delayOf(client net.Conn, fixed time.Duration) func() time.Duration {
	var known *func(net.Conn) time.Duration
	delay := fixed
	return func() time.Duration {
		if extra := p.extra.Load(); extra != known {
			known, delay = extra, fixed+(*extra)(client)
		}
		return delay
	}
}

// Close ends the proxy and its connections.
func (p *Proxy) Close() {
	p.stop()
	p.running.Wait()
}

// serve forwards a connection until either side closes it.
func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	delay, err := p.oneWay(client)
	if err != nil {
		return
	}
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer server.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		inflight := make(chan chunk, maxInflight)
		p.running.Go(func() { receive(ctx, from, p.delayOf(client, delay), inflight) })
		p.running.Go(func() {
			defer end()
			deliver(inflight, to)
		})
	}
	<-ctx.Done()
}

// chunk is what one read has returned.
type chunk struct {
	data []byte
	due  time.Time
}

// receive reads on while earlier chunks are in flight, so that their delays overlap as on a wire.
func receive(ctx context.Context, from net.Conn, delay func() time.Duration, inflight chan<- chunk) {
	defer close(inflight)
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		select {
		case inflight <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay())}:
		case <-ctx.Done():
			return
		}
	}
}

// deliver writes each chunk when it is due. It returns after the last one, or at the first error.
func deliver(inflight <-chan chunk, to net.Conn) {
	timer, err := NewTimer()
	if err != nil {
		return
	}
	defer timer.Close()
	for c := range inflight {
		err := timer.SleepUntil(c.due)
		if err == nil {
			_, err = to.Write(c.data)
		}
		if err != nil {
			return
		}
	}
}
