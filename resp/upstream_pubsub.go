package resp

import (
	"context"

	"golang.org/x/sync/errgroup"

	"holdfast/fsm"
)

// subscribeUpstream tells the nodes about new subscriptions, all or none. So a client gets every message that is sent after its
// subscription is confirmed.
func (c *conn) subscribeUpstream(s *subscriber, kind subscriptionKind, names []string) error {
	upstream, ok := s.store.(Upstream)
	if !ok || !s.hearsPublishers() || len(names) == 0 {
		return nil
	}
	defer c.waits.end(forReply)
	return subscribeAll(c.waits.begin(forReply), upstream, kind, names)
}

// subscribeAll subscribes to many names at a time, so that they share round trips. The first goes alone and opens the
// connections. After an error none is left.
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

// Deliver passes on a message of a node to those clients of an agent that have subscribed to a name with the rights of
// a user.
func (s *Server) Deliver(to Upstream, kind uint64, name string, message fsm.Reply) {
	if subscriptionKind(kind) == toChanges {
		if name != "" {
			s.entryWaiters.changed([]string{name}, false)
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

// CutOff ends the connections of a user that have subscriptions, because messages were lost.
func (s *Server) CutOff(user Upstream) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for c, sub := range s.hub.byConn {
		if sub.store == Store(user) {
			sub.close()
			go c.kill()
		}
	}
}

// CutOffFrom is CutOff for the clients of one subscription.
func (s *Server) CutOffFrom(user Upstream, kind uint64, name string) {
	switch {
	case subscriptionKind(kind) != toChanges:
		s.hub.mu.RLock()
		defer s.hub.mu.RUnlock()
		for sub := range s.hub.byName(subscriptionKind(kind))[name] {
			if sub.store == Store(user) {
				sub.close() // no later message may hide the gap
				go sub.sock.kill()
			}
		}
	case name != "":
		s.entryWaiters.changed([]string{name}, false) // their next read says what is wrong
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
