package propose

import (
	"slices"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// A follower of 0.2.0 keeps the reads between its writes out of the log, and sends them beside its batch: see fsm.GroupReads.

// publishReads keeps the reads of all entries in flight for the time when these are applied.
func (p *Proposer) publishReads() {
	var all []*fsm.GroupReads
	for _, e := range p.inFlight {
		for _, b := range e.batches {
			all = append(all, b.Reads...)
		}
	}
	p.reads.Store(&all)
}

// ReadsInFlight returns the reads of other nodes that belong to the entries in flight.
func (p *Proposer) ReadsInFlight() []*fsm.GroupReads {
	if reads := p.reads.Load(); reads != nil {
		return slices.Clone(*reads) // the machine sorts them
	}
	return nil
}

// readGroupReads decodes count | { first write | reads }.
func readGroupReads(d *wire.Decoder, incarnation uint64) []*fsm.GroupReads {
	groups := make([]*fsm.GroupReads, d.Count())
	for i := range groups {
		groups[i] = &fsm.GroupReads{Incarnation: incarnation, First: d.Uint(), Encoded: d.Bytes()}
	}
	return groups
}

func repliesToReads(groups []*fsm.GroupReads) (replies [][]fsm.Reply) {
	for _, group := range groups {
		replies = append(replies, group.Replies)
	}
	return replies
}
