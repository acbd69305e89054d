package member

import (
	"strings"
	"sync"
	"time"
)

// A refusal that begins with one of these is final: trying again does not help. Nodes of other releases compare these texts.
const (
	OtherCluster    = "other cluster: "
	ReplacedCluster = "replaced cluster: "
	DuplicateID     = "duplicate id: "
	Forgotten       = "forgotten: "
	Superseded      = "superseded: "

	// These two are verdicts of a Witness.
	OldCopy  = Superseded + "the data directory of node "
	Outdated = Superseded + "another data directory of node "
)

// Refusal is a member's refusal of another member.
type Refusal struct {
	Text string

	// About the node that refuses, as the refused one sees it.
	Leads    bool
	Contains bool // its history has all that the refused node knows to be committed
	Unplaced bool // its release does not say how far its log has come, so Contains is a guess
	Stale    bool // its directory is an old copy
}

func (r Refusal) is(prefix string) bool { return strings.HasPrefix(r.Text, prefix) }

// Ends reports whether the refused node stops as soon as it hears the refusal.
func (r Refusal) Ends() bool { return r.is(ReplacedCluster) || r.is(Superseded) }

// Removes reports whether the refusal says that the cluster has removed the node, or has put another process in its place.
func (r Refusal) Removes() bool { return r.is(Forgotten) || r.is(DuplicateID) && r.Leads }

// Binds reports whether the refused node has to take the refusal into account.
//
// A removal or a replacement is a decision of a cluster, so it binds only if it comes from the node's own history or a
// continuation of it. A witness's verdict is no decision but proof that acknowledged writes exist which this directory
// lacks, so it also stops a node that has gone on to commit others. That node keeps its files: no leader may admit it
// whose history lacks what they hold.
func (r Refusal) Binds() bool {
	switch {
	case r.is(OldCopy):
		return true
	case r.is(Outdated):
		return !r.Stale
	case r.is(Forgotten) && r.Unplaced:
		return false // a removed node that runs on does no harm, unlike a second process with a member's id
	case r.is(Superseded), r.Removes():
		return !r.Stale && r.Contains
	}
	return true
}

// Streak tells for how long a node has been refused without a break.
type Streak struct {
	mu          sync.Mutex
	first, last time.Time
}

// Note records a refusal, and returns how long the streak has lasted. A longer pause than gap begins another one.
func (s *Streak) Note(now time.Time, gap time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.last) > gap {
		s.first = now
	}
	s.last = now
	return now.Sub(s.first)
}
