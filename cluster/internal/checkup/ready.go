package checkup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/outbox"
)

// Ready returns nil when this node serves clients and is a voter. Whether one may be stopped, Health knows.
// Otherwise the error says what this node is waiting for.
func (c *Checker) Ready() error {
	err := c.checkReady()
	if err == nil {
		return nil
	}
	// Another node may only be catching up with a cluster that has formed long ago.
	if errors.Is(err, errForming) && (c.Leader.IsSelf() || c.Dir.Returned()) {
		err = cmp.Or(c.Formation.Disagreement(), err)
	}
	if why := c.Formation.WhyNoMajority(); why != "" {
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
		return errors.New(c.Formation.String())
	}
	if c.Replica.Forming() {
		others, _ := c.Group.OtherVoters()
		return fmt.Errorf("%w: it has %d voters, and --bootstrap-expect of its leader decides how many it needs (%d here)",
			errForming, len(others)+1, c.BootstrapExpect)
	}
	if err := c.Standings.Unfit(); err != nil {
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
	if c.wasReady.Load() && !c.Standings.LeftBehind() { // after a partition the leader answers before this node has all entries
		point.Index -= min(point.Index, consensus.CaughtUp)
	}
	if err := c.Replica.Wait(ctx, point.Index, 0); err != nil {
		return fmt.Errorf("catching up: entry %d of %d", c.Machine.Index(), point.Index)
	}
	if !c.Replica.Formed() {
		return errForming
	}
	// Ask this last. If this node has lost its data, the snapshot that it gets may still list it as
	// the voter that it was.
	if !c.Group.IsVoter() {
		return errors.New("catching up: this node is not a voter yet")
	}
	c.wasReady.Store(true)
	return nil
}
