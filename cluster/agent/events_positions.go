package agent

import "holdfast/cluster/status"

// positions records, for each source (publisher) of pub/sub messages, how far a listener has received its numbered
// messages.
type positions map[string]*position

type position struct {
	last uint64 // number of the source's latest message that has arrived
	// partly holds the subscriptions for which the latest message has arrived, since a node sends one copy for each
	// that matches. It is nil once all copies are known to have arrived.
	partly map[Subscription]struct{}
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

// merge advances the position of each source (publisher) to the given one, up to which a node has confirmed that it has
// sent every pub/sub message.
func (all positions) merge(sent []status.Position) {
	for _, at := range sent {
		if p := all[at.Source]; p == nil || p.last <= at.Number {
			all[at.Source] = &position{last: at.Number}
		}
	}
}

// note records a message for one subscription, and reports whether it is new. Every message is new until a node has
// sent positions, because nothing is replayed before that. A message without a source is always new: it is a change of
// keys, or comes from a node of an older release.
func (all positions) note(source string, number uint64, to Subscription) bool {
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
		p.last = number
	case number < p.last || p.partly == nil:
		return false
	}
	if _, came := p.partly[to]; came {
		return false
	}
	p.partly[to] = struct{}{}
	return true
}
