package offer

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// Offers are the latest ones of a term to each recipient. A value never changes, so its term and its indexes belong together.
type Offers struct {
	term uint64
	to   []recipient
}

type recipient struct {
	id, directory string
	index         uint64 // it may have answered entries up to this one
}

func (r recipient) isSame(other recipient) bool {
	return r.id == other.id && r.directory == other.directory
}

// above returns a copy of the recipients that may have answered entries behind an index.
func (o Offers) above(index uint64) []recipient {
	return slices.DeleteFunc(slices.Clone(o.to), func(r recipient) bool { return r.index <= index })
}

// Last returns the highest offered index, or 0.
func (o Offers) Last() (index uint64) {
	for _, r := range o.to {
		index = max(index, r.index)
	}
	return index
}

// Reach reports whether a node was offered an index, or a later one.
func (o Offers) Reach(id string, index uint64) bool {
	return slices.ContainsFunc(o.to, func(r recipient) bool { return r.id == id && r.index >= index })
}

// Made returns the offers that a read has to include. It must be called before leadership is confirmed for that read: then
// the offers of a past term are covered by the confirmed one.
func (l *Ledger) Made() Offers {
	made := *l.made.Load()
	if r := l.Group.Raft(); r == nil || r.CurrentTerm() != made.term {
		return Offers{}
	}
	return made
}

// lateBy is how much longer than a round trip an offered entry may take before its recipients are asked about it.
const lateBy = 5 * time.Millisecond

// Settle returns nil when raft's commit index covers all that the recipients of offers had answered before the call. Usually the
// entries commit within a moment. With full or stalled disks they do not, and then the recipients say that they lack them.
func (l *Ledger) Settle(ctx context.Context, open Offers) error {
	r := l.Group.Raft()
	for open.Last() > r.CommitIndex() {
		if r.State() != raft.Leader || r.CurrentTerm() != open.term {
			return base.ErrNotLeader
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		soon, cancel := context.WithTimeout(ctx, l.Distance.RoundTrip()+lateBy)
		err := l.Replica.Wait(soon, open.Last(), 0)
		cancel()
		if err == nil {
			return nil
		}
		open.to = open.above(r.CommitIndex())
		l.lowerToStored(ctx, open.to)
	}
	return nil
}

// lowerToStored lowers the index of each recipient that answers to the end of its log. Its commit index would not do, because a
// restart forgets that, and another directory cannot speak for the one that got the offer.
func (l *Ledger) lowerToStored(ctx context.Context, recipients []recipient) {
	ctx, cancel := context.WithTimeout(ctx, l.Scaled(bus.ProbeTimeout))
	defer cancel()
	go func(last uint64) { // a dead recipient must not hold up a read whose entry commits meanwhile
		l.Replica.Wait(ctx, last, 0)
		cancel()
	}(Offers{to: recipients}.Last())
	var ids []string
	for _, r := range recipients {
		ids = append(ids, r.id)
	}
	for link, answer := range bus.CallAll(ctx, l.Peers.Links(ids), rpc.Term, nil) {
		d := wire.Decoder{Buf: answer}
		d.Uint() // the term
		stored := recipient{link.Peer.NodeID, link.Peer.Directory, d.Uint()}
		if i := slices.IndexFunc(recipients, stored.isSame); i >= 0 && d.Err == nil {
			recipients[i].index = min(recipients[i].index, stored.index)
		}
	}
}
