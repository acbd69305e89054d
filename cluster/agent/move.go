package agent

import (
	"context"
	"time"

	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
)

// move is a voluntary change of the node. Unlike a failover it breaks nothing: connections to the next node are open before it,
// and those to the last one stay open until they have done their work.
type move struct {
	to    *node
	conns map[*conn]*User // for the pools
}

// offer prepares a move and hands it to watch.
func (s *nodes) offer(current *node, best *reading, moves chan<- *move) {
	m := &move{to: best.node, conns: map[*conn]*User{}}
	m.to.isChosen = true
	m.to.trips.add(best.distance)
	err := s.prepare(current.used, m)
	if err == nil {
		select {
		case moves <- m:
			return
		case <-current.used.Done():
		}
	}
	m.to.close()
	m.to.closeConns()
	if current.used.Err() == nil {
		s.shun(m.to.address)
		s.agent.limitedLog.Info("not moving to a better node", "node", m.to.address, "reason", err)
	}
}

// prepare logs in every user that has connections. So no request waits for a login after the move, and the agent stays if a user
// could not follow, as after the rotation of a password without a ticket.
func (s *nodes) prepare(ctx context.Context, m *move) error {
	a := s.agent
	for _, u := range a.allUsers() {
		if !u.LoggedIn() {
			continue
		}
		for range min(u.pool.open.Load(), maxDials) {
			if len(a.slots)+maxDials > cap(a.slots) { // the last ones are for clients
				return errNoSlot
			}
			c, err := a.connectTo(ctx, m.to, u.login())
			if err != nil {
				return err
			}
			m.conns[c] = u
		}
	}
	return nil
}

// move makes the next node the one in use.
func (s *nodes) move(from *node, m *move) {
	s.loggedIn(m.to, m.to.found)
	s.mu.Lock()
	s.moves++
	s.setCurrent(m.to)
	close(from.moved)
	from.leave()
	s.mu.Unlock()
	for _, u := range s.agent.allUsers() {
		u.pool.closeIdle(time.Now(), 0)
	}
	for c, u := range m.conns {
		u.adopt(c)
	}
	s.agent.config.Logger.Info("moving to a better node", "node", m.to.address, "distance", m.to.distance(),
		"leads", m.to.leads(), "from", from.address, "fromDistance", from.distance())
	s.compareVersions(m.to)
	s.agent.wg.Go(func() { s.drain(from, m.to.cluster) })
}

// drain waits until a node that the agent has moved away from has no connections left, which a WAIT or a dump can delay for long. It
// closes them earlier if the node stops serving, as a failover would.
func (s *nodes) drain(n *node, cluster string) {
	defer n.closeConns()
	defer n.close()
	led := time.Now()
	for {
		ctxtime.Sleep(s.agent.ctx, slowAnswer)
		if !n.hasConns() || s.agent.ctx.Err() != nil || s.clusterID() != cluster || time.Since(led) > s.timeout(silence)+n.leeway() {
			return
		}
		n.monitor.patience = s.timeout(silence) + n.leeway()
		_, err := s.agent.open(n.monitor)
		if err != nil {
			return
		}
		if n.hasLeader() {
			led = time.Now()
		}
	}
}

// hasMoved reports whether the agent has moved away from the node.
func (n *node) hasMoved() bool {
	select {
	case <-n.moved:
		return true
	default:
		return false
	}
}

// follow opens the connection that continues a stream at the present node. It tries until ctx ends, and the stream goes on meanwhile.
func (u *User) follow(ctx context.Context) <-chan *conn {
	successor := make(chan *conn)
	u.agent.wg.Go(func() {
		for ; ctx.Err() == nil; ctxtime.Sleep(ctx, dialPause) {
			c, err := u.connect(ctx)
			if err != nil {
				continue
			}
			select {
			case successor <- c:
			case <-ctx.Done():
				c.Close()
			}
			return
		}
	})
	return successor
}

// invalidateCopies has all tracking clients drop their copies. The reply to a write has to follow its invalidations, and only the
// node that has answered the write knows when it has sent them. During a move the subscriptions may be at the other node.
func (a *Agent) invalidateCopies() {
	for _, u := range a.allUsers() {
		if len(u.events.toChanges()) > 0 {
			a.config.Listener.Message(u, Subscription{Kind: agentproto.ToChanges}, nil)
		}
	}
}
