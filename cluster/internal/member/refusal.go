package member

import (
	"strings"
	"sync"
	"time"
)

// Prefixes of the final refusals between nodes, which retrying cannot overcome. Nodes of other releases compare these
// texts, so they must not change.
const (
	OtherCluster    = "other cluster: "
	ReplacedCluster = "replaced cluster: "
	DuplicateID     = "duplicate id: "
	Forgotten       = "forgotten: "
	Superseded      = "superseded: "

	// OldCopy and Outdated begin the verdicts of a CopyDetector. OldCopy means that a directory holds less than it once
	// did, and Outdated that it lacks what another directory of the same node has committed.
	OldCopy  = Superseded + "the data directory of node "
	Outdated = Superseded + "another data directory of node "
)

// Refusal is one member's refusal to accept another, with the facts that decide whether the refused node has to obey
// it.
type Refusal struct {
	Text string

	// Leads means that the refusing node is the leader. It and the following fields describe the refusing node as the
	// refused node sees it.
	Leads      bool
	Contains   bool // the refusing node's log has everything that the refused node knows to be committed
	NoPosition bool // the refusing node's release reports no log position, so Contains is a guess
	Stale      bool // the refusing node itself runs from an old copy of its data directory
}

func (r Refusal) is(prefix string) bool { return strings.HasPrefix(r.Text, prefix) }

// IsFatal reports whether the refused node stops at the first such refusal: its cluster was replaced, or its data
// directory is superseded.
func (r Refusal) IsFatal() bool { return r.is(ReplacedCluster) || r.is(Superseded) }

// Removes reports whether the refusal says that the cluster has removed the refused node, or has put another process in
// its place.
func (r Refusal) Removes() bool { return r.is(Forgotten) || r.is(DuplicateID) && r.Leads }

// Binds reports whether the refused node has to obey the refusal, rather than ignore it.
//
// A removal or a replacement is a decision of a cluster, so it binds only if it comes from a node whose log contains
// the refused node's committed entries. The verdict of a CopyDetector is not a decision but proof that acknowledged
// writes exist which the refused directory lacks, so it also stops a node that has since committed other writes. That
// node keeps its files, and joins no leader whose log lacks what they hold.
func (r Refusal) Binds() bool {
	switch {
	case r.is(OldCopy):
		return true
	case r.is(Outdated):
		return !r.Stale
	case r.is(Forgotten) && r.NoPosition:
		// Ignore the claim that this node was removed if the refusing node reports no log position to confirm it: a
		// removed node that keeps running does no harm, unlike a second process with a member's id.
		return false
	case r.is(Superseded), r.Removes():
		return !r.Stale && r.Contains
	}
	return true
}

// Streak measures for how long an event, such as a refusal, has kept recurring without a long pause. It is safe for
// concurrent use.
type Streak struct {
	mu          sync.Mutex
	first, last time.Time
}

// Note records an occurrence, and returns how long the streak has lasted. A pause longer than gap starts a new streak.
func (s *Streak) Note(now time.Time, gap time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.last) > gap {
		s.first = now
	}
	s.last = now
	return now.Sub(s.first)
}
