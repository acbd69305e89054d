package agent

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

const (
	// positionTime is how long a listener remembers a silent source. It far exceeds the time for which a node replays
	// the source's messages, or the source resends them.
	positionTime = time.Minute

	// keptPositions is how many sources a listener remembers regardless of positionTime, because a node that was frozen
	// may deliver much older messages.
	keptPositions = 128
)

// positions records, for each source of pub/sub messages, how far a listener has received its numbered messages.
type positions map[string]*position

type position struct {
	last  uint64    // number of the source's latest message that has arrived
	heard time.Time // when last was set
	// partly holds the subscriptions for which the latest message has arrived, since a node sends one copy for each
	// that matches. It is nil once all copies are known to have arrived.
	partly map[Subscription]struct{}
}

// expire forgets the sources that were last heard more than positionTime before now, oldest first, until keptPositions
// are left. It keeps the log, whose last events a node reports again when it restarts.
func (all positions) expire(now time.Time) {
	if len(all) <= keptPositions {
		return
	}
	oldestFirst := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[a].heard.Compare(all[b].heard) })
	for _, source := range oldestFirst[:len(all)-keptPositions] {
		if now.Sub(all[source].heard) > positionTime && source != agentproto.LogSource {
			delete(all, source)
		}
	}
}

// lastHeard returns when a position last advanced.
func (all positions) lastHeard() (last time.Time) {
	for _, p := range all {
		if p.heard.After(last) {
			last = p.heard
		}
	}
	return last
}

// complete returns, for each source, the last message that is known to have arrived for all subscriptions. A node
// replays the later ones.
func (all positions) complete() (list []status.Position) {
	for source, p := range all {
		at := status.Position{Source: source, Number: p.last}
		if p.partly != nil {
			at.Number--
		}
		list = append(list, at)
	}
	return list
}

// merge advances the position of each source to the given one, up to which a node has confirmed that it has
// sent every pub/sub message.
func (all positions) merge(sent []status.Position, now time.Time) {
	for _, at := range sent {
		if p := all[at.Source]; p == nil || p.last <= at.Number {
			all[at.Source] = &position{last: at.Number, heard: now}
		}
	}
}

// note records a message for one subscription, and reports whether it is new. Every message is new until a node has
// sent positions, because nothing is replayed before that. A message without a source is always new: it is a change of
// keys, or comes from a node of an older release.
func (all positions) note(at status.Position, to Subscription, now time.Time) bool {
	source, number := at.Source, at.Number
	if source == "" || all == nil {
		return true
	}
	p := all[source]
	if p == nil {
		p = &position{}
		all[source] = p
	}
	switch {
	case number > p.last:
		if p.partly == nil {
			p.partly = map[Subscription]struct{}{}
		}
		clear(p.partly)
		p.last, p.heard = number, now
	case number < p.last || p.partly == nil:
		return false
	}
	if _, came := p.partly[to]; came {
		return false
	}
	p.partly[to] = struct{}{}
	return true
}

// progress is what a listener knows of the messages that it has received. Its zero value stands for a listener whose
// subscriptions no node has confirmed yet, and which therefore has nothing to resume.
type progress struct {
	// publishers recognizes duplicates. While nodes is nil, it also has the positions that nodes have confirmed, and
	// the listener resumes from it.
	publishers positions

	// nodes has the positions of the nodes that broadcast the messages, and of the log. It is nil until a node has sent
	// an EventNodePositions.
	nodes positions

	// resumedAt has the positions of nodes from which the current stream has resumed. A node that lags receives
	// earlier messages only afterwards, and they are duplicates or precede the subscription.
	resumedAt map[string]uint64

	// gaps has, for each node, the broadcasts before its position in nodes that the nodes in use have recently missed.
	// Only nodes of release 0.6.0 and earlier report gaps.
	gaps map[string]agentproto.RecentGap

	begun time.Time // when a node first confirmed the subscriptions
	swept time.Time // when silent sources were last forgotten
}

// isConfirmed reports whether a node has confirmed subscriptions, which the next stream has to resume.
func (p *progress) isConfirmed() bool { return p.publishers != nil }

// resume fills in the fields with which the first LISTEN on a new connection asks for the missed messages.
func (p *progress) resume(m *agentproto.Listen) {
	m.Resumes, m.ByNode = true, p.nodes != nil
	if !m.ByNode {
		m.Received = p.publishers.complete()
		return
	}
	m.Received = p.nodes.complete()
	m.Subscribed = time.Since(p.begun) + time.Millisecond // rounded up, because the encoding rounds down
	p.resumedAt = map[string]uint64{}
	for _, at := range m.Received {
		p.resumedAt[at.Source] = at.Number
	}
	for _, gap := range p.gaps {
		if len(m.Gaps) < agentproto.MaxGaps {
			m.Gaps = append(m.Gaps, gap.Gap)
		}
	}
}

// noteGap records the broadcasts that the node in use has missed, except those that an earlier node has covered.
func (p *progress) noteGap(gap agentproto.Gap, now time.Time) {
	if known := p.nodes[gap.Source]; known != nil {
		gap.After = max(gap.After, known.last)
	}
	if !gap.Contains(gap.After + 1) {
		return
	}
	if p.gaps == nil {
		p.gaps = map[string]agentproto.RecentGap{}
	}
	recent := p.gaps[gap.Source]
	recent.Add(gap, now, retention)
	p.gaps[gap.Source] = recent
}

// note records a message as received, and reports whether it is new and not a duplicate.
func (p *progress) note(message *agentproto.Event, now time.Time) bool {
	to, via := Subscription(message.To), cmp.Or(message.Via, message.At)
	if last, ok := p.resumedAt[via.Source]; ok && via.Number <= last && !p.gaps[via.Source].Contains(via.Number) {
		return false
	}
	p.nodes.note(via, to, now)
	return p.publishers.note(message.At, to, now)
}

// confirm records the positions in a node's confirmation, and forgets silent sources from time to time.
func (p *progress) confirm(confirmation *agentproto.Event, now time.Time) {
	if p.publishers == nil {
		p.publishers, p.begun = positions{}, now
	}
	if confirmation.Kind == agentproto.EventPositions {
		p.nodes = nil
		p.publishers.merge(confirmation.Positions, now)
	} else {
		if p.nodes == nil {
			p.nodes = positions{}
		}
		p.nodes.merge(confirmation.Positions, now)
	}
	maps.DeleteFunc(p.gaps, func(_ string, gap agentproto.RecentGap) bool { return now.After(gap.Until) })
	if now.Sub(p.swept) < retention {
		return
	}
	p.swept = now
	if p.nodes == nil {
		// A node of release 0.4.0 retains its last messages until the next one arrives, and would replay them.
		now = p.publishers.lastHeard()
	}
	p.publishers.expire(now)
	p.nodes.expire(now)
}
