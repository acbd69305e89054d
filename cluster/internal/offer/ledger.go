// Package offer lets a follower commit an entry before the leader does, which saves the follower's clients a round
// trip.
//
// With at most three voters, an entry is committed once the leader and one follower have stored it. In plain Raft the
// follower learns that only after its acknowledgement has reached the leader and the new commit index has come back.
// When the nodes are far apart, the leader therefore follows entry i with a commit offer: an empty AppendEntries with i
// as both its previous entry and its commit index. Unmodified Raft accepts that only if the follower has stored i and
// knows no later term. The follower then applies i, and answers its clients from its own results. The leader makes an
// offer only under these conditions:
//
//  1. Entry i is on the leader's own disk. Otherwise only one disk would have an acknowledged write.
//  2. Entry i is of the leader's term, and a command or barrier of that term has been applied; the term's no-op does
//     not count. A majority does not commit an entry of an earlier term (Raft paper, figure 8).
//  3. Leader and recipient are both voters and together a majority, and the latest configuration is committed.
//     Otherwise a leader could be elected without either of them, and overwrite i.
//  4. The recipient is the member's verified process, and has accepted this term's log history; package transport
//     checks this. Otherwise a process that runs on a copy of the member's directory could answer clients.
//  5. Entry i is a command. Otherwise reads would wait for an index that never reaches the state machine.
//  6. No other voter is known to be unfit or far behind. Otherwise reads would stop if the recipient died: see
//     anyImpaired.
//
// A write can thus be acknowledged while the leader's commit index is still below it. The leader therefore records
// every offer before sending it, and each read index includes the offers made so far (Ledger.Made); without that, reads
// would be stale. An offered entry may also never commit, and Ledger.Resolve finds out when a read may ignore it.
//
// TestConditions removes each of the Ledger's conditions in turn. TestModel checks the protocol in every state of a
// small cluster, and TestModelWithoutRules shows which conditions are essential and which are merely conservative. See
// docs/internals/replication.md#commit-offers.
package offer

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/fsm"
)

// Ledger decides at the leader which entries get a commit offer, and records the offers so that read indexes can
// include them.
type Ledger struct {
	Deps

	configuration atomic.Uint64 // log index of the last configuration entry that this process appended; raft does not expose it

	mu   sync.Mutex             // serializes updates of made; readers need no lock
	made atomic.Pointer[Offers] // the offers of the latest term in which any were made; never nil
}

// Deps holds the dependencies of a Ledger.
type Deps struct {
	*base.Env
	Peers    *bus.Peers
	Group    *consensus.Group
	Distance *route.Distance
	Replica  *replica.Replica
	Machine  *fsm.Machine

	WaitDurable func(index uint64) error // blocks until the entry at index is on this node's disk
}

// New returns a Ledger that has made no offers yet.
func New(deps Deps) *Ledger {
	l := &Ledger{Deps: deps}
	l.made.Store(&Offers{})
	return l
}

// NoteAppending must be called before entries are appended to the log, so that no offer is made while a configuration
// change is uncommitted.
func (l *Ledger) NoteAppending(entries []*raft.Log) {
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			l.configuration.Store(entry.Index)
		}
	}
}

// OfferAfter returns the commit offer that should directly follow the AppendEntries request (sent) to a member (to), or
// nil if no offer may be made. It waits until the request's last entry is on this node's disk, and records the offer
// before returning it.
func (l *Ledger) OfferAfter(sent *raft.AppendEntriesRequest, to *bus.Hello) *raft.AppendEntriesRequest {
	if len(sent.Entries) == 0 || !l.worthwhile() {
		return nil
	}
	last := sent.Entries[len(sent.Entries)-1]
	if last.Type != raft.LogCommand {
		// Offer only commands. Other entries never reach the state machine, so reads would wait for them in vain.
		return nil
	}
	if last.Term != sent.Term { // a majority does not commit an entry of an earlier term (Raft paper, figure 8)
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

// worthwhile reports whether the cluster version supports commit offers, and the followers are so far away that the
// saved round trip outweighs the extra message.
func (l *Ledger) worthwhile() bool {
	return l.Distance.Plan().Distant && l.Machine.Version() >= fsm.VersionCommitOffers
}

// commitsWith reports whether an entry of the given term is committed as soon as this node and the node with the given
// id have stored it. It also returns false while a voter may be unable to store entries: see anyImpaired.
func (l *Ledger) commitsWith(id string, term uint64) bool {
	if l.Replica.AppliedTerm() != term { // until this term has a commit, an earlier leader's change of voters may still prevail
		return false
	}
	others, need := l.Group.OtherVoters()
	areVoters := l.Group.IsVoter() && slices.Contains(others, id)
	areMajority := areVoters && need == 1
	votersAreCommitted := l.configuration.Load() <= l.Group.CommitIndex()
	return areMajority && votersAreCommitted && !l.anyImpaired(others)
}

// anyImpaired reports whether one of the voters may be unable to store the next entry. No offer is made then, because
// reads would stop if the healthy follower died after receiving one: nobody could tell whether it had answered clients
// from that entry, and nobody could commit the entry.
func (l *Ledger) anyImpaired(voters []string) bool {
	return slices.ContainsFunc(l.Peers.Links(voters), func(link *bus.Link) bool { return peerstatus.Of(link).Impaired() })
}

// record adds an offer to the ledger before it is sent. It ignores an offer of a past term, because a later leader has
// every committed entry.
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
