package agent

import "holdfast/fsm/wire"

// positions says, by source, which messages have come.
type positions map[string]*position

type position struct {
	last uint64 // number of the last message
	// The last message may come once for each subscription that fits. These have come; nil means all.
	partly map[Subscription]struct{}
}

// encode writes the numbers after which a node has to repeat: count | { source | number }.
func (all positions) encode(e *wire.Encoder) {
	e.Uint(uint64(len(all)))
	for source, p := range all {
		e.String(source)
		if p.partly != nil {
			e.Uint(p.last - 1)
		} else {
			e.Uint(p.last)
		}
	}
}

// merge takes the numbers up to which a node has sent everything.
func (all positions) merge(d *wire.Decoder) {
	for range d.Count() {
		source, last := d.String(), d.Uint()
		if p := all[source]; p == nil || p.last <= last {
			all[source] = &position{last: last}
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
