package resp

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Detached is a client's connection that an agent has stopped serving between two commands, so that its successor can take over.
type Detached struct {
	Conn  net.Conn
	State []byte // for Attach, perhaps of another release
}

const (
	// barrierTime is how long connections wait for others to finish their commands. It is most of the pause of a restart at worst.
	barrierTime = 250 * time.Millisecond

	// barrierTries is small because a slow connection is not served after the first barrier that it has missed.
	barrierTries = 2

	// maxDetachedBytes limits the unfinished commands and transactions of all connections together, since copying them prolongs the
	// pause. Each connection has firstBuffer bytes besides.
	maxDetachedBytes = 16 << 20
)

// detacher collects the connections of a server that is restarting. It is safe for concurrent use.
type detacher struct {
	on      atomic.Bool
	barrier atomic.Pointer[barrier] // nil unless connections have to wait

	mu       sync.Mutex
	detached []Detached
	bytes    int64 // of maxDetachedBytes
}

// barrier is one attempt to have all connections between two commands at the same time.
type barrier struct {
	lifted chan struct{} // closed when the attempt has failed
}

// Detach is Shutdown for an agent that may have a successor: it returns the ordinary connections instead of closing them. First it
// waits for slow clients, such as one in WAIT or one that does not read, while it serves the others. That wait and the shutdown each
// last no longer than timeout. The connections are valid even if there is an error.
func (s *Server) Detach(timeout time.Duration) ([]Detached, error) {
	s.detacher.on.Store(true)
	s.awaitSlowClients(time.Now().Add(timeout))
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := s.Shutdown(ctx)
	return s.detacher.detached, err
}

// awaitSlowClients usually returns with all connections at the barrier.
func (s *Server) awaitSlowClients(deadline time.Time) {
	for range barrierTries {
		b := &barrier{lifted: make(chan struct{})}
		s.detacher.barrier.Store(b)
		s.clients.wakeAll()
		slow := b.await(s.clients.all(), time.Now().Add(barrierTime))
		if len(slow) == 0 {
			return
		}
		s.log.Info("waiting for slow clients", "count", len(slow), "first", slow[0].address(), "command", slow[0].profile.lastName())
		for _, c := range slow {
			c.missedBarrier.Store(true)
		}
		s.detacher.barrier.Store(nil)
		close(b.lifted)
		for _, c := range b.await(slow, deadline) {
			if !c.waits.timed.Load() { // a command that waits for the nodes gets a reply at its own deadline
				s.limitedLog.Warn("closing a client that delays the stop", "client", c.address(), "command", c.profile.lastName())
				c.kill()
			}
		}
		if time.Now().After(deadline) {
			return
		}
	}
}

// await returns those connections that still run a command at the deadline. It ignores blocked clients, which Shutdown closes.
func (b *barrier) await(conns []*conn, deadline time.Time) (slow []*conn) {
	for {
		conns = slices.DeleteFunc(conns, func(c *conn) bool {
			hasEnded := c.lingering.Load() || c.ctx.Err() != nil
			return hasEnded || c.reached.Load() == b || c.profile.blocked.Load() != nil
		})
		if len(conns) == 0 || time.Now().After(deadline) {
			return conns
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// passBarrier answers what the connection has begun, and waits at the barrier if there is one. It returns errStopping if no further
// command may run. A connection that will be closed does not wait, because the command that its client sent meanwhile would fail.
func (c *conn) passBarrier() error {
	b := c.server.detacher.barrier.Load()
	if b == nil && !c.missedBarrier.Load() {
		return nil
	}
	c.finishFlights()
	if b != nil {
		c.reached.Store(b)
	}
	if b != nil && c.isDetachable() {
		select {
		case <-b.lifted:
		case <-c.server.stop:
			return errStopping
		}
	}
	if c.missedBarrier.Load() {
		return errStopping
	}
	return nil
}

// detach keeps the connection for Detach if it can, and reports whether it has. All its commands must have been answered.
func (c *conn) detach() bool {
	d := &c.server.detacher
	if !d.on.Load() || !c.isDetachable() {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	bytes := d.bytes + max(0, c.unfinishedBytes()-firstBuffer)
	if bytes > maxDetachedBytes {
		return false
	}
	d.bytes = bytes
	d.detached = append(d.detached, Detached{c.nc, c.saveState().encode()})
	return true
}

// Attach serves a connection that an earlier agent has detached, or closes it and says why. It has to be called before Serve, with
// the listeners that Serve and ServeSentinel will get. The connection logs in like a new one, so it has no rights that a new one lacks.
func (s *Server) Attach(d Detached, clients, sentinel []net.Listener) error {
	state, err := decodeState(d.State)
	if state.Sentinel {
		clients = sentinel
	}
	if err == nil {
		err = state.check(&s.cfg, s.role.firstName(), clients)
	}
	if err != nil {
		d.Conn.Close()
		return err
	}
	return s.accept(d.Conn, state.port(), state.Listener, state)
}
