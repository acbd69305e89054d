package agent

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/internal/pace"
)

// monitorNode is the only place that decides to leave the node in use. It returns the reason for a failover if n
//
//   - answers neither on the monitor's connection nor on a new one in time, or has restarted,
//   - has shown itself unfit: see unfitError,
//   - passes nothing on to the leader while another node does: see detectDegradation,
//   - or has known no leader for a while, refuses the agent's user or denies all connections, and a search has found a
//     better node.
//
// In the last two cases it also returns the next node. Instead of a failover, it may return a move that seekNearerNode
// or detectDegradation has prepared.
func (s *nodes) watch(n *node) (next *node, m *move, why error) {
	moves, departures := make(chan *move), make(chan departure)
	s.agent.wg.Go(func() { s.umpire(n, moves, departures) })
	if !s.agent.config.Stay {
		s.agent.wg.Go(func() { s.scout(n, moves) })
	}
	asked, led, wasLeader := time.Now(), time.Now(), n.leads()
	var logins <-chan attempt // delivers the result of the monitor's login in progress; nil if there is none
	var tried time.Time       // when the last such login began
	var better lookout
	defer better.stop()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		interval, offered := idleInterval, moves
		if !n.hasLeader() { // no move now: drain needs the monitor's connection, and a node that can finish its requests
			offered = nil
		}
		select {
		case m := <-offered:
			return nil, m, nil
		case d := <-departures:
			return d.to, nil, d.why
		case errand := <-n.errands:
			errand(n.monitor)
		case <-ticker.C:
		case err := <-n.reports:
			if isUnfit(err) {
				return nil, nil, err
			}
			if errors.Is(err, errSilent) {
				n.doubt(silence)
			}
			interval = 0
		case a := <-logins:
			logins = nil
			if isUnfit(a.err) {
				return nil, nil, a.err
			}
			s.loggedIn(n, a)
		case other := <-better.found:
			if !other.leads() && !n.starves() && s.check(n) == nil && n.hasLeader() {
				// both nodes have just learned of the election, so stay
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
		if n.monitor == nil && logins == nil && now.Sub(tried) > idleInterval && s.agent.watcher().LoggedIn() {
			tried = now
			logins = s.startLogin(n.used, n, loginTimeout)
		}
		waits := n.waits()
		if waits >= pace.Noticeable {
			n.doubt(waits)
		}
		if waits > slowAnswer || n.monitor != nil && !n.hasLeader() {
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
		case n.starves():
			better.start(s, n)
		case n.hasLeader():
			if wasLeader && !n.leads() {
				notify(n.deposed)
			}
			led, wasLeader = now, n.leads()
			better.stop()
		case n.monitor != nil && (wasLeader || now.Sub(led) > s.timeout(leaderless)), // a deposed leader may be partitioned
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
	outcome := make(chan error, 1)
	errand := func(monitor *conn) {
		if monitor == nil {
			outcome <- linkError{errMaxClients}
			return
		}
		monitor.patience = silence + n.leeway()
		_, err := monitor.ask(kind, message)
		if isBroken(err) {
			monitor.Close()
		}
		outcome <- err
	}
	select {
	case n.errands <- errand:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// check sends OPEN on the monitor's connection and records the answer. It returns an error only if the node has failed.
// Since the connection itself may be at fault, check also opens a new one as soon as the first breaks or half of its
// timeout has passed.
func (s *nodes) check(n *node) error {
	monitor := n.monitor
	if monitor == nil {
		return s.knock(n)
	}
	ctx, cancel := context.WithCancel(n.used)
	defer cancel()
	second := make(chan (<-chan attempt), 1)
	monitor.patience = s.timeout(answerTimeout) + n.leeway()
	hedge := time.AfterFunc(monitor.patience/2, func() { second <- s.startLogin(ctx, n, quickLogin) })
	_, err := s.agent.open(monitor, n.distanceReport()...)
	var opinion <-chan attempt
	if !hedge.Stop() {
		opinion = <-second
	}
	if err == nil {
		s.learn(n, monitor.welcome)
		return nil
	}
	n.monitor = nil
	if errors.Is(err, errSilent) {
		s.agent.wg.Go(func() { s.awaitLate(monitor) })
		select {
		case a := <-opinion:
			return s.judge(n, monitor, a)
		default:
			return err
		}
	}
	monitor.Close()
	if opinion == nil {
		opinion = s.startLogin(ctx, n, quickLogin)
	}
	select {
	case a := <-opinion:
		return s.judge(n, monitor, a)
	case <-ctx.Done():
		return err
	}
}

// evaluateRedial decides from a new connection whether the node has failed, after the monitor's connection has. A
// different run id means that the node has restarted. A node of protocol 1 reports no run id, so a refused login may
// come from a foreign node at the same address, and a search has to decide. If the node is alive, the new connection
// becomes the monitor's.
func (s *nodes) judge(n *node, monitor *conn, a attempt) error {
	switch {
	case isGone(a.err), isRefusal(a.err) && a.process == "":
		return a.err
	case a.process != "" && a.process != monitor.process:
		a.discard()
		return errors.New("it has restarted")
	}
	s.loggedIn(n, a)
	return nil
}

// isGone reports whether the error of a new connection is evidence that the node is down or unfit. A timeout of AUTH is
// not, because nodes throttle logins.
func isGone(err error) bool { return isUnfit(err) || isBroken(err) && !errors.Is(err, errSlowLogin) }

// checkByDialing checks a node at which the monitor is not logged in, by opening a connection and greeting the node.
func (s *nodes) knock(n *node) error {
	c, err := s.agent.reach(s.agent.ctx, n, false, func(*conn) error { return nil })
	if err == nil {
		c.Close()
	}
	if isGone(err) {
		return err
	}
	return nil
}

// awaitLate waits a little longer for the answer to a check that has timed out. If the answer arrives, the node was
// only busy, and the next node will soon be as busy, because it gets the same requests. All nodes then get longer
// timeouts for busyTime, or the agent would take expensive requests from node to node and none would finish.
func (s *nodes) awaitLate(monitor *conn) {
	defer monitor.Close()
	monitor.socket.Expect(lateAnswer)
	if _, err := monitor.receive(); err == nil {
		s.busy.Store(time.Now().Add(busyTime).UnixNano())
	}
}

// loginResult is the result of opening a connection for the monitor and logging in on it.
type attempt struct {
	monitor *conn // the logged-in connection; nil after an error
	user    *User
	process string // run id of the process that has answered, even if the login failed; "" if unknown
	err     error
}

func (a attempt) discard() {
	if a.monitor != nil {
		a.monitor.Close()
	}
}

func (s *nodes) openMonitor(ctx context.Context, n *node, patience time.Duration) attempt {
	a := attempt{user: s.agent.watcher()}
	c, err := s.agent.dial(ctx, n, a.user.login(), true, patience)
	if c != nil {
		a.process = c.process
	}
	a.err = err
	if err == nil {
		a.monitor = c
	}
	return a
}

// startLogin opens a new connection for the monitor at the node in use, in the background. If ctx ends before the
// result is received, the connection is closed.
func (s *nodes) startLogin(ctx context.Context, n *node, patience time.Duration) <-chan attempt {
	outcome := make(chan attempt)
	s.agent.wg.Go(func() {
		a := s.openMonitor(ctx, n, patience)
		a.err = s.admit(n, a.monitor, a.err)
		select {
		case outcome <- a:
		case <-ctx.Done():
			a.discard()
		}
	})
	return outcome
}

// recordLogin makes a successful login the monitor's connection to n, or records that the node has refused the user. A
// refusal is no reason to fail over: the node is alive, and other users may be able to log in.
func (s *nodes) loggedIn(n *node, a attempt) {
	switch {
	case a.err == nil:
		if n.monitor != a.monitor {
			n.close()
		}
		n.monitor = a.monitor
		a.user.refused.Store(false)
		s.learn(n, a.monitor.welcome)
		s.accepted.Store(true)
	case isRefusal(a.err):
		a.user.refused.Store(true)
		s.accepted.Store(false)
		if a.user.own {
			s.agent.limitedLog.Warn("the nodes refuse this agent's user; its clients must AUTH themselves", "user", a.user.name, "reason", a.err)
		}
	}
}
