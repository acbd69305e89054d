package resp

import (
	"time"

	"holdfast/cluster/status"
)

// A subscriber takes silence to mean that nothing has happened. Whenever a node cannot give it a message, the node therefore
// closes its connection before any later message, as Redis does at the output buffer limit. An agent first asks another node
// to replay the message: see the type listener in cluster/agent.

// Missed records that this node will never get the outstanding messages that a node has published up to a position, which
// is zero if that node is not known. It disconnects the subscribers, unless this server is younger than those messages.
func (s *Server) Missed(upTo status.Position, published time.Time) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if upTo.Source == "" {
		h.recent.unsure = time.Now()
	} else {
		h.recent.nodes.skip(upTo, published)
		h.recent.broadcasts.advance(upTo, time.Now())
	}
	if published.After(h.recent.started) {
		h.recent.lost = time.Now()
		if h.disconnectAllLocked() > 0 {
			s.limitedLog.Warn("disconnecting subscribers: this node may have missed pub/sub messages that no other node retains")
		}
	}
}

// Skipped records that this node has missed the messages of the log entries up to index, and disconnects its subscribers.
func (s *Server) Skipped(index uint64) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent.sources.skip(endOfEntry(index), time.Now())
	h.recent.nodes.skip(endOfEntry(index), time.Now())
	h.disconnectAllLocked()
}

// noteBroadcast records the number of a broadcast before it is handled, and calls Missed if numbers have been left out.
// That happens only to the broadcasts of a node of release 0.6.0 or earlier, which nobody fetches.
func (s *Server) noteBroadcast(via status.Position) {
	if via.Source == "" {
		return
	}
	now, table := time.Now(), &s.hub.recent.broadcasts
	s.hub.mu.Lock()
	table.expire(now)
	known := table.byName[via.Source]
	jumps := known != nil && via.Number > known.last+1
	table.advance(via, now)
	s.hub.mu.Unlock()
	if jumps {
		s.Missed(status.Position{Source: via.Source, Number: via.Number - 1}, now)
	}
}

// disconnectAllLocked disconnects all that wait for messages, and returns their number. The caller holds h.mu.
func (h *hub) disconnectAllLocked() (count int) {
	for _, s := range h.byConn {
		if s.awaitsMessages() && !s.isClosed() {
			s.disconnect()
			count++
		}
	}
	return count
}

// disconnect closes a subscriber's connection. It closes the queue at once, so that no later message follows a lost one.
func (s *subscriber) disconnect() {
	s.close()
	go s.sock.kill()
}

// loseFor disconnects the clients that have a pattern, because it would take too long to find out whether the message is
// for them.
func (m *recentMessage) loseFor(members map[*subscriber]int, pattern string) {
	for s := range members {
		switch {
		case m.repeated || s.hidesEvent(m) || s.isClosed():
		case s.shared != nil:
			s.pushToAgent(subscription{toPattern, pattern}, m.eventFor(s, nil))
		default:
			s.env.limitedLog.Warn("disconnecting a subscriber whose pattern takes too long to match", "client", s.sock.nc.RemoteAddr().String())
			s.disconnect()
		}
	}
}
