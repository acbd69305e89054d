// Package forkguard keeps a node from following a leader whose log lacks entries that the node has committed.
//
// Raft assumes that a node never forgets a vote or an acknowledged entry. A data directory that is restored from an old
// copy, such as a VM snapshot, breaks that assumption. A majority of such copies can elect a leader that lacks
// acknowledged writes and reuses old terms, and Raft would make the one up-to-date node overwrite the last copy of
// those writes. Holdfast cannot always keep the copies from serving old data, but it keeps them from destroying newer
// data. The defence has several layers, because each can miss a case:
//
//  1. An old copy is recognised when it connects. Every directory has an identity that the Raft configuration records,
//     and every node remembers how far its peers' logs had come (member.CopyDetector). A peer that shows less does not
//     count for a quorum, and is told to rejoin (package peerfilter). Without this, a single copy could vote for a
//     leader that lacks committed entries.
//  2. A follower refuses a leader with another history. The leader sends its loghistory.History with its requests until
//     the follower has accepted it in that term, and Guard checks it, the entries and any snapshot against what the
//     follower has committed, before Raft sees the request. This catches copies that nobody remembers. Without it, Raft
//     would mix the two logs wherever indexes and terms happen to match.
//  3. The log store deletes a committed entry only from the beginning of the log, and only if a snapshot covers it
//     (committedLog in package storage). This holds whatever Raft asks for.
//  4. A node obeys its removal or replacement only if the log of the announcing node contains its own committed entries
//     (member.Refusal.Binds). Otherwise a lone old copy could evict the real cluster. The old-copy verdict of layer 1
//     has no such condition: it also stops a node that has since committed writes of its own.
//  5. A node that must rejoin sets its files aside only for a leader that has everything which it, and the peer that
//     refused it, had committed (checkReplacement in package bootstrap). Otherwise rejoining would discard acknowledged
//     writes.
//
// What a node does not know, such as a gap in a history, never counts as a conflict. If both sides have committed
// entries of their own, the operator chooses between them.
//
// TestOldCopy, TestUnrecognisedCopies and TestLoneCopyEvictsNobody in test/sim guard these rules. See
// docs/internals/storage.md#old-copies.
package forkguard

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/route"
)

// Guard checks the requests of each leader against this node's committed entries before Raft sees them, and remembers
// the leader that it has refused.
type Guard struct {
	Deps

	refused atomic.Pointer[refusedLeader] // the most recently heard leader if it was refused; nil if it was accepted
}

// Deps lists the dependencies of a Guard.
type Deps struct {
	*base.Env
	Dir    *datadir.Dir
	Group  *consensus.Group
	Leader *route.Leader
}

// New returns a Guard that has refused no leader yet.
func New(deps Deps) *Guard {
	return &Guard{Deps: deps}
}

// refusedLeader is a leader that this node does not follow because their logs have forked, and the error that explains
// it.
type refusedLeader struct {
	consensus.Leadership
	err error
}

const forkAdvice = `That leader's voters were started from old copies of their data directories, or this node was. ` +
	`Keep every directory, since each side may have acknowledged writes that the other lacks. ` +
	`If the right directories still exist, start their nodes from them. Otherwise choose a side: see docs/operate/recover.md#two-histories`

// CheckLeader returns an error if a Raft request comes from a leader whose log conflicts with this node's committed
// entries; Raft must then not see the request. It checks AppendEntries and InstallSnapshot requests, and returns nil
// for all others. A refused leader stays refused for its term unless it sends an acceptable history.
func (g *Guard) CheckLeader(command any) error {
	var from consensus.Leadership
	var field []byte
	var conflict error
	switch r := command.(type) {
	case *raft.AppendEntriesRequest:
		from = consensus.Leadership{Leader: string(r.ID), Term: r.Term}
		field = *HistoryField(r)
		conflict = g.Dir.Storage.CheckEntries(r.Entries)
	case *raft.InstallSnapshotRequest:
		from = consensus.Leadership{Leader: string(r.ID), Term: r.Term}
		field = r.Leader
		conflict = g.Dir.Storage.CheckSnapshot(r.LastLogIndex, r.LastLogTerm)
	default:
		return nil
	}
	if g.isDeposed(from) {
		return nil
	}
	history, sent := DecodeHistory(field)
	if known := g.refused.Load(); !sent && known != nil && known.Leadership == from {
		return known.err
	}
	if conflict == nil && sent {
		conflict = g.Dir.Storage.CheckHistory(history)
	}
	switch {
	case g.isDeposed(from): // a newer leader has appeared during the check, and its entries may explain the conflict
		return nil
	case conflict == nil:
		g.refused.Store(nil)
		return nil
	}
	err := fmt.Errorf("not following %s, the leader of term %d: %w. %s", from.Leader, from.Term, conflict, forkAdvice)
	g.refused.Store(&refusedLeader{from, err})
	g.LimitedLog.Error("two histories", "error", err)
	return err
}

// isDeposed reports whether this node knows a later term than the leader's. Raft refuses such a leader by itself, and
// it is normal for that leader to lack committed entries.
func (g *Guard) isDeposed(l consensus.Leadership) bool {
	r := g.Group.Raft()
	return r != nil && l.Term < r.CurrentTerm()
}

// Forked returns the reason why this node refused the most recently heard leader. It returns nil if that leader was
// accepted, or if this node leads.
func (g *Guard) Forked() error {
	if known := g.refused.Load(); known != nil && !g.Leader.IsSelf() {
		return known.err
	}
	return nil
}

// Refuses reports whether this node has refused the leader with the given id, and has heard from no other leader since.
func (g *Guard) Refuses(leader string) bool {
	known := g.refused.Load()
	return known != nil && known.Leader == leader
}
