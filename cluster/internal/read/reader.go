// Package read runs commands that change nothing, on a state that includes every acknowledged write. They run on this
// node's copy if that has reached the read index, and at the leader otherwise.
package read

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// Reader answers the reads of clients, and at the leader those of followers.
type Reader struct {
	Deps

	leaderUsers atomic.Pointer[leaderUsers] // nil once this node has applied them
}

// Deps is what a Reader is given.
type Deps struct {
	*base.Env
	Bus       *bus.Bus
	Peers     *bus.Peers
	Group     *consensus.Group
	Leader    *route.Leader
	Distance  *route.Distance
	Replica   *replica.Replica
	Standings *standing.Tracker
	Clocks    Clock
	Transport Pacer
	Proposer  Proposer
	Index     *readindex.Index
	Machine   *fsm.Machine
	Outbox    *outbox.Outbox
	Seeded    bool // a new cluster begins with a backup

	// Settings, which cluster.Config describes.
	FirstUsers *fsm.Users
}

// Clock tells the cluster's time.
type Clock interface {
	Now() fsm.Millis
}

// Pacer is the transport, which delays the followers that a majority does not need.
type Pacer interface {
	Hurry(ids ...string)
}

// Proposer removes expired keys, which a read must not judge by itself.
type Proposer interface {
	Refusal() error
	WantReap()
}

// New returns a Reader, and registers its messages with the bus.
func New(deps Deps) *Reader {
	r := &Reader{Deps: deps}
	r.Bus.Register(rpc.Read, bus.Waits|bus.Large, r.handleRead)
	r.Bus.Register(rpc.Users, bus.Waits, r.handleUsers)
	r.Bus.Register(rpc.ReadOrIndex, bus.Waits|bus.Large, r.handleReadOrIndex)
	return r
}

// Read runs commands on a state that includes every write acknowledged before the call. For that
// the leader has asked a quorum, after the call, whether it still leads (Ongaro, "Consensus:
// Bridging Theory and Practice", section 6.4). Read returns one reply to each command, all from the
// same state. When the replies have reached scope.Bytes, it leaves out the rest. The caller owns
// the replies.
func (r *Reader) Read(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error) {
	replies, _, err := r.ReadIndexed(ctx, calls, scope)
	return replies, err
}

// outcome is what a read has seen, or else the read index at which a follower can run it.
type outcome struct {
	replies []fsm.Reply
	index   uint64          // of the state that the replies come from; 0 if unknown
	runAt   readindex.Point // zero if the read has run
}

// ReadIndexed is Read, and also returns the index of the state that the commands have seen, or 0 if that is unknown.
func (r *Reader) ReadIndexed(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, uint64, error) {
	if err := r.commitSessionReads(ctx, calls); err != nil {
		return nil, 0, err
	}
	start := time.Now()
	for {
		leader, changed := r.Leader.Current()
		var got outcome
		err := error(outbox.ErrNoLeader)
		switch {
		case !r.Replica.Formed():
			err = base.ErrNotFormed
		case leader == r.NodeID:
			got, err = r.readLeading(ctx, readindex.Asker{}, calls, scope)
			r.Routes.Add(routes.LeaderRead, len(calls), len(got.replies))
		case leader != "":
			got, err = r.readFollowing(ctx, leader, changed, calls, scope)
		}
		if err == nil || base.IsUnstorable(err) {
			return got.replies, got.index, err
		}
		// Reads have no effect, so it is always right to try again.
		if time.Since(start) <= r.CommitTimeout {
			ended := r.Leader.WaitChange(ctx, changed, 5*time.Millisecond)
			if ended == nil && !r.IsClosing() {
				continue
			}
		}
		if errors.Is(err, base.ErrNotFormed) && r.Replica.Forming() {
			return nil, 0, base.ErrNotFormed
		}
		return nil, 0, outbox.ErrNoLeader
	}
}

// ReadLocal runs commands on this node's copy as it is, at this node's clock. On a quarantined node
// it does the same as Read.
func (r *Reader) ReadLocal(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error) {
	if r.awaitsSeed() { // it must not wait: the caller may have checked its client's rights without the seed's users
		return nil, base.ErrNotFormed
	}
	if r.Replica.Quarantined() {
		return r.Read(ctx, calls, scope)
	}
	replies, _ := r.Machine.ReadSome(r.Clocks.Now(), rand.Uint64(), calls, scope.Limit())
	r.Routes.Add(routes.StaleRead, len(calls), len(replies))
	return replies, nil
}

// readLeading returns the replies, or only the read index if the asker reaches that.
func (r *Reader) readLeading(ctx context.Context, from readindex.Asker, calls []fsm.Call, scope fsm.ReadScope) (outcome, error) {
	for {
		point, reaches, err := r.Index.ForAsker(ctx, from)
		if err != nil {
			return outcome{}, err
		}
		if reaches {
			return outcome{runAt: point}, nil
		}
		if err := r.waitApplied(ctx, point.Index, 0); err != nil {
			return outcome{}, err
		}
		replies, index, due := r.Machine.ReadIndexed(point.Now, rand.Uint64(), calls, scope)
		if due == 0 {
			return outcome{replies: replies, index: index}, nil
		}
		// The key's deadline has passed, but no entry has removed the key yet.
		if refusal := r.Proposer.Refusal(); refusal != nil {
			replies, err = r.readWithFullDisks(point.Now, calls, scope, refusal)
			return outcome{replies: replies}, err
		}
		r.Proposer.WantReap()
		reaped, cancel := context.WithTimeout(ctx, clock.Interval) // if the clocks are set back, it is no longer due
		err = r.waitApplied(reaped, 0, due)
		cancel()
		if err != nil {
			return outcome{}, err
		}
	}
}

// readWithFullDisks answers calls of which some meet an expired key, while no entry can remove it. Those
// are refused: to answer that the key is gone would be wrong, because the next leader's clock may be
// behind. The others may come from other clients of an agent, so they get their replies, unless all are one transaction.
func (r *Reader) readWithFullDisks(now fsm.Millis, calls []fsm.Call, scope fsm.ReadScope, why error) ([]fsm.Reply, error) {
	if scope.Transaction {
		return nil, why
	}
	refusal := fsm.ErrorReply(fsm.NewError(outbox.ErrDiskFull.Code(), why.Error()))
	return r.Machine.ReadOrRefuse(now, rand.Uint64(), calls, scope.Limit(), refusal), nil
}

// waitApplied is Replica.Wait for the leader.
func (r *Reader) waitApplied(ctx context.Context, index uint64, clock fsm.Millis) error {
	if r.Machine.Index() >= index && r.Machine.Clock() >= clock {
		return nil
	}
	ctx, cancel := r.Leader.UntilChange(ctx)
	defer cancel()
	return r.Replica.Wait(ctx, index, clock)
}

// ReadGroup is Read for requests that have one command each.
func (r *Reader) ReadGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, request := range group {
		calls[i] = request.AsRead()
	}
	return r.Read(ctx, calls, fsm.ReadScope{Bytes: limit})
}

// awaitsSeed reports whether this node's own state may lack the seed.
func (r *Reader) awaitsSeed() bool { return r.Seeded && !r.Replica.Formed() }
