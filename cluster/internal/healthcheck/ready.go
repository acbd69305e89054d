package healthcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/outbox"
)

// Ready returns nil if this node serves clients and is a voter, and otherwise an error that says what the node is
// waiting for. It does not say whether a node may be stopped safely; Health has the facts for that.
func (c *Checker) Ready() error {
	err := c.checkReady()
	if err == nil {
		return nil
	}
	// Only the leader or a restarted member reports that the nodes' restore settings disagree. A newly admitted node
	// may just be catching up with a cluster that formed long ago.
	if errors.Is(err, errForming) && (c.Leader.IsSelf() || c.Dir.WasMember()) {
		err = cmp.Or(c.Bootstrap.Disagreement(), err)
	}
	if why := c.Bootstrap.WhyNoMajority(); why != "" {
		err = fmt.Errorf("%w; %s", err, why)
	}
	for _, cause := range []error{c.Bus.CertificateExpired(), c.Peers.Refusal()} {
		if cause != nil {
			err = fmt.Errorf("%w; %w", err, cause)
		}
	}
	return err
}

var errForming = errors.New("the cluster is still forming")

func (c *Checker) checkReady() error {
	r := c.Group.Raft()
	if r == nil {
		return errors.New(c.Bootstrap.String())
	}
	if c.Replica.Forming() {
		others, _ := c.Group.OtherVoters()
		return fmt.Errorf("%w: it has %d voters, and --bootstrap-expect of its leader decides how many it needs (%d here)",
			errForming, len(others)+1, c.BootstrapExpect)
	}
	if err := c.PeerStatus.Unfit(); err != nil {
		return err
	}
	if !c.Outbox.Registered() {
		if leader, _ := c.Leader.Current(); leader == "" {
			return outbox.ErrNoLeader
		}
		return errors.New("not registered with the leader yet")
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.ElectionTimeout)
	defer cancel()
	point, err := c.Index.Current(ctx)
	if err != nil {
		return err
	}
	// A node that has been ready before may trail the read index by a few entries. A node that the cluster has left
	// behind gets no such tolerance: after a partition, it receives the leader's read index before it has all entries.
	if c.wasReady.Load() && !c.PeerStatus.LeftBehind() {
		point.Index -= min(point.Index, consensus.CaughtUp)
	}
	if err := c.Replica.Wait(ctx, point.Index, 0); err != nil {
		return fmt.Errorf("catching up: entry %d of %d", c.Machine.Index(), point.Index)
	}
	if !c.Replica.Formed() {
		return errForming
	}
	// Check the voter status only after catching up. If this node has lost its data and rejoined, the snapshot that it
	// receives first may still list it as a voter.
	if !c.Group.IsVoter() {
		return errors.New("catching up: this node is not a voter yet")
	}
	c.wasReady.Store(true)
	return nil
}
