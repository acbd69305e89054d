package resp

import (
	"math"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Changed notifies the server of the keys that the log entry at index has changed. If the last parameter is true, every
// key counts as changed. The server passes the keys on to its agents, to a migration back to Redis, to clients that are
// blocked in XREAD, and to clients that track keys.
func (s *Server) Changed(index uint64, keys []string, all bool) { s.ChangedBy(index, keys, nil, all) }

// ChangedBy is Changed with the id of the request that changed each key, which CLIENT TRACKING NOLOOP needs.
func (s *Server) ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool) {
	s.notifyAgents(keys, authors, all)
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

// notifyAgents sends changed keys to this node's agents. An agent that has subscribed to all changes gets every changed
// key. An agent also gets each changed key that it has subscribed to individually, for a client that is blocked in
// XREAD.
func (s *Server) notifyAgents(keys []string, authors fsm.Authors, all bool) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	tell := func(name string, authors fsm.Authors, keys ...string) {
		agents := s.hub.changes[name]
		if len(agents) == 0 {
			return
		}
		payload, by := agentproto.KeyChanges{All: all, Keys: keys, Authors: authors}.Encode()
		for agent := range agents {
			agent.pushToAgent(status.Position{}, subscription{toChanges, name}, payload, by)
		}
	}
	tell("", authors, keys...)
	if len(s.hub.changes) == 0 {
		return
	}
	if all {
		for name := range s.hub.changes {
			keys = append(keys, name)
		}
	}
	for _, key := range keys {
		if key != "" {
			tell(key, nil, key)
		}
	}
}

// changedUpstream handles, at an agent, a message that its node has sent with notifyAgents. An empty message means that
// any key may have changed, because the agent may have missed changes, as when it switches to another node. For the
// format, see agentproto.KeyChanges.
func (s *Server) changedUpstream(message []byte) {
	changes := agentproto.DecodeKeyChanges(message)
	s.notifyClients(math.MaxUint64, changes.Keys, changes.Authors, changes.All)
}
