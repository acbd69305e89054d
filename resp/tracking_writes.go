package resp

import (
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// Redis invalidates copies while it runs a write, so an application that has the reply no longer has the old value, on any of its
// connections. Here the reply can come from the leader before this server hears of the change. So the reply to a write waits for its
// invalidations, but only if a client of this server may have a copy that it changes.
const (
	// changesPatience is how long a reply waits at a node to hear of its changes. After that all copies are invalidated. An agent
	// waits twice as long, since it waits for its node.
	changesPatience = 100 * time.Millisecond

	// readerPatience is how long a reply waits until other connections have been sent their invalidations. One that takes longer is
	// not waited for during readerPenalty, so that a client that does not read cannot slow down the others.
	readerPatience = 50 * time.Millisecond
	readerPenalty  = 10 * time.Second
)

// awaitInvalidations has to follow requests that may have written, and come before their replies.
func (c *conn) awaitInvalidations(requests ...fsm.Request) {
	s := c.server
	if !s.tracking.on.Load() {
		return
	}
	keys, unknown := s.writtenKeys(requests)
	if len(keys) == 0 && !unknown {
		return
	}
	upstream, found := s.tracking.findCopy(keys, unknown)
	if x := c.subs.tracker; x != nil && x.claims {
		defer x.own.reset() // a write that is applied later, after UNCERTAIN, may follow any read
		if x.noLoop {
			upstream, found = x.upstream, true
		}
	}
	if found {
		if err := s.role.awaitChanges(c.ctx, upstream); err != nil {
			s.tracking.invalidateAll()
		}
	}
	deadline := time.Now().Add(readerPatience)
	for _, sub := range s.tracking.unsent(c.subs.sub) {
		sub.awaitWritten(deadline)
	}
}

// writtenKeys returns the keys that requests name for writing. unknown means that they may change others too.
func (s *Server) writtenKeys(requests []fsm.Request) (keys []string, unknown bool) {
	for _, request := range requests {
		unknown = unknown || request.Stage.Number != 0 // its commands came with earlier requests
		for _, call := range request.Calls {
			r, err := s.table.lookup(call.Args)
			if request.Read || err != nil || !r.Writes(call.Args) {
				continue
			}
			named := len(keys)
			r.KeysIn(call.Args, func(key []byte, _ fsm.KeyRange) { keys = append(keys, string(key)) })
			unknown = unknown || len(keys) == named || r.hasOtherKeys()
		}
	}
	return keys, unknown
}

// hasOtherKeys reports whether a command may use keys that it does not name: a script, or SORT with BY or GET.
func (r *row) hasOtherKeys() bool { return r.isScripting() || r.Keys.Derived }

// findCopy reports whether a client may have a copy of one of the keys, or with anyKey of any. At an agent, upstream is where that
// client's changes come from.
func (t *tracking) findCopy(keys []string, anyKey bool) (upstream Upstream, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		for x := range t.byKey[key] {
			return x.upstream, true
		}
	}
	for x := range t.clients {
		if anyKey && (x.bcast || len(x.keys) > 0) || x.bcast && slices.ContainsFunc(keys, x.hasPrefixOf) {
			return x.upstream, true
		}
	}
	return nil, false
}

func (x *tracker) hasPrefixOf(key string) bool {
	return slices.ContainsFunc(x.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// unsent returns the queues, other than one, in which invalidations may still wait to be written.
func (t *tracking) unsent(except *subscriber) (queues []*subscriber) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for sub := range t.told {
		if sub.isIdle() {
			delete(t.told, sub)
		} else if sub != except {
			queues = append(queues, sub)
		}
	}
	return queues
}
