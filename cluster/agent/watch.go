package agent

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/internal/pace"
)

// watch alone decides that the agent leaves its node, and returns then. Others can only report what they have seen. It leaves
//   - a node that answers neither its monitor nor a new connection in time,
//   - one that has shown itself unfit,
//   - one through which nothing reaches the leader: see umpire,
//   - and one that has known no leader for a while, refuses the agent or gives it no connections, for a better one, which it returns.
//
// It also returns a move that scout or umpire has prepared, unless the node has given a reason to fail over.
func (s *nodes) watch(n *node) (next *node, m *move, why error) {
	moves, departures := make(chan *move), make(chan departure)
	s.agent.wg.Go(func() { s.umpire(n, moves, departures) })
	if !s.agent.config.Stay {
		s.agent.wg.Go(func() { s.scout(n, moves) })
	}
	asked, led, wasLeader := time.Now(), time.Now(), n.leads()
	var logins <-chan attempt // nil unless one is under way
	var tried time.Time       // when the last one began
	var better lookout
	defer better.stop()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		interval, offered := idleInterval, moves
		if !n.hasLeader() { // drain needs a monitor, and a node that finishes its requests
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
			if !other.leads() && !n.starves() && s.check(n) == nil && n.hasLeader() { // both have just learned of an election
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
		case n.monitor != nil && (wasLeader || now.Sub(led) > s.timeout(leaderless)), // a deposed leader may be cut off
			now.Sub(led) > loginInterval && !s.accepted.Load():
			better.start(s, n)
		}
	}
}

// report tells watch of a linkError or an unfitError. Whoever reports tries again, so a dropped report comes again.
func (n *node) report(err error) {
	select {
	case n.reports <- err:
	default:
	}
}

// askMonitor has watch send a message on the monitor, which gives an agent a connection even at a full node.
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

// check asks a node whether it is alive, and what it knows. It returns the evidence if the node is gone. One connection is no
// evidence, so a new one gives a second opinion as soon as the monitor is broken or half of its time is over.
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

// judge takes the second opinion. Another process than the monitor's shows that the node has died. An old node does not name its
// process, so its refusal may be that of a stranger at the same address, and a search has to decide.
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

// isGone reports whether the error of a new connection is evidence about the node. A slow answer to a password is none, since
// nodes throttle those.
func isGone(err error) bool { return isUnfit(err) || isBroken(err) && !errors.Is(err, errSlowLogin) }

// knock is check without a monitor.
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

// awaitLate waits a little longer for an answer that has not come in time. If it comes, the node was only busy. The next one
// will soon be as busy, because it gets the same requests. So all nodes get more time for a while: otherwise the agent would
// take long requests from one to the next, and none would end.
func (s *nodes) awaitLate(monitor *conn) {
	defer monitor.Close()
	monitor.socket.Expect(lateAnswer)
	if _, err := monitor.receive(); err == nil {
		s.busy.Store(time.Now().Add(busyTime).UnixNano())
	}
}

// attempt is the outcome of the login of a monitor.
type attempt struct {
	monitor *conn // nil after an error
	user    *User
	process string // that has answered: see conn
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

// startLogin opens a monitor at the node in use, in the background. Its outcome is discarded when ctx ends.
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

// loggedIn takes the login of a monitor. A node that refuses it is alive, and other users may log in.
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
