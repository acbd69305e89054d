package resp

import (
	"context"

	"golang.org/x/sync/errgroup"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// subscribeUpstream registers new subscriptions of an agent's client with the nodes, all or none. It waits for their
// confirmation, so that the client gets every message that is published after its own confirmation. At a node it does
// nothing.
func (c *conn) subscribeUpstream(s *subscriber, kind subscriptionKind, names []string) error {
	upstream, ok := s.store.(Upstream)
	if !ok || !s.hearsPublishers() || len(names) == 0 {
		return nil
	}
	defer c.waits.end(forReply)
	return subscribeAll(c.waits.begin(forReply), upstream, kind, names)
}

// subscribeAll subscribes to many names concurrently, so that they share round trips. The first name goes alone,
// because it opens the connections. After an error, none of the subscriptions remains.
func subscribeAll(ctx context.Context, upstream Upstream, kind subscriptionKind, names []string) error {
	const atOnce = 512
	err := upstream.Subscribe(ctx, uint64(kind), names[0], 1)
	tried := 1
	for err == nil && tried < len(names) {
		var all errgroup.Group
		for _, name := range names[tried:min(len(names), tried+atOnce)] {
			all.Go(func() error { return upstream.Subscribe(ctx, uint64(kind), name, 1) })
			tried++
		}
		err = all.Wait()
	}
	if err != nil {
		for _, name := range names[:tried] {
			upstream.Subscribe(ctx, uint64(kind), name, -1)
		}
	}
	return err
}

// Deliver passes a message from a node to the agent's clients that have subscribed to a channel or pattern. Only the
// clients of one user get it: those that use the given Upstream. Deliver also takes the notifications of changed keys.
func (s *Server) Deliver(to Upstream, kind uint64, name string, message fsm.Reply) {
	if kind == agentproto.ToLastChanges {
		event, _ := agentproto.DecodeEvent(message) // package agent has decoded it before
		s.tracking.lastChanged(to, event.LastChanges)
		return
	}
	if subscriptionKind(kind) == toChanges {
		if name != "" {
			s.streamWaiters.changed([]string{name}, false)
			return
		}
		s.changedUpstream(message)
		return
	}
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for sub := range s.hub.byName(subscriptionKind(kind))[name] {
		if sub.store == Store(to) {
			sub.push(message)
		}
	}
}

// CutOff disconnects a user's subscribed clients at an agent, because messages for them were lost.
func (s *Server) CutOff(user Upstream) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for _, sub := range s.hub.byConn {
		if sub.store == Store(user) {
			sub.disconnect()
		}
	}
}

// CutOffFrom is like CutOff, but only for the clients that depend on one subscription.
func (s *Server) CutOffFrom(user Upstream, kind uint64, name string) {
	switch {
	case subscriptionKind(kind) != toChanges:
		s.hub.mu.RLock()
		defer s.hub.mu.RUnlock()
		for sub := range s.hub.byName(subscriptionKind(kind))[name] {
			if sub.store == Store(user) {
				sub.disconnect()
			}
		}
	case name != "":
		// wake the clients that are blocked in XREAD on this key, so that their next read reports any error
		s.streamWaiters.changed([]string{name}, false)
	default:
		s.tracking.mu.Lock()
		defer s.tracking.mu.Unlock()
		for x := range s.tracking.clients {
			if x.upstream == user {
				go x.sub.sock.kill()
			}
		}
	}
}
