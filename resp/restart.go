package resp

import (
	"context"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/resp/internal/backlog"
)

// Detached is a client's connection that an agent has stopped serving between two commands, so that its successor can take over.
type Detached struct {
	Conn  net.Conn
	State []byte // for Attach, perhaps of another release
}

const (
	// A connection is slow if so many polls find it busy with something else than the nodes. Unlike a timeout, a count does not blame
	// a client for the time in which this process did not run.
	slowPolls    = 50
	pollInterval = 4 * time.Millisecond

	// maxDetachedBytes limits the unfinished commands and transactions of all connections together, since copying them prolongs the
	// pause. Each connection has freeBuffer bytes besides.
	maxDetachedBytes = 16 << 20
)

// detacher collects the connections of a server that is restarting. It is safe for concurrent use.
type detacher struct {
	on      atomic.Bool
	barrier atomic.Pointer[barrier] // nil unless connections have to wait
	bytes   atomic.Int64            // taken of maxDetachedBytes

	mu       sync.Mutex
	detached []Detached
}

// barrier is an attempt to have all connections between two commands at the same time.
type barrier struct {
	since  time.Time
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
	done := make(chan error)
	go func() { done <- s.Shutdown(ctx) }()
	<-s.draining.Done()
	for _, c := range findSlow(s.clients.all(), nil, time.Now().Add(timeout)) { // all others are waiting for the successor
		s.limitedLog.Warn("closing a client that delays the stop", "client", c.address(), "command", c.profile.lastName())
		c.kill()
	}
	err := <-done
	return s.detacher.detached, err
}

// awaitSlowClients returns with a barrier in place.
func (s *Server) awaitSlowClients(deadline time.Time) {
	b := s.raiseBarrier()
	slow := findSlow(s.clients.all(), b, deadline)
	if len(slow) == 0 {
		return
	}
	s.log.Info("waiting for slow clients", "count", len(slow), "first", slow[0].address(), "command", slow[0].profile.lastName())
	for _, c := range slow {
		c.missedBarrier.Store(true)
	}
	s.detacher.barrier.Store(nil)
	close(b.lifted)
	for len(slow) > 0 && time.Now().Before(deadline) {
		slow = findSlow(slow, b, deadline)
	}
	s.raiseBarrier()
}

func (s *Server) raiseBarrier() *barrier {
	b := &barrier{since: time.Now(), lifted: make(chan struct{})}
	s.detacher.barrier.Store(b)
	s.clients.wakeAll()
	return b
}

// findSlow waits until each connection has ended, has reached the barrier if there is one, or has turned out to be slow. Blocked
// clients need not reach the barrier, since Shutdown ends their waits. To wait for the nodes is not slow, because the other clients
// would have to wait too.
func findSlow(conns []*conn, b *barrier, deadline time.Time) []*conn {
	polls := map[*conn]int{}
	for {
		conns = slices.DeleteFunc(conns, func(c *conn) bool {
			hasEnded := c.lingering.Load() || c.ctx.Err() != nil
			return hasEnded || b != nil && (c.reached.Load() == b || c.isOnlyBlocked())
		})
		var slow []*conn
		for _, c := range conns {
			if !c.waits.timed.Load() && !c.isOnlyBlocked() {
				polls[c]++
			}
			if polls[c] >= slowPolls {
				slow = append(slow, c)
			}
		}
		if len(slow) == len(conns) || time.Now().After(deadline) {
			return slow
		}
		time.Sleep(pollInterval)
		runtime.Gosched() // a timer overtakes the connections that only wait for a processor
	}
}

// isOnlyBlocked reports whether the client is blocked, and has no queued replies. It is safe for concurrent use.
func (c *conn) isOnlyBlocked() bool {
	return c.profile.blocked.Load() != nil && c.sender.Drained() == nil
}

// isDueAtBarrier reports whether a pipeline has to be interrupted. One whose rest would be lost gets some time to finish.
func (c *conn) isDueAtBarrier() bool {
	b := c.server.detacher.barrier.Load()
	return b != nil && (c.isDetachable() || time.Since(b.since) > slowPolls*pollInterval)
}

// passBarrier answers what the connection has begun, and waits at the barrier if there is one. It returns errStopping if no further
// command may run. A connection that will be closed does not wait, because the command that its client sent meanwhile would fail.
func (c *conn) passBarrier() error {
	b := c.server.detacher.barrier.Load()
	if b == nil && !c.missedBarrier.Load() {
		return nil
	}
	c.finishFlights()
	c.out.drainReplies()
	if !c.isDetachable() && !c.subs.getsMessages() {
		c.ahead.during(c.awaitSent)
	}
	if b != nil {
		c.reached.Store(b)
	}
	if b != nil && c.isDetachable() {
		select {
		case <-b.lifted:
		case <-c.server.draining.Done():
			return errStopping
		}
	}
	if c.missedBarrier.Load() {
		return errStopping
	}
	return nil
}

// awaitSent waits until the kernel has sent all replies, or the connection is closed. A connection that the restart closes has no time
// to linger for that later.
func (c *conn) awaitSent() {
	for backlog.HasUnsent(c.raw) && !c.isBroken() {
		time.Sleep(pollInterval)
	}
}

// detach keeps the connection for Detach if it can, and reports whether it has. All its commands must have been answered.
func (c *conn) detach() bool {
	d := &c.server.detacher
	if !d.on.Load() || !c.isDetachable() {
		return false
	}
	excess := c.unfinishedBytes() - freeBuffer
	if excess > 0 && d.bytes.Add(excess) > maxDetachedBytes {
		d.bytes.Add(-excess)
		return false
	}
	state := c.saveState().encode()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detached = append(d.detached, Detached{c.nc, state})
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
