package agent

import (
	"context"
	"time"

	"holdfast/internal/ctxtime"
)

// move is a prepared, voluntary change to a better node.
//
// The agent chooses its node in a hurry at startup and in a failover, and leadership and latencies change, so the node
// in use may cost every request needless round trips. Another failover would fix that, but it aborts in-flight
// requests. A move instead opens the new connections first, and lets the old ones finish:
//
//   - Choose. seekNearerNode measures the round trip to every node (a survey), and picks a clearly nearer one, or one
//     that is about as near and leads or has fewer clients. detectDegradation picks a node whose path to the leader is
//     much faster.
//   - Prepare. proposeMove logs the users in at the new node, and hands the move to monitorNode.
//   - Switch. nodes.move makes the new node the one in use, and puts the new connections into the pools.
//   - Drain. Each old connection closes when its request is answered, and each stream once its successor is open.
//
// These invariants keep a move harmless:
//
//  1. The new node is a member of the agent's cluster, knows a leader and does not refuse AGENT READY. Otherwise the
//     agent could leave a working node for one that is about to stop or nearly full.
//  2. Every user that has connections can log in at the new node, or the agent stays. Otherwise a move would cut off
//     clients whose password was rotated.
//  3. A move for distance needs two surveys that choose the same node, and moves back to a node that the agent has left
//     are barred with exponential backoff. Otherwise jitter or a node that keeps failing would make the agent flap.
//  4. The old node is checked until it has drained, and its connections are closed if it stops serving. Their requests
//     are then resent as in a failover, instead of waiting for their timeouts.
//  5. Each answer from the old node invalidates all client-side caches (see invalidateClientCaches). Otherwise a client
//     could get the reply to a write before the write's invalidation.
//
// TestMovesUnderLoad in test/sim, TestNoFlapping and TestUserThatCannotFollow guard this. See
// docs/internals/replication.md#moving.
type move struct {
	to    *node
	conns map[*conn]*User // logged-in connections to the new node, each with the user whose pool will get it
}

// proposeMove prepares a move to the node to, whose round trip is distance, and sends it to monitorNode. If the preparation fails, moves to that
// node are barred for a while: see holdDown.
func (s *nodes) proposeMove(current, to *node, distance time.Duration, moves chan<- *move) {
	m := &move{to: to, conns: map[*conn]*User{}}
	m.to.reachedByMove = true
	m.to.trips.add(distance)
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
		s.holdDown(m.to.address)
		s.agent.limitedLog.Info("not moving to a better node", "node", m.to.address, "reason", err)
	}
}

// prepare opens connections to the new node for every user that has some in its pool. No request then waits for a login
// after the move. If a user cannot log in there, as after the removal of its password, prepare fails
// and the agent keeps its node.
func (s *nodes) prepare(ctx context.Context, m *move) error {
	a := s.agent
	for _, u := range a.allUsers() {
		if !u.LoggedIn() {
			continue
		}
		for range min(u.pool.open.Load(), maxDials) {
			if len(a.slots)+maxDials > cap(a.slots) { // keep the last maxDials of Config.MaxConns free for clients' requests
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

// move makes m.to the node in use, and drains the previous node in the background.
func (s *nodes) move(from *node, m *move) {
	s.recordLogin(m.to, m.to.firstLogin)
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

// drain waits until a node that the agent has moved away from has no connections left, which can take long during a
// WAIT or an RDB dump. If the node stops answering or lacks a leader, drain closes the connections earlier, as a
// failover would.
func (s *nodes) drain(n *node, cluster string) {
	defer n.closeConns()
	defer n.close()
	led := time.Now()
	for {
		ctxtime.Sleep(s.agent.ctx, slowAnswer)
		if !n.hasConns() || s.agent.ctx.Err() != nil || s.clusterID() != cluster || time.Since(led) > s.timeout(silenceTimeout)+n.timeoutMargin() {
			return
		}
		n.monitorConn.idleTimeout = s.timeout(silenceTimeout) + n.timeoutMargin()
		_, err := s.agent.open(n.monitorConn)
		if err != nil {
			return
		}
		if n.hasLeader() {
			led = time.Now()
		}
	}
}

// hasMoved reports whether the agent has left the node by a move, not by a failover.
func (n *node) hasMoved() bool {
	select {
	case <-n.moved:
		return true
	default:
		return false
	}
}

// dialSuccessor opens, in the background, the connection on which an event stream continues after a move to another
// node. It retries until ctx ends, while the stream stays on its old connection.
func (u *User) dialSuccessor(ctx context.Context) <-chan *conn {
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

// invalidateClientCaches makes all clients with CLIENT TRACKING drop their cached keys. It is needed during a move, when a
// write may be answered by one node while the subscriptions are at the other. The reply to a write must follow the
// write's invalidations, and only the node that has answered the write knows when it has sent those.
func (a *Agent) invalidateClientCaches() {
	for _, u := range a.allUsers() {
		u.invalidateCaches()
	}
}
