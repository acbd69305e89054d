// Package offer lets a follower commit an entry before the leader does, which saves its clients a round trip.
//
// A commit offer is an empty AppendEntries behind entry i, with i as both its previous entry and its commit index. Raft accepts it
// only if the follower has stored i and knows no later term. The leader has stored i too, so if the two are a majority, i is
// committed by Raft's own rule. See docs/internals/replication.md#commit-offers.
package offer

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/standing"
	"holdfast/fsm"
)

// Ledger decides which commits the leader offers, and remembers them for its reads.
type Ledger struct {
	Deps

	configuration atomic.Uint64 // the index of the last one that this process has appended; raft does not tell

	mu   sync.Mutex             // serializes changes of made
	made atomic.Pointer[Offers] // those of the latest term; never nil
}

// Deps is what a Ledger is given.
type Deps struct {
	*base.Env
	Peers    *bus.Peers
	Group    *consensus.Group
	Distance *route.Distance
	Replica  *replica.Replica
	Machine  *fsm.Machine

	WaitDurable func(index uint64) error // returns nil when this node's disk has an entry
}

// New returns a Ledger.
func New(deps Deps) *Ledger {
	l := &Ledger{Deps: deps}
	l.made.Store(&Offers{})
	return l
}

// NoteAppending has to be called before entries are appended to the log.
func (l *Ledger) NoteAppending(entries []*raft.Log) {
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			l.configuration.Store(entry.Index)
		}
	}
}

// Behind returns the offer that may follow a request to a member, or nil. It waits for this node's fsync.
func (l *Ledger) Behind(sent *raft.AppendEntriesRequest, to *bus.Hello) *raft.AppendEntriesRequest {
	if len(sent.Entries) == 0 || !l.pays() {
		return nil
	}
	last := sent.Entries[len(sent.Entries)-1]
	if last.Type != raft.LogCommand { // a read would wait for an entry that never reaches the machine
		return nil
	}
	if last.Term != sent.Term { // a majority does not commit an entry of an earlier term (Raft, figure 8)
		return nil
	}
	if !l.commitsWith(to.NodeID, sent.Term) {
		return nil
	}
	if err := l.WaitDurable(last.Index); err != nil {
		return nil
	}
	l.record(sent.Term, recipient{to.NodeID, to.Directory, last.Index})
	return &raft.AppendEntriesRequest{
		RPCHeader: sent.RPCHeader, Term: sent.Term, PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index,
	}
}

// pays reports whether followers know offers, and are so far away that the round trip costs more than the message.
func (l *Ledger) pays() bool {
	return l.Distance.Plan().Distant && l.Machine.Version() >= fsm.VersionCommitOffers
}

// commitsWith reports whether an entry of a term is committed once this node and one other have stored it.
func (l *Ledger) commitsWith(id string, term uint64) bool {
	if l.Replica.AppliedTerm() != term { // an earlier leader's change of the voters may still prevail
		return false
	}
	others, need := l.Group.OtherVoters()
	areVoters := l.Group.IsVoter() && slices.Contains(others, id)
	areMajority := areVoters && need == 1
	votersAreCommitted := l.configuration.Load() <= l.Group.CommitIndex()
	return areMajority && votersAreCommitted && !l.anyImpaired(others)
}

// anyImpaired reports whether a voter may be unable to store the next entry. If the other one died with an offer, reads would then stop:
// nobody could tell whether it has answered that entry, and nobody could commit it.
func (l *Ledger) anyImpaired(voters []string) bool {
	return slices.ContainsFunc(l.Peers.Links(voters), func(link *bus.Link) bool { return standing.Of(link).Impaired() })
}

// record notes an offer before it is sent. One of a past term needs no note, because a later leader has every committed entry.
func (l *Ledger) record(term uint64, to recipient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was := l.made.Load()
	if term < was.term {
		return
	}
	var kept []recipient
	if term == was.term {
		kept = was.above(l.Group.CommitIndex())
	}
	if i := slices.IndexFunc(kept, to.isSame); i >= 0 {
		kept[i].index = max(kept[i].index, to.index)
	} else {
		kept = append(kept, to)
	}
	l.made.Store(&Offers{term, kept})
}
