package agent

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/internal/degradation"
)

// monitorNode checks the health of n, the node in use, and is the only place that decides to leave it. The goroutine
// that runs it is called the monitor. It returns the reason for a failover if n
//
//   - answers neither on the monitor's connection nor on a new one in time, or has restarted,
//   - has shown itself unusable: see unfitError,
//   - cannot reach the leader while another node can: see detectDegradation,
//   - or has known no leader for a while, refuses the agent's user or denies all connections, and a better node has
//     been found.
//
// In the last two cases it also returns the next node. Instead of a failover, it may return a move that seekNearerNode
// or detectDegradation has prepared.
func (s *nodes) monitorNode(n *node) (next *node, m *move, why error) {
	moves, failovers := make(chan *move), make(chan failoverPlan)
	s.agent.wg.Go(func() { s.detectDegradation(n, moves, failovers) })
	if !s.agent.config.Stay {
		s.agent.wg.Go(func() { s.seekNearerNode(n, moves) })
	}
	asked, led, wasLeader := time.Now(), time.Now(), n.leads()
	var logins <-chan loginResult // delivers the result of the monitor's login in progress; nil if there is none
	var tried time.Time           // when the monitor last began a login
	var better backgroundSearch
	defer better.stop()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		interval, proposals := idleInterval, moves
		if !n.hasLeader() {
			// Accept no move to another node for now. A move lets the requests in flight finish at the node that it
			// leaves, which needs a logged-in monitor and a node that can finish them.
			proposals = nil
		}
		select {
		case m := <-proposals:
			return nil, m, nil
		case d := <-failovers:
			return d.to, nil, d.why
		case task := <-n.monitorTasks:
			task(n.monitorConn)
		case <-ticker.C:
		case err := <-n.reports:
			if isUnfit(err) {
				return nil, nil, err
			}
			if errors.Is(err, errSilent) {
				n.reportSlow(silenceTimeout)
			}
			interval = 0
		case a := <-logins:
			logins = nil
			if isUnfit(a.err) {
				return nil, nil, a.err
			}
			s.recordLogin(n, a)
		case other := <-better.found:
			if !other.leads() && !n.deniesConns() && s.check(n) == nil && n.hasLeader() {
				// The node in use has found a leader again, and the node that the search has found is only a follower
				// too, so do not fail over.
				other.close()
				better.stop()
				continue
			}
			return other, nil, errors.New("it knows no leader, or refuses this agent's user or connections")
		case <-n.used.Done():
			return nil, nil, n.used.Err()
		case <-s.agent.ctx.Done():
			return nil, nil, s.agent.ctx.Err()
		}
		now := time.Now()
		if n.monitorConn == nil && logins == nil && now.Sub(tried) > idleInterval && s.agent.monitorUser().LoggedIn() {
			tried = now
			logins = s.startLogin(n.used, n, loginTimeout)
		}
		waits := n.longestWait()
		if waits >= degradation.SlowThreshold {
			n.reportSlow(waits)
		}
		if waits > slowAnswer || n.monitorConn != nil && !n.hasLeader() {
			interval = min(interval, slowAnswer)
		}
		if now.Sub(asked) < interval {
			continue
		}
		asked = now
		if err := s.check(n); err != nil {
			return nil, nil, err
		}
		switch {
		case n.deniesConns():
			better.start(s, n)
		case n.hasLeader():
			if wasLeader && !n.leads() {
				notify(n.deposed)
			}
			led, wasLeader = now, n.leads()
			better.stop()
		// The node in use knows no leader. If it was the leader itself, search for a better node at once, since a
		// deposed leader may be partitioned.
		case n.monitorConn != nil && (wasLeader || now.Sub(led) > s.timeout(leaderlessTimeout)),
			now.Sub(led) > loginInterval && !s.accepted.Load():
			better.start(s, n)
		}
	}
}

// report passes a linkError or an unfitError to the monitor without blocking. A report may be dropped, which is
// harmless because the caller retries and then reports again.
func (n *node) report(err error) {
	select {
	case n.reports <- err:
	default:
	}
}

