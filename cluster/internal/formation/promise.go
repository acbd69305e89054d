package formation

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

// promise answers a new node that wants to found a cluster. This node promises to follow the first
// one that asks, and keeps the promise for a while. So two nodes cannot found a cluster at once. It
// promises nothing while its own --join shows that a cluster may exist, or that the new nodes disagree.
func (f *Formation) promise(to string) bool {
	if f.Dir.ClusterID() != "" {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	promisedToAnother := f.promised != "" && f.promised != to && time.Now().Before(f.until)
	if !f.clear || promisedToAnother {
		return false
	}
	f.promised, f.until = to, time.Now().Add(promiseFor)
	return true
}

func (f *Formation) handlePromise(fields *wire.Decoder) bus.RespondFunc {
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

// collectPromises reports whether enough new nodes, including this one, promise to follow this one.
func (f *Formation) collectPromises(found *discovery) bool {
	if !f.promise(f.NodeID) {
		return false
	}
	ctx, cancel := context.WithTimeout(f.Ctx, f.Scaled(bus.ProbeTimeout))
	defer cancel()
	var e wire.Encoder
	e.String(f.NodeID)
	e.Bool(f.Seed != nil)
	var founders []bus.Hello
	for l, answer := range bus.CallAll(ctx, found.newNodes, rpc.Promise, e.Buf) {
		d := wire.Decoder{Buf: answer}
		promised := d.Bool()
		if !promised {
			continue
		}
		founders = append(founders, l.Peer)
		if users, err := rpc.DecodeUsers(&d); err == nil { // they are optional
			f.offered.Store(users)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.founders = founders
	return 1+len(founders) >= f.BootstrapExpect
}

// mayFollow reports whether a founder has a seed if and only if this node has one. A founder of release 0.2.0 compares no
// settings, and tells no more than that.
func (f *Formation) mayFollow(founder string, seeds bool) bool {
	if seeds == (f.Seed != nil) {
		f.unfollowed.Store(nil)
		return true
	}
	why := fmt.Sprintf("%v, since only one of %s and %s has --restore-from: give all nodes the same", errDisagreement, founder, f.NodeID)
	if before := f.unfollowed.Swap(&why); before == nil {
		f.Log.Error(why)
	}
	return false
}

// Followers returns the nodes that this one has founded its cluster with, if it has.
func (f *Formation) Followers() []bus.Hello {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.founders)
}

// FoundingUsers returns the users that a cluster formed by this node starts with: FirstUsers, or else those of a node that has
// promised to follow it. It returns nil if there are none.
func (f *Formation) FoundingUsers() *fsm.Users {
	if users := f.FirstUsers; users != nil && len(users.All()) > 0 {
		return users
	}
	return f.offered.Load()
}
