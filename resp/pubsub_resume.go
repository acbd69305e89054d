package resp

import (
	"slices"
	"sort"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// An agent fails over after errMissed, because another node may have the messages. All nodes retain the same messages
// and have the same limits, so the agent does not fail over after errMissedEverywhere.
var (
	errMissed           = fsm.NewError("MISSED", "this node has not retained all messages since that position")
	errMissedEverywhere = fsm.NewError("MISSED", agentproto.MissedEverywhere)
)

// maxReplay limits the product of the number of missed messages and the number of patterns when an agent resumes its
// subscriptions, because all publishing waits during a replay.
const maxReplay = 5_000_000

// resumption says which messages an agent had received when its previous stream ended.
type resumption struct {
	since  time.Time         // when the agent last knew that it had missed no message
	byNode bool              // known has the positions of nodes, and not of publishers: see replayBuffer
	known  map[string]uint64 // for each source, the number of the last message that the agent has received

	gaps map[string]agentproto.Gap // for each node, earlier broadcasts that a node of release 0.6.0 has reported as missed

	subscribed time.Time // when the subscriptions began; zero if the agent does not tell
	lacksPast  bool      // this node may not know of all messages from before its start
}

// resumptionOf returns the positions from which a LISTEN resumes, or nil if it does not resume.
func resumptionOf(m agentproto.Listen) *resumption {
	if !m.Resumes {
		return nil
	}
	from := &resumption{since: time.Now().Add(-m.Away), byNode: m.ByNode, known: map[string]uint64{}}
	if m.Subscribed > 0 {
		from.subscribed = time.Now().Add(-m.Subscribed)
	}
	for _, at := range m.Received {
		from.known[at.Source] = at.Number
	}
	from.gaps = map[string]agentproto.Gap{}
	for _, gap := range m.Gaps {
		from.gaps[gap.Source] = gap
	}
	return from
}

// isBefore reports whether the agent's position precedes a message, in the order of the broadcast that has first brought
// the message to this node. If the agent does not know the source, its previous node had never heard of it, and only a
// recent message counts.
func (from *resumption) isBefore(m *recentMessage) bool {
	at := m.at
	if from.byNode {
		at = m.via
	}
	if last, ok := from.known[at.Source]; ok {
		return last < at.Number
	}
	return from.isRecent(m.heard)
}

// isRecent reports whether a message that this node has heard at a time may not have reached the agent's previous node yet.
func (from *resumption) isRecent(heard time.Time) bool { return from.since.Sub(heard) < recentTime }

// lacks reports whether the agent has missed a message.
func (from *resumption) lacks(m *recentMessage) bool {
	hasResent := from.byNode && m.resent != status.Position{} && from.known[m.resent.Source] >= m.resent.Number
	if hasResent && !from.isInGap(m.resent) {
		return false
	}
	return from.isBefore(m) || from.isInGap(m.via)
}

func (from *resumption) isInGap(via status.Position) bool {
	return from.gaps[via.Source].Contains(via.Number)
}

func (r *replayBuffer) table(byNode bool) *sourceTable {
	if byNode {
		return &r.nodes
	}
	return &r.sources
}

// firstMissed returns a serial number before which an agent has missed no message. It fails with MISSED if this node may
// not have all messages that the agent has missed.
func (r *replayBuffer) firstMissed(from *resumption) (first uint64, err error) {
	switch {
	case time.Since(from.since) >= recentTime, from.since.Sub(r.unsure) < time.Second:
		return 0, errMissedEverywhere
	case from.since.Sub(r.started) < time.Second:
		// This node may have started after a message that the agent has missed was sent, and then never saw that
		// message.
		return 0, errMissed
	case from.lacksPast && from.subscribed.Before(r.started) && from.since.Sub(r.started) < recentTime:
		// The agent's previous node may not have noticed yet that it lacks a message which the others have forgotten.
		return 0, errMissed
	case from.since.Sub(r.lost) < time.Second: // the agent's positions do not always show which messages this node lacks
		return 0, errMissed
	}
	first = r.end()
	for name, s := range r.table(from.byNode).byName {
		last, ok := from.known[name]
		switch {
		case (!ok || last < s.dropped) && s.droppedHeard.After(from.since):
			return 0, errMissedEverywhere
		case ok && last < max(s.dropped, s.skipped), !ok && (from.isRecent(s.droppedHeard) || from.isRecent(s.skippedHeard)):
			// This node has skipped the message, or it is an old one that had not reached the agent's previous node.
			err = errMissed
		}
		gap, hasGap := from.gaps[name]
		i := sort.Search(len(s.retained), func(i int) bool {
			m := r.message(s.retained[i])
			return from.isBefore(m) || hasGap && gap.After < m.via.Number
		})
		if i < len(s.retained) {
			first = min(first, s.retained[i])
		}
	}
	return first, err
}

// candidates returns, in order, the serial numbers from first on of the messages that may match an agent's
// subscriptions.
func (r *replayBuffer) candidates(s *subscriber, first uint64) (serials []uint64) {
	if len(s.names[toPattern]) > 0 {
		for serial := first; serial < r.end(); serial++ {
			serials = append(serials, serial)
		}
		return serials
	}
	for _, kind := range []subscriptionKind{toChannel, toShard} {
		for name := range s.names[kind] {
			for serial := r.newest[name]; serial >= first; serial = r.message(serial).previous {
				serials = append(serials, serial)
			}
		}
	}
	slices.Sort(serials)
	return slices.Compact(serials) // a channel and a shard channel may have the same name
}

// replayMissed sends an agent the messages that it has missed, from the serial number first on. It fails with MISSED if
// that would take too long. The caller must hold h.mu.
func (h *hub) replayMissed(s *subscriber, from *resumption, first uint64) error {
	r := &h.recent
	missed := slices.DeleteFunc(r.candidates(s, first), func(serial uint64) bool { return !from.lacks(r.message(serial)) })
	if len(missed)*len(s.names[toPattern]) > maxReplay {
		return errMissedEverywhere
	}
	steps := 4 * maxMatching
	for _, serial := range missed {
		m := r.message(serial)
		if m.shed && s.shared == nil {
			return errMissedEverywhere
		}
		h.replay(s, m, &steps)
		if steps <= 0 {
			return errMissedEverywhere
		}
	}
	return nil
}

// replay sends a retained message to one agent, once for each matching subscription. Pattern matching deducts its work
// from *steps: see maxMatching.
func (h *hub) replay(s *subscriber, m *recentMessage, steps *int) {
	send := func(kind subscriptionKind, name string) {
		// Look the subscription up in the hub, because the subscriber's own list (s.names) still has those that
		// refuseLocked has stopped.
		if h.byName(kind)[name][s] > 0 {
			m.sendTo(map[*subscriber]int{s: 1}, kind, name)
		}
	}
	if m.shard {
		send(toShard, m.channel)
		return
	}
	send(toChannel, m.channel)
	channel := []byte(m.channel)
	for pattern := range s.names[toPattern] {
		if fsm.MatchWithin([]byte(pattern), channel, steps) {
			send(toPattern, pattern)
		}
	}
}
