package resp

import (
	"iter"
	"maps"
	"math"
	"slices"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Changed notifies the server of the keys that the log entry at index has changed. If the last parameter is true, every
// key counts as changed. The server passes the keys on to its agents, to a migration back to Redis, to clients that are
// blocked in XREAD, and to clients that track keys.
func (s *Server) Changed(index uint64, keys []string, all bool) { s.ChangedBy(index, keys, nil, all) }

// ChangedBy is Changed with the id of the request that changed each key, which CLIENT TRACKING NOLOOP needs.
func (s *Server) ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool) {
	s.hub.notifyAgents(index, keys, authors, all)
	s.changedKeys.add(keys, all)
	if tracks := s.notifyClients(index, keys, authors, all); !tracks {
		s.stopChanges()
	}
}

// notifyClients passes changed keys to the clients that track keys or are blocked in XREAD, at a node or an agent. It
// reports whether any client tracks keys.
func (s *Server) notifyClients(index uint64, keys []string, authors fsm.Authors, all bool) (tracks bool) {
	tracks = s.tracking.on.Load()
	switch {
	case tracks && all:
		s.tracking.invalidateAll()
	case tracks:
		s.tracking.changed(index, keys, authors)
	}
	// Wake XREAD clients after notifying CLIENT TRACKING, so that this change does not invalidate what those clients
	// then read.
	s.streamWaiters.changed(keys, all)
	return tracks
}

// stopChanges tells the node to stop collecting the names of changed keys if nobody needs them any more. It cannot miss
// a new consumer, such as a tracking client, because each one registers first and calls TrackChanges(true) afterwards.
func (s *Server) stopChanges() {
	s.tracking.mu.Lock() // lock order: tracking.mu before hub.mu, as in tracker.send
	defer s.tracking.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	s.streamWaiters.mu.Lock()
	defer s.streamWaiters.mu.Unlock()
	s.changedKeys.mu.Lock()
	defer s.changedKeys.mu.Unlock()
	if len(s.hub.changes) == 0 && !s.tracking.on.Load() && len(s.streamWaiters.byKey) == 0 && s.changedKeys.reader == nil {
		s.role.TrackChanges(false)
	}
}

// notifyAgents sends changed keys to this node's agents. An agent that has subscribed to all changes gets the keys that
// pass its filter: see changeFilters. An agent also gets each changed key that it has subscribed to individually, for a
// client that is blocked in XREAD.
func (h *hub) notifyAgents(index uint64, keys []string, authors fsm.Authors, all bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.changes) == 0 {
		return
	}
	if all {
		for name, agents := range h.changes {
			pushChanges(agents, name, agentproto.KeyChanges{All: true})
		}
		return
	}
	pushVisible(maps.Keys(h.filters.unfiltered), agentproto.KeyChanges{Keys: keys, Authors: authors})
	for agent, passed := range h.filters.changed(index, keys, authors, h.changes[""]) {
		pushVisible(slices.Values([]*subscriber{agent}), passed.KeyChanges)
	}
	for i, key := range keys {
		if key != "" {
			pushChanges(h.changes[key], key, agentproto.KeyChanges{Keys: keys[i : i+1]})
		}
	}
}

// everyKey is an agent's subscription for CLIENT TRACKING.
var everyKey = subscription{kind: toChanges}

// pushVisible queues for the subscription everyKey at each of the agents those changes that its user may hear of. It
// filters and encodes them once for each user, since thousands of agents may share one.
func pushVisible(agents iter.Seq[*subscriber], changes agentproto.KeyChanges) {
	events := map[*fsm.User]agentproto.Event{}
	for agent := range agents {
		user := agent.confinedUser()
		event, known := events[user]
		if !known {
			if visible := visibleChanges(user, changes); len(visible.Keys) > 0 {
				event = changesEvent(visible)
			}
			events[user] = event
		}
		if len(event.Payload) > 0 {
			agent.pushToAgent(everyKey, event)
		}
	}
}

// pushChanges queues changes for the subscription of that name at each of the agents.
func pushChanges(agents map[*subscriber]int, name string, changes agentproto.KeyChanges) {
	if len(agents) == 0 {
		return
	}
	event := changesEvent(changes)
	for agent := range agents {
		agent.pushToAgent(subscription{toChanges, name}, event)
	}
}

func changesEvent(changes agentproto.KeyChanges) (event agentproto.Event) {
	event.Payload, event.Authors = changes.Encode()
	return event
}

// changedUpstream handles, at an agent, a message that its node has sent with notifyAgents. An empty message means that
// any key may have changed, because the agent may have missed changes, as when it switches to another node. For the
// format, see agentproto.KeyChanges.
func (s *Server) changedUpstream(message []byte) {
	changes := agentproto.DecodeKeyChanges(message)
	s.notifyClients(math.MaxUint64, changes.Keys, changes.Authors, changes.All)
}
