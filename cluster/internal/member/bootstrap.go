package member

import "slices"

// Discovery summarises what a node that is not yet a member has found at its --join addresses.
type Discovery struct {
	Self       string
	Expect     int  // number of new nodes that are needed to bootstrap a cluster (--bootstrap-expect)
	Extra      bool // scaling down can remove this node, so it must not bootstrap: see Scale.IsExtra
	Superseded bool // this node has outdated data of a cluster, with which it must not vote again

	NewNodes     []string // ids of the other nodes that belong to no cluster
	Rejoining    bool     // one of NewNodes has superseded data of a cluster, and waits to rejoin it
	Members      int      // number of answering members of a cluster that this node may join
	Inconclusive int      // number of addresses that did not answer, and behind which a member may be running
}

// Step is what a node that is not yet a member does next.
type Step int

// The steps of a node that is not yet a member. It bootstraps a cluster only if nothing suggests that one exists.
const (
	Join           Step = iota // ask the leader of the discovered members for admission
	Bootstrap                  // ask the new nodes to follow this one, and bootstrap a cluster if enough promise to
	AwaitMember                // wait: this node's data is superseded, and no member answers
	AwaitRejoining             // wait: another node has superseded data, so a cluster exists
	AwaitCluster               // wait: scaling down can remove this node, so it never bootstraps
	AwaitAnswers               // wait: there are enough new nodes, but a member may be running at an address that does not answer
	AwaitNodes                 // wait: there are too few new nodes, or one with a lower id will bootstrap
)

// Next returns the step that the node takes after this discovery.
func (s Discovery) Next() Step {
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
	case s.Inconclusive > 0:
		return AwaitAnswers
	case slices.ContainsFunc(s.NewNodes, func(id string) bool { return id < s.Self }):
		return AwaitNodes
	}
	return Bootstrap
}

// MayFollow reports whether the node may promise to follow a node that bootstraps a cluster: nothing that it has found
// suggests an existing cluster.
func (s Discovery) MayFollow() bool {
	step := s.Next()
	return s.Inconclusive == 0 && (step == Bootstrap || step == AwaitNodes)
}