// askMonitor has the monitor send a request on its own connection, which exists even if the node has reached
// maxclients. It returns only the request's error.
func (n *node) askMonitor(ctx context.Context, kind string, message []byte) error {
	result := make(chan error, 1)
	task := func(monitor *conn) {
		if monitor == nil {
			result <- linkError{errMaxClients}
			return
		}
		monitor.idleTimeout = silenceTimeout + n.timeoutMargin()
		_, err := monitor.ask(kind, message)
		if isBroken(err) {
			monitor.Close()
		}
		result <- err
	}
	select {
	case n.monitorTasks <- task:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// check sends OPEN on the monitor's connection and records the answer. It returns an error only if the node has failed.
// Since the connection itself may be at fault, check also opens a new one as soon as the first breaks or half of its
// timeout has passed. If the first stays silent, the new one gets only the rest of that timeout.
func (s *nodes) check(n *node) error {
	monitor := n.monitorConn
	if monitor == nil {
		return s.checkByDialing(n)
	}
	ctx, cancel := context.WithCancel(n.used)
	defer cancel()
	hedged := make(chan (<-chan loginResult), 1)
	monitor.idleTimeout = s.timeout(answerTimeout) + n.timeoutMargin()
	hedge := time.AfterFunc(monitor.idleTimeout/2, func() { hedged <- s.startLogin(ctx, n, quickLoginTimeout) })
	_, err := s.agent.open(monitor, n.distanceReport()...)
	var redial <-chan loginResult
	if !hedge.Stop() {
		redial = <-hedged
	}
	if err == nil {
		s.learn(n, monitor.welcome)
		return nil
	}
	n.monitorConn = nil
	if errors.Is(err, errSilent) {
		s.agent.wg.Go(func() { s.awaitLate(monitor) })
		select {
		case a := <-redial:
			return s.evaluateRedial(n, monitor, a)
		default:
			return err
		}
	}
	monitor.Close()
	if redial == nil {
		redial = s.startLogin(ctx, n, quickLoginTimeout)
	}
	select {
	case a := <-redial:
		return s.evaluateRedial(n, monitor, a)
	case <-ctx.Done():
		return err
	}
}

// evaluateRedial decides from a new connection whether the node has failed, after the monitor's old connection has
// broken or timed out. A different run id means that the node has restarted. A node of agent protocol 1 reports no run
// id, so a refused login may come from another cluster's node at the same address, and counts as a failure too. If the
// node is alive, the new connection becomes the monitor's.
func (s *nodes) evaluateRedial(n *node, monitor *conn, a loginResult) error {
	switch {
	case isGone(a.err), isRefusal(a.err) && a.runID == "":
		return a.err
	case a.runID != "" && a.runID != monitor.runID:
		a.discard()
		return errors.New("it has restarted")
	}
	s.recordLogin(n, a)
	return nil
}

// isGone reports whether the error of a new connection is evidence that the node is down or unfit. A timeout of AUTH is
// not, because nodes throttle logins.
func isGone(err error) bool { return isUnfit(err) || isBroken(err) && !errors.Is(err, errSlowLogin) }

// checkByDialing checks a node at which the monitor is not logged in, by opening a connection and greeting the node.
func (s *nodes) checkByDialing(n *node) error {
	c, err := s.agent.openConn(s.agent.ctx, n, false, func(*conn) error { return nil })
	if err == nil {
		c.Close()
	}
	if isGone(err) {
		return err
	}
	return nil
}

// awaitLate waits a little longer for the answer to a health check that has timed out. It runs in the background, and
// does not delay the failover. If the answer arrives, the node was only busy, and the next node will soon be as busy,
// because it gets the same requests. The agent then uses longer timeouts at all nodes for busyTime; otherwise it would
// take expensive requests from node to node, and none would finish.
func (s *nodes) awaitLate(monitor *conn) {
	defer monitor.Close()
	monitor.socket.SetIdleTimeout(lateAnswerTimeout)
	if _, err := monitor.receive(); err == nil {
		s.busyUntil.Store(time.Now().Add(busyTime).UnixNano())
	}
}

// loginResult is the result of opening a connection for the monitor and logging in on it.
type loginResult struct {
	monitorConn *conn // the logged-in connection; nil after an error
	user        *User
	runID       string // run id of the process that has answered, even if the login failed; "" if unknown
	err         error
}

func (a loginResult) discard() {
	if a.monitorConn != nil {
		a.monitorConn.Close()
	}
}

func (s *nodes) openMonitor(ctx context.Context, n *node, authTimeout time.Duration) loginResult {
	a := loginResult{user: s.agent.monitorUser()}
	c, err := s.agent.dial(ctx, n, a.user.login(), true, authTimeout)
	if c != nil {
		a.runID = c.runID
	}
	a.err = err
	if err == nil {
		a.monitorConn = c
	}
	return a
}

// startLogin opens a new connection for the monitor at the node in use, in the background. If ctx ends before the
// result is received, the connection is closed.
func (s *nodes) startLogin(ctx context.Context, n *node, authTimeout time.Duration) <-chan loginResult {
	result := make(chan loginResult)
	s.agent.wg.Go(func() {
		a := s.openMonitor(ctx, n, authTimeout)
		a.err = s.admit(n, a.monitorConn, a.err)
		select {
		case result <- a:
		case <-ctx.Done():
			a.discard()
		}
	})
	return result
}

// recordLogin makes a successful login the monitor's connection to n, or records that the node has refused the user. A
// refusal is no reason to fail over: the node is alive, and other users may be able to log in.
func (s *nodes) recordLogin(n *node, a loginResult) {
	switch {
	case a.err == nil:
		if n.monitorConn != a.monitorConn {
			n.close()
		}
		n.monitorConn = a.monitorConn
		a.user.refused.Store(false)
		s.learn(n, a.monitorConn.welcome)
		s.accepted.Store(true)
	case isRefusal(a.err):
		a.user.refused.Store(true)
		s.accepted.Store(false)
		if a.user.own {
			s.agent.limitedLog.Warn("the nodes refuse this agent's user; its clients must AUTH themselves", "user", a.user.name, "reason", a.err)
		}
	}
}
