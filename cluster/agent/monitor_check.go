package agent

import (
	"context"
	"errors"
	"math"
	"time"

	"holdfast/internal/jitter"
)

// healthCheck is an AGENT OPEN that is in flight on the monitor's connection. It has no deadline: the monitor decides
// how long to wait, and ends the check by closing the connection.
type healthCheck struct {
	conn     *conn
	answered chan error    // delivers nil once conn.welcome holds the answer, or else the connection's error
	overdue  chan struct{} // signals that the node has been silent for the check's timeout
}

func (s *nodes) startCheck(n *node, timeout time.Duration) *healthCheck {
	h := &healthCheck{conn: n.monitorConn, answered: make(chan error, 1), overdue: make(chan struct{}, 1)}
	h.conn.idleTimeout = timeout
	h.conn.socket.KeepWaiting = func() bool {
		notify(h.overdue)
		return true
	}
	report := s.agent.checkPing(n)
	s.agent.wg.Go(func() {
		_, err := s.agent.open(h.conn, report...)
		h.conn.socket.KeepWaiting = nil
		h.answered <- err
	})
	return h
}

// check runs one health check of n, the node in use, and records the answer. It returns an error only if the agent has
// to fail over, and with it the next node if it has found one. Since the monitor's connection may itself be at fault,
// check also opens a new one as soon as the first breaks or half of its timeout has passed. If neither has answered
// when the timeout ends, it stops the search better and continues with awaitSilentNode.
func (s *nodes) check(n *node, better *backgroundSearch) (next *node, err error) {
	if n.monitorConn == nil {
		return nil, s.checkByDialing(n)
	}
	ctx, cancel := context.WithCancel(n.used)
	defer cancel()
	timeout := s.timeout(answerTimeout) + n.timeoutMargin()
	h := s.startCheck(n, timeout)
	late := time.After(timeout / 2)
	var hedge <-chan time.Time
	var redial <-chan loginResult
	for {
		select {
		case <-late:
			n.lateUntil.Store(math.MaxInt64)
			hedge = time.After(jitter.UpTo(s.fleet.spread()))
		case <-hedge:
			redial = s.startLogin(ctx, n, quickLoginTimeout)
		case err := <-h.answered:
			if err != nil {
				return nil, s.checkAfterBreak(ctx, n, redial)
			}
			s.recordAnswer(n)
			return nil, nil
		case <-h.overdue:
			if a, ok := conclusiveResult(redial); ok {
				s.abandonCheck(n, h)
				return nil, s.evaluateRedial(n, h.conn, a)
			}
			cancel()
			better.stop()
			return s.awaitSilentNode(n, h)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// recordAnswer records the answer to a health check of n.
func (s *nodes) recordAnswer(n *node) {
	n.lateUntil.CompareAndSwap(math.MaxInt64, time.Now().Add(silenceTimeout).UnixNano())
	s.learn(n, n.monitorConn.welcome)
}

// conclusiveResult returns the result of a redial, which may be nil, if the node has answered it. A connection that has
// merely failed proves nothing, because an overloaded node sheds new connections.
func conclusiveResult(redial <-chan loginResult) (a loginResult, ok bool) {
	select {
	case a = <-redial:
		return a, a.err == nil || isRefusal(a.err) || isUnfit(a.err)
	default:
		return a, false
	}
}

// checkAfterBreak decides with a new connection whether n has failed, after the monitor's connection has broken. redial
// delivers that connection if it is already being opened, and is otherwise nil.
func (s *nodes) checkAfterBreak(ctx context.Context, n *node, redial <-chan loginResult) error {
	old := n.monitorConn
	old.Close()
	n.monitorConn = nil
	if redial == nil {
		s.dials.grant(n.address)
		redial = s.startLogin(ctx, n, quickLoginTimeout)
	}
	select {
	case a := <-redial:
		return s.evaluateRedial(n, old, a)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// evaluateRedial decides from a new connection whether the node has failed, after the monitor's old connection has
// broken or timed out. A different run id means that the node has restarted. A node of agent protocol 1 reports no run
// id, so a refused login may come from another cluster's node at the same address, and counts as a failure too. If the
// node is alive, the new connection becomes the monitor's.
func (s *nodes) evaluateRedial(n *node, old *conn, a loginResult) error {
	switch {
	case isGone(a.err), isRefusal(a.err) && a.runID == "":
		return a.err
	case a.runID != "" && a.runID != old.runID:
		a.discard()
		return errors.New("it has restarted")
	}
	n.lateUntil.Store(0)
	s.recordLogin(n, a)
	return nil
}

// isGone reports whether the error of a new connection is evidence that the node is down or unfit. A timeout of AUTH is
// not, because nodes throttle logins.
func isGone(err error) bool { return isUnfit(err) || isBroken(err) && !errors.Is(err, errSlowLogin) }

// awaitSilentNode holds new requests back, and searches for another node while the overdue check h of n stays in
// flight. Whichever answers first wins. If only n has failed, the search ends within milliseconds, and the function
// returns its node with the reason for the failover. If all nodes are slow, n wins, because it needs one round trip and
// a new connection needs several. The agent then keeps its connections, and resends nothing.
func (s *nodes) awaitSilentNode(n *node, h *healthCheck) (next *node, err error) {
	n.lateUntil.Store(math.MaxInt64)
	s.publish(nil)
	var search backgroundSearch
	search.start(s, nil)
	defer search.stop()
	select {
	case next = <-search.found:
		s.abandonCheck(n, h)
		return next, errSilent
	case <-s.agent.ctx.Done():
		return nil, s.agent.ctx.Err()
	case err := <-h.answered:
		if err != nil {
			return nil, err
		}
	}
	s.noteLateAnswer()
	s.recordAnswer(n)
	s.agent.limitedLog.Info("keeping a node that has answered late, since no other was faster", "node", n.address)
	n.resumedAt = time.Now()
	s.publish(n)
	return nil, nil
}

// abandonCheck takes the connection of the overdue check h from n. In the background, it waits a little longer for the
// answer, and then closes the connection.
func (s *nodes) abandonCheck(n *node, h *healthCheck) {
	n.monitorConn = nil
	s.agent.wg.Go(func() {
		defer h.conn.Close()
		select {
		case err := <-h.answered:
			if err == nil {
				s.noteLateAnswer()
			}
		case <-time.After(lateAnswerTimeout):
		case <-s.agent.ctx.Done():
		}
	})
}

// noteLateAnswer raises the timeouts at all nodes for busyTime, after a health check was answered late. The node was
// only busy, and any other would soon be as busy, because it would get the same requests. With the usual timeouts, the
// agent would take expensive requests from node to node, and none would finish.
func (s *nodes) noteLateAnswer() { s.busyUntil.Store(time.Now().Add(busyTime).UnixNano()) }

// checkByDialing checks a node at which the monitor is not logged in, by opening a connection and greeting the node.
func (s *nodes) checkByDialing(n *node) error {
	s.dials.grant(n.address)
	c, err := s.agent.openConn(s.agent.ctx, n, false, func(*conn) error { return nil })
	if err == nil {
		c.Close()
	}
	if isGone(err) {
		return err
	}
	return nil
}
