package propose

import (
	"slices"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// This file serves followers of release 0.2.0, which keep the reads between their writes out of the log and send them
// beside the batch: see fsm.GroupReads.

// publishReads makes the out-of-log reads of all in-flight entries available to ReadsInFlight, so that they run when
// their entry is applied.
func (p *Proposer) publishReads() {
	var all []*fsm.GroupReads
	for _, e := range p.inFlight {
		for _, b := range e.batches {
			all = append(all, b.Reads...)
		}
	}
	p.reads.Store(&all)
}

// ReadsInFlight returns the reads that followers of release 0.2.0 have sent beside the batches of the in-flight
// entries.
func (p *Proposer) ReadsInFlight() []*fsm.GroupReads {
	if reads := p.reads.Load(); reads != nil {
		return slices.Clone(*reads) // a copy, because the state machine sorts the slice
	}
	return nil
}

// readGroupReads decodes the reads that accompany a batch from release 0.2.0: count | { sequence number of the group's
// first write | encoded reads }.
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
