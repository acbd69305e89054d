package agent

import "holdfast/cluster/status"

// positions says, by source, which messages have come.
type positions map[string]*position

type position struct {
	last uint64 // number of the last message
	// The last message may come once for each subscription that fits. These have come; nil means all.
	partly map[Subscription]struct{}
}

// complete returns, for each source, the last message that has arrived for all subscriptions. A node replays the later ones.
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

// merge takes the numbers up to which a node has sent everything.
func (all positions) merge(sent []status.Position) {
	for _, at := range sent {
		if p := all[at.Source]; p == nil || p.last <= at.Number {
			all[at.Source] = &position{last: at.Number}
		}
	}
}

// note reports whether a message is new. All are before a node has sent positions, because it repeats none then. Changes of keys
// have no source, nor do the messages of nodes of an older version.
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
