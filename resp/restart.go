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
	State []byte // the connection's encoded state, for Server.Attach, which may run in another release
}

const (
	// slowPolls is how many polls, pollInterval apart, must find a connection busy with something other than waiting
	// for the nodes before it counts as slow. Unlike a timeout, a count does not blame a client for time in which this
	// process did not run.
	slowPolls    = 50
	pollInterval = 4 * time.Millisecond

	// maxDetachedBytes limits the unfinished commands and transactions that all connections together pass to an agent's
	// successor, since copying them prolongs the pause of the restart. Each connection may pass freeBuffer bytes in
	// addition.
	maxDetachedBytes = 16 << 20
)

// detacher collects the connections that a restarting agent passes to its successor, so that their clients notice only
// a pause. It is safe for concurrent use.
//
// Server.Detach raises a barrier, at which each connection stops between two commands. It then shuts the server down,
// and each connection at the barrier saves its connState instead of closing its socket. The successor resumes it with
// Server.Attach.
//
//  1. A connection is detached only when all commands that it has begun are answered, and the replies are written
//     (passBarrier). Its unparsed input and queued transaction travel in the state. Otherwise a reply or a command
//     would be lost.
//  2. A connection is closed instead if the state cannot represent it, as with TLS, its own login or subscriptions
//     (isDetachable). Otherwise its client would rely on something that is gone.
//  3. If a connection is slow to reach the barrier, the barrier is lifted until that connection has stopped, and is
//     then raised again. Otherwise one client in WAIT would stall all the others.
//  4. The successor logs a connection in anew, and closes it if the address or the user has changed (connState.check),
//     or its account is not admitted. Otherwise the connection could have permissions that a new one lacks.
//
// TestAgentRestartsLikeNoRestart in test/e2e, TestAgentRestartBesideSlowClient in test/sim and
// TestRestartCoversConnection guard this.
type detacher struct {
	on      atomic.Bool
	barrier atomic.Pointer[barrier] // the barrier at which connections have to stop; nil if there is none
	bytes   atomic.Int64            // how much of maxDetachedBytes is taken

	mu       sync.Mutex
	detached []Detached
}

// barrier is one attempt of a restarting agent to stop all connections between two commands at the same time.
type barrier struct {
	since  time.Time
	lifted chan struct{} // closed when the attempt is abandoned because a client is slow, so that the others resume
}

// Detach is Shutdown for an agent that may have a successor. It returns the connections that can be passed on, instead
// of closing them; those with TLS, their own login or subscriptions cannot. First it waits for slow clients, such as
// one in WAIT or one that does not read, while it serves the others. That wait and the shutdown each last no longer
// than timeout. The returned connections are valid even if there is an error.
func (s *Server) Detach(timeout time.Duration) ([]Detached, error) {
	s.detacher.on.Store(true)
	s.awaitSlowClients(time.Now().Add(timeout))
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	done := make(chan error)
	go func() { done <- s.Shutdown(ctx) }()
	<-s.draining.Done()
	for _, c := range findSlow(s.clients.all(), nil, time.Now().Add(timeout)) {
		// Close each client that is slow to stop, because all other clients are already waiting for the agent's
		// successor.
		s.limitedLog.Warn("closing a client that delays the stop", "client", c.address(), "command", c.profile.lastName())
		c.kill()
	}
	err := <-done
	return s.detacher.detached, err
}

// awaitSlowClients raises a barrier. If some connections are slow to reach it, it lifts the barrier, lets the others
// run until the slow ones have stopped or deadline has passed, and raises a new barrier.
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

// findSlow waits until each connection has ended, has reached the barrier b if there is one, or has turned out to be
// slow, and returns the slow ones. It gives up at deadline. Blocked clients need not reach the barrier, since Shutdown
// ends their waits. Waiting for the nodes does not count as slow, because the other clients would have to wait for them
// too.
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
		runtime.Gosched() // Yield before the next poll, so that connections which only wait for a processor are not counted as slow.
	}
}

// isOnlyBlocked reports whether the client is blocked, and has no queued replies. It is safe for concurrent use.
func (c *conn) isOnlyBlocked() bool {
	return c.profile.blocked.Load() != nil && c.sender.Drained() == nil
}

// isDueAtBarrier reports whether a pipeline has to be interrupted for a restart barrier. A connection that cannot be
// detached would lose the rest of its pipeline, so it gets some time to finish.
func (c *conn) isDueAtBarrier() bool {
	b := c.server.detacher.barrier.Load()
	return b != nil && (c.isDetachable() || time.Since(b.since) > slowPolls*pollInterval)
}

// passBarrier does nothing unless the agent is restarting. Then it answers the commands that the connection has begun,
// and waits at the barrier if there is one. It returns errStopping if no further command may run. A connection that
// cannot be detached does not wait, because it will be closed, and a command that its client sent meanwhile would fail.
func (c *conn) passBarrier() error {
	b := c.server.detacher.barrier.Load()
	if b == nil && !c.missedBarrier.Load() {
		return nil
	}
	c.drainInflight()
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

// awaitSent waits until the kernel has sent all replies, or the connection is broken. A connection that will be closed
// in an agent's restart calls it before it reaches the restart barrier, because there is no time to linger afterwards.
func (c *conn) awaitSent() {
	for backlog.HasUnsent(c.raw) && !c.isBroken() {
		time.Sleep(pollInterval)
	}
}

// detach adds the connection to the result of Server.Detach if it can be passed on, and reports whether it did. All its
// commands must have been answered.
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

// Attach serves a connection that an earlier agent has detached, or closes it and returns the reason. It has to be
// called before Serve, with the listeners that Serve and ServeSentinel will get. The connection logs in like a new one,
// so it has no permissions that a new one lacks.
func (s *Server) Attach(d Detached, clients, sentinel []net.Listener) error {
	state, err := decodeState(d.State)
	if state.Sentinel {
		clients = sentinel
	}
	if err == nil {
		err = state.check(&s.cfg, s.role.initialUserName(), clients)
	}
	if err == nil {
		err = s.checkAttachedAccount(d.Conn)
	}
	if err != nil {
		d.Conn.Close()
		return err
	}
	return s.accept(d.Conn, state.port(), state.Listener, state)
}

// checkAttachedAccount returns an error if this agent does not admit the local account of a detached connection.
func (s *Server) checkAttachedAccount(nc net.Conn) error {
	if !isLocal(nc.RemoteAddr()) {
		return nil // conn.open applies protected mode
	}
	return s.accounts.checkGuest(s.background, newGuest(&s.cfg, nc))
}
