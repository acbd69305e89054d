package resp

import (
	"math"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Changed takes the names of the keys that the entry at an index has changed; all means every key. It passes them on to agents,
// the way back of a migration, clients that wait in XREAD, and clients that track keys.
func (s *Server) Changed(index uint64, keys []string, all bool) { s.ChangedBy(index, keys, nil, all) }

// ChangedBy is Changed with the request that has changed each key, which NOLOOP needs.
func (s *Server) ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool) {
	s.tellAgents(keys, authors, all)
	s.changedKeys.add(keys, all)
	if tracks := s.tellClients(index, keys, authors, all); !tracks {
		s.stopChanges()
	}
}

// tellClients is the part of Changed that an agent has too. It reports whether a client tracks keys.
func (s *Server) tellClients(index uint64, keys []string, authors fsm.Authors, all bool) (tracks bool) {
	tracks = s.tracking.on.Load()
	switch {
	case tracks && all:
		s.tracking.invalidateAll()
	case tracks:
		s.tracking.changed(index, keys, authors)
	}
	s.entryWaiters.changed(keys, all) // last, so that this change does not invalidate what they read
	return tracks
}

// stopChanges makes the node forget the names of changed keys if nobody wants to hear them any more. Somebody who begins to
// track keys, or to wait for entries, is noted first, and then calls TrackChanges.
func (s *Server) stopChanges() {
	s.tracking.mu.Lock() // before the hub's lock, as for tracker.send
	defer s.tracking.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	s.entryWaiters.mu.Lock()
	defer s.entryWaiters.mu.Unlock()
	s.changedKeys.mu.Lock()
	defer s.changedKeys.mu.Unlock()
	if len(s.hub.changes) == 0 && !s.tracking.on.Load() && len(s.entryWaiters.byKey) == 0 && s.changedKeys.reader == nil {
		s.role.TrackChanges(false)
	}
}

// tellAgents tells the agents at this node what has changed: all keys, or those for whose entries their clients wait.
func (s *Server) tellAgents(keys []string, authors fsm.Authors, all bool) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	tell := func(name string, authors fsm.Authors, keys ...string) {
		agents := s.hub.changes[name]
		if len(agents) == 0 {
			return
		}
		var e wire.Encoder
		e.Bool(all)
		for _, key := range keys {
			e.String(key)
		}
		by := encodeAuthors(authors)
		for agent := range agents {
			agent.pushToAgent(status.Position{}, subscription{toChanges, name}, e.Buf, by)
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

// changedUpstream takes what tellAgents has sent. Without a message, everything may have changed: the agent comes from
// another node. The authors travel in a field that agents of 0.2.0 ignore, and the agent puts them in front:
//
//	[hasAuthors u8 | count | { incarnation | seq }] | all u8 | { key }
func (s *Server) changedUpstream(message []byte) {
	d := wire.Decoder{Buf: message}
	authors := decodeAuthors(&d)
	all := len(message) == 0 || d.Bool()
	var keys []string
	for d.Left() > 0 && d.Err == nil {
		keys = append(keys, d.String())
	}
	s.tellClients(math.MaxUint64, keys, authors, all || d.Err != nil)
}

const hasAuthors = 2 // differs from both values of all

func encodeAuthors(authors fsm.Authors) []byte {
	if len(authors) == 0 {
		return nil
	}
	e := wire.Encoder{Buf: []byte{hasAuthors}}
	e.Uint(uint64(len(authors)))
	for _, id := range authors {
		e.Uint(id.Incarnation)
		e.Uint(id.Seq)
	}
	return e.Buf
}

func decodeAuthors(d *wire.Decoder) fsm.Authors {
	if d.Left() == 0 || d.Buf[d.At] != hasAuthors {
		return nil
	}
	d.Byte()
	authors := make(fsm.Authors, d.Count())
	for i := range authors {
		authors[i] = fsm.RequestID{Incarnation: d.Uint(), Seq: d.Uint()}
	}
	return authors
}
