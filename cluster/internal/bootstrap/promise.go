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

// promise reports whether this node promises to follow the node to, which wants to bootstrap a cluster. It promises the
// first node that asks, and no other for promiseFor, so that two nodes cannot bootstrap at once. It promises nothing
// while its own discovery suggests that a cluster exists, or that the new nodes disagree.
func (f *Coordinator) promise(to string) bool {
	if f.Dir.ClusterID() != "" {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	promisedToAnother := f.promised != "" && f.promised != to && time.Now().Before(f.until)
	if !f.mayPromise || promisedToAnother {
		return false
	}
	f.promised, f.until = to, time.Now().Add(promiseFor)
	return true
}

func (f *Coordinator) handlePromise(fields *wire.Decoder) bus.RespondFunc {
	to := fields.String()
	seeds := fields.Left() > 0 && fields.Bool()
	return func() ([]byte, error) {
		var e wire.Encoder
		promised := f.mayFollow(to, seeds) && f.promise(to)
		e.Bool(promised)
		if users := f.FirstUsers; users != nil && len(users.All()) > 0 {
			rpc.EncodeUsers(&e, users.All())
		}
		return e.Buf, nil
	}
}

// collectPromises asks the discovered new nodes to follow this one, and reports whether enough of them, including this
// node, have promised to.
func (f *Coordinator) collectPromises(found *discovery) bool {
	if !f.promise(f.NodeID) {
		return false
	}
	ctx, cancel := context.WithTimeout(f.Ctx, f.Scaled(bus.QueryTimeout))
	defer cancel()
	var e wire.Encoder
	e.String(f.NodeID)
	e.Bool(f.Seed != nil)
	var followers []bus.Hello
	for l, answer := range bus.CallAll(ctx, found.newNodes, rpc.Promise, e.Buf) {
		d := wire.Decoder{Buf: answer}
		promised := d.Bool()
		if !promised {
			continue
		}
		followers = append(followers, l.Peer)
		if users, err := rpc.DecodeUsers(&d); err == nil { // the initial ACL users are optional in the answer
			f.offered.Store(users)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.followers = followers
	return 1+len(followers) >= f.BootstrapExpect
}

// mayFollow reports whether this node and the bootstrapping node agree on whether to restore a backup; seeds is true if
// the bootstrapping node does. A node of release 0.2.0 compares no restore settings, and reports only this one fact.
func (f *Coordinator) mayFollow(bootstrapper string, seeds bool) bool {
	if seeds == (f.Seed != nil) {
		f.unfollowed.Store(nil)
		return true
	}
	why := fmt.Sprintf("%v, since only one of %s and %s has --restore-from: give all nodes the same", errDisagreement, bootstrapper, f.NodeID)
	if before := f.unfollowed.Swap(&why); before == nil {
		f.Log.Error(why)
	}
	return false
}

// Followers returns the hellos of the nodes that promised to follow this node when it bootstrapped the cluster. It is
// empty at a node that never collected promises.
func (f *Coordinator) Followers() []bus.Hello {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.followers)
}

// BootstrapUsers returns the ACL users with which a cluster that this node bootstraps starts: FirstUsers, or else those
// of a node that has promised to follow it. It returns nil if there are none.
func (f *Coordinator) BootstrapUsers() *fsm.Users {
	if users := f.FirstUsers; users != nil && len(users.All()) > 0 {
		return users
	}
	return f.offered.Load()
}
