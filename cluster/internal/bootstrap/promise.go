package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// promise reports whether this node promises to follow the node with the given id, which wants to bootstrap a cluster.
// It promises the first node that asks, and no other for the duration promiseFor, so that two nodes cannot bootstrap at
// once. It promises nothing while its own discovery suggests that a cluster exists, or that the new nodes differ in
// their settings for restoring a backup.
func (c *Coordinator) promise(to string) bool {
	if c.Dir.ClusterID() != "" {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	promisedToAnother := c.promised != "" && c.promised != to && time.Now().Before(c.until)
	if !c.mayPromise || promisedToAnother {
		return false
	}
	c.promised, c.until = to, time.Now().Add(promiseFor)
	return true
}

func (c *Coordinator) handlePromise(fields *wire.Decoder) bus.RespondFunc {
	to := fields.String()
	seeds := fields.Left() > 0 && fields.Bool()
	return func() ([]byte, error) {
		var e wire.Encoder
		promised := c.mayFollow(to, seeds) && c.promise(to)
		e.Bool(promised)
		if users := c.FirstUsers; users != nil && len(users.All()) > 0 {
			rpc.EncodeUsers(&e, users.All())
		}
		return e.Buf, nil
	}
}

// collectPromises asks the discovered new nodes to follow this one, and reports whether enough of them, including this
// node, have promised to.
func (c *Coordinator) collectPromises(found *discovery) bool {
	if !c.promise(c.NodeID) {
		return false
	}
	ctx, cancel := context.WithTimeout(c.Ctx, c.Scaled(bus.QueryTimeout))
	defer cancel()
	var e wire.Encoder
	e.String(c.NodeID)
	e.Bool(c.Seed != nil)
	var followers []bus.Hello
	for l, answer := range bus.CallAll(ctx, found.newNodes, rpc.Promise, e.Buf) {
		d := wire.Decoder{Buf: answer}
		promised := d.Bool()
		if !promised {
			continue
		}
		followers = append(followers, l.Peer)
		if users, err := rpc.DecodeUsers(&d); err == nil { // the initial ACL users are optional in the answer
			c.offered.Store(users)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followers = followers
	return 1+len(followers) >= c.BootstrapExpect
}

// mayFollow reports whether this node and the bootstrapping node agree on whether to restore a backup; seeds is true if
// the bootstrapping node restores one. A node of release 0.2.0 compares no restore settings, and reports only whether
// it restores.
func (c *Coordinator) mayFollow(bootstrapper string, seeds bool) bool {
	if seeds == (c.Seed != nil) {
		c.unfollowed.Store(nil)
		return true
	}
	why := fmt.Sprintf("%v, since only one of %s and %s has --restore-from: give all nodes the same", errDisagreement, bootstrapper, c.NodeID)
	if before := c.unfollowed.Swap(&why); before == nil {
		c.Log.Error(why)
	}
	return false
}

// Followers returns the hellos of the nodes that promised to follow this node when it bootstrapped the cluster. It is
// empty at a node that never collected promises.
func (c *Coordinator) Followers() []bus.Hello {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.followers)
}

// BootstrapUsers returns the ACL users with which a cluster that this node bootstraps starts: FirstUsers, or else those
// of a node that has promised to follow it. It returns nil if there are none.
func (c *Coordinator) BootstrapUsers() *fsm.Users {
	if users := c.FirstUsers; users != nil && len(users.All()) > 0 {
		return users
	}
	return c.offered.Load()
}
