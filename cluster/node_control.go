package cluster

import (
	"context"

	"holdfast/cluster/health"
)

// TransferLeadership hands leadership to the voter that is the best successor, if this node leads. See
// [leadership.Transfer.ToBest].
func (n *Node) TransferLeadership(ctx context.Context) error {
	return n.leadership.Transfer.ToBest(ctx)
}

// Lead makes the leader hand over to this node. See [leadership.Transfer.Lead].
func (n *Node) Lead(ctx context.Context) error { return n.leadership.Transfer.Lead(ctx) }

// Forget removes a node from the cluster that does not run. See [membership.Manager.Forget].
func (n *Node) Forget(ctx context.Context, id string) error { return n.membership.Forget(ctx, id) }

// Health tries the cluster out, and returns the facts for package health: it commits a write as a client of this node
// would, waits until each member has stored it, and collects the members' reports. See [checkup.Checker.Health].
func (n *Node) Health(ctx context.Context) *health.Facts { return n.checker.Health(ctx) }

// Describe sets the function that adds to this node's health report what only the program around it knows. See
// [checkup.Checker.Describe].
func (n *Node) Describe(add func(*health.Report)) { n.checker.Describe(add) }

// Ready returns nil when this node serves clients and is a voter. See [checkup.Checker.Ready].
func (n *Node) Ready() error { return n.checker.Ready() }
