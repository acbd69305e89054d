package cluster

import (
	"context"
	"time"

	"holdfast/cluster/health"
)

// TransferLeadership transfers leadership to the voter that is the best successor, if this node leads. See
// [leadership.Transfer.ToBest].
func (n *Node) TransferLeadership(ctx context.Context) error {
	return n.leadership.Transfer.ToBest(ctx)
}

// Lead asks the leader to transfer leadership to this node. See [leadership.Transfer.Lead].
func (n *Node) Lead(ctx context.Context) error { return n.leadership.Transfer.Lead(ctx) }

// Forget removes the member id, which must not be running, from the cluster. See [membership.Manager.Forget].
func (n *Node) Forget(ctx context.Context, id string) error { return n.membership.Forget(ctx, id) }

// FinishUpgrade raises the cluster version without waiting for the end of the rollback window, and returns when the
// connected members have applied that. See [membership.Manager.FinishUpgrade].
func (n *Node) FinishUpgrade(ctx context.Context) error {
	if err := n.membership.FinishUpgrade(ctx); err != nil {
		return err
	}
	return n.Settle(ctx)
}

// HoldVersion keeps the cluster version from rising by itself for a time from now. See [membership.Manager.HoldVersion].
func (n *Node) HoldVersion(ctx context.Context, duration time.Duration) error {
	if err := n.membership.HoldVersion(ctx, duration); err != nil {
		return err
	}
	return n.Settle(ctx)
}

// Health runs an active check of the cluster, and returns the facts that package health evaluates. It commits a write
// as a client of this node would, waits until each member has stored it, and collects the members' reports. See
// [healthcheck.Checker.Health].
func (n *Node) Health(ctx context.Context) *health.Facts { return n.checker.Health(ctx) }

// Describe sets a callback that adds to this node's health report what only the embedding process knows. See
// [healthcheck.Checker.Describe].
func (n *Node) Describe(add func(*health.Report)) { n.checker.Describe(add) }

// Ready returns nil if this node serves clients and is a voter, and otherwise what it is waiting for. See
// [healthcheck.Checker.Ready].
func (n *Node) Ready() error { return n.checker.Ready() }
