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

// Offers is a snapshot of the latest commit offer to each recipient in one term. A published value is immutable, so its
// term and its indexes are consistent.
type Offers struct {
	term uint64
	to   []recipient
}

type recipient struct {
	id, directory string
	index         uint64 // highest index offered; the recipient may have answered clients from entries up to it
}

func (r recipient) isSame(other recipient) bool {
	return r.id == other.id && r.directory == other.directory
}

// above returns a copy of the recipients that were offered an entry after index.
func (o Offers) above(index uint64) []recipient {
	return slices.DeleteFunc(slices.Clone(o.to), func(r recipient) bool { return r.index <= index })
}

// Last returns the highest log index that was offered to any recipient, or 0 if there are no offers.
func (o Offers) Last() (index uint64) {
	for _, r := range o.to {
		index = max(index, r.index)
	}
	return index
}

// Covers reports whether the node id was offered the entry at index or a later one.
func (o Offers) Covers(id string, index uint64) bool {
	return slices.ContainsFunc(o.to, func(r recipient) bool { return r.id == id && r.index >= index })
}

// Made returns the current term's commit offers, which a read index must include. It omits the offers of past terms,
// and must therefore be called before leadership is confirmed for the read: only then does the commit index of the
// confirmed term cover the omitted offers.
func (l *Ledger) Made() Offers {
	made := *l.made.Load()
	if r := l.Group.Raft(); r == nil || r.CurrentTerm() != made.term {
		return Offers{}
	}
	return made
}

// commitGrace is how much longer than a round trip an offered entry may take to commit, before Resolve asks its
// recipients whether they have stored it.
const commitGrace = 5 * time.Millisecond

// Resolve waits until raft's commit index covers every entry from which a recipient of the given commit offers may have
// answered clients before the call. Usually the offered entries commit within a moment. If they do not, as with full or
// stalled disks, it asks the recipients where their logs end, and ignores what they have not stored. It returns an
// error if this node's leadership in the offers' term ends, or ctx does.
func (l *Ledger) Resolve(ctx context.Context, open Offers) error {
	r := l.Group.Raft()
	for open.Last() > r.CommitIndex() {
		if r.State() != raft.Leader || r.CurrentTerm() != open.term {
			return base.ErrNotLeader
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		soon, cancel := context.WithTimeout(ctx, l.Distance.RoundTrip()+commitGrace)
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

// lowerToStored asks the recipients for their last log index, and lowers each offered index, in place, to the index
// that its recipient reports. A recipient's commit index would not do, because a restart forgets that. An answer counts
// only if it comes from the data directory that received the offer.
func (l *Ledger) lowerToStored(ctx context.Context, recipients []recipient) {
	ctx, cancel := context.WithTimeout(ctx, l.Scaled(bus.QueryTimeout))
	defer cancel()
	go func(last uint64) { // stop asking once the entry is applied, so that a dead recipient does not hold up the read
		l.Replica.Wait(ctx, last, 0)
		cancel()
	}(Offers{to: recipients}.Last())
	var ids []string
	for _, r := range recipients {
		ids = append(ids, r.id)
	}
	for link, answer := range bus.CallAll(ctx, l.Peers.Links(ids), rpc.Term, nil) {
		d := wire.Decoder{Buf: answer}
		d.Uint() // skip the response's term
		stored := recipient{link.Peer.NodeID, link.Peer.Directory, d.Uint()}
		if i := slices.IndexFunc(recipients, stored.isSame); i >= 0 && d.Err == nil {
			recipients[i].index = min(recipients[i].index, stored.index)
		}
	}
}
