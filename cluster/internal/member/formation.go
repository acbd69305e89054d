package member

import "slices"

// Sighting is what a node that is no member has found behind its --join addresses.
type Sighting struct {
	Self       string
	Expect     int  // how many new nodes found a cluster
	Extra      bool // this node exists only at some counts of replicas: see Scale.IsExtra
	Superseded bool // this node has data of a cluster, with which it must not vote again

	NewNodes  []string // ids of the other nodes that belong to no cluster
	Rejoining bool     // one of these is superseded
	Members   int      // members of a cluster that this node may join
	Doubts    int      // addresses that may hide a member
}

// Step is what a node that is no member does next.
type Step int

// A node founds a cluster only if nothing suggests that one exists.
const (
	Join           Step = iota // ask the members' leader for admission
	Found                      // ask the new nodes to follow, and found a cluster if enough of them promise it
	AwaitMember                // this node is superseded, and no member answers
	AwaitRejoining             // another node is superseded, so a cluster exists
	AwaitCluster               // this node is an extra one
	AwaitAnswers               // there are enough new nodes, and doubts
	AwaitNodes                 // there are too few new nodes, or another one is the founder
)

// Next returns the step that follows from a sighting.
func (s Sighting) Next() Step {
	switch {
	case s.Members > 0:
		return Join
	case s.Superseded:
		return AwaitMember
	case s.Rejoining:
		return AwaitRejoining
	case s.Extra:
		return AwaitCluster
	case len(s.NewNodes)+1 < s.Expect:
		return AwaitNodes
	case s.Doubts > 0:
		return AwaitAnswers
	case slices.ContainsFunc(s.NewNodes, func(id string) bool { return id < s.Self }):
		return AwaitNodes
	}
	return Found
}

// MayFollow reports whether the node may promise to follow a founder.
func (s Sighting) MayFollow() bool {
	step := s.Next()
	return s.Doubts == 0 && (step == Found || step == AwaitNodes)
}
