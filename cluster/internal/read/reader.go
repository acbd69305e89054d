// Package read runs read-only commands on a state that includes every acknowledged write. They run on this node's copy
// if it has applied the read index (see package readindex), and at the leader otherwise.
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
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/routes"
	"holdfast/internal/workload"
)

// Reader answers the reads of this node's clients and agents, and at the leader also those that followers forward.
type Reader struct {
	Deps

	// ACL users and settings fetched from a node that is further along in the log; nil once this node has caught up
	leaderState atomic.Pointer[leaderState]
	leaderKeys  atomic.Pointer[[]status.Keys] // the key counts that LearnUsers has fetched since the node began loading

	copyLagged atomic.Bool // whether the latest read at this follower had to run at the leader

	// shown is the log index of the newest state that the leader has read for this node while the copy could not be used.
	// ReadLocal does not use an older copy.
	shown base.HighWater
}

// Deps holds the dependencies and settings of a Reader.
type Deps struct {
	*base.Env
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Distance   *route.Distance
	Replica    *replica.Replica
	PeerStatus *peerstatus.Tracker
	Clocks     Clock
	Transport  Pacer
	Proposer   Proposer
	Index      *readindex.Index
	Machine    *fsm.Machine
	Outbox     *outbox.Outbox
	Seeded     bool // whether a new cluster starts from a backup: see cluster.Config.Seed

	// FirstUsers is the setting of the same name in cluster.Config.
	FirstUsers *fsm.Users
}

// Clock provides the cluster's time, in Unix milliseconds.
type Clock interface {
	Now() fsm.Millis
}

// Pacer is the Raft transport, which delays entries to followers that a majority does not need. Hurry suspends that
// delay for the given nodes.
type Pacer interface {
	Hurry(ids ...string)
}

// Proposer is the part of propose.Proposer through which a read gets an expired key removed by a log entry. A read must
// not treat a key as expired on its own, because the next leader's clock may be behind.
type Proposer interface {
	Refusal() error
	WantReap()
}

// New returns a Reader, and registers its RPC handlers with the bus.
func New(deps Deps) *Reader {
	r := &Reader{Deps: deps}
	r.Bus.Register(rpc.Read, bus.Waits|bus.Large, r.handleRead)
	r.Bus.Register(rpc.Users, bus.Waits, r.handleUsers)
	r.Bus.Register(rpc.ReadOrIndex, bus.Waits|bus.Large, r.handleReadOrIndex)
	return r
}

// Read runs read-only commands on a state that includes every write acknowledged before the call. To ensure that, the
// leader confirms with a quorum, after the call, that it still leads (Ongaro, "Consensus: Bridging Theory and
// Practice", section 6.4). Read returns one reply per command, all from the same state, but omits the remaining
// commands once the replies have reached scope.Bytes. The caller owns the replies.
func (r *Reader) Read(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error) {
	replies, _, err := r.ReadIndexed(ctx, calls, scope)
	return replies, err
}

// readResult holds either the replies of a read, or the read point (log index and leader's time) at which a follower
// should run the read itself.
type readResult struct {
	replies []fsm.Reply
	index   uint64          // log index of the state that the replies come from; 0 if unknown
	runAt   readindex.Point // log index and time at which the follower should run the read; zero if the read has run
}

// ReadIndexed is like Read, and also returns the log index of the state that the commands have seen, or 0 if that is
// unknown.
func (r *Reader) ReadIndexed(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, uint64, error) {
	if err := r.commitSessionReads(ctx, calls); err != nil {
		return nil, 0, err
	}
	start := time.Now()
	pause := route.Backoff(5 * time.Millisecond)
	for {
		leader, changed := r.Leader.Current()
		var got readResult
		err := error(outbox.ErrNoLeader)
		switch {
		case !r.Replica.Formed():
			err = base.ErrNotFormed
		case leader == r.NodeID:
			got, err = r.readAsLeader(ctx, readindex.Requester{}, calls, scope)
			r.Routes.Add(routes.LeaderRead, len(calls), len(got.replies))
		case leader != "":
			got, err = r.readAsFollower(ctx, leader, changed, calls, scope)
			r.noteShown(got.index)
		}
		if err == nil || base.IsUnstorable(err) {
			return got.replies, got.index, err
		}
		// Reads have no effect, so retrying is always safe.
		if time.Since(start) <= r.CommitTimeout {
			ended := r.Leader.WaitRetry(ctx, changed, &pause)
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

// readAsLeader runs read-only commands at the leader, for the leader itself or for a requesting follower. If that
// follower can run the commands itself, readAsLeader only returns the log index and time at which to run them.
func (r *Reader) readAsLeader(ctx context.Context, from readindex.Requester, calls []fsm.Call, scope fsm.ReadScope) (readResult, error) {
	point, readsLocally, err := r.Index.ForRequester(ctx, from)
	if err != nil {
		return readResult{}, err
	}
	if readsLocally {
		return readResult{runAt: point}, nil
	}
	if err := r.waitApplied(ctx, point.Index, 0); err != nil {
		return readResult{}, err
	}
	// Every attempt reads at the same time. At a later one, a read of very many keys would always meet another that has
	// just expired.
	for {
		replies, index, due := r.readCopy(ctx, point.Now, calls, scope)
		if index < point.Index {
			return readResult{}, base.ErrNotLeader // this node has been deposed, and has dropped its keys for a snapshot
		}
		if due == 0 {
			return readResult{replies: replies, index: index}, nil
		}
		// A command met a key whose deadline has passed, but which no entry has removed yet, or a key from which
		// blocked clients are still being served.
		if refusal := r.Proposer.Refusal(); refusal != nil {
			replies, err = r.readWithFullDisks(point.Now, calls, scope, refusal)
			return readResult{replies: replies}, err
		}
		r.Proposer.WantReap()
		// Bound the wait for the log entry that removes the expired key: if the clocks are set back, the key is no
		// longer expired.
		reaped, cancel := context.WithTimeout(ctx, clock.Interval)
		err = r.waitApplied(reaped, index+1, due)
		cancel()
		if err != nil {
			return readResult{}, err
		}
	}
}

// readCopy runs read-only commands on this node's copy, like fsm.Machine.ReadIndexed, and charges their work to the
// client of ctx.
func (r *Reader) readCopy(ctx context.Context, now fsm.Millis, calls []fsm.Call, scope fsm.ReadScope) (replies []fsm.Reply, index uint64, due fsm.Millis) {
	work := 0
	scope.Work = &work
	replies, index, due = r.Machine.ReadIndexed(now, rand.Uint64(), calls, scope)
	workload.Charge(ctx, work)
	return replies, index, due
}

// readWithFullDisks answers calls of which some access an expired key while no entry can be stored to remove it. Those
// calls are refused with the given error: answering that the key is gone would be wrong, because the next leader's
// clock may be behind. The remaining calls may come from other clients of an agent, so they get their replies, unless
// all calls form one transaction.
func (r *Reader) readWithFullDisks(now fsm.Millis, calls []fsm.Call, scope fsm.ReadScope, why error) ([]fsm.Reply, error) {
	if scope.Transaction {
		return nil, why
	}
	refusal := fsm.ErrorReply(fsm.NewError(outbox.ErrDiskFull.Code(), why.Error()))
	return r.Machine.ReadOrRefuse(now, rand.Uint64(), calls, scope.Limit(), refusal), nil
}

// waitApplied waits at the leader until the state machine has applied the given log index, and its clock has reached
// the given time. It gives up after the commit timeout, or when the leader changes.
func (r *Reader) waitApplied(ctx context.Context, index uint64, clock fsm.Millis) error {
	if r.Machine.Index() >= index && r.Machine.Clock() >= clock {
		return nil
	}
	ctx, cancel := r.Leader.UntilChange(ctx)
	defer cancel()
	return r.Replica.Wait(ctx, index, clock)
}

// ReadGroup is like Read for a group of requests that have one command each. limit is the reply size in bytes after
// which it stops.
func (r *Reader) ReadGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, request := range group {
		calls[i] = request.AsRead()
	}
	return r.Read(ctx, calls, fsm.ReadScope{Bytes: limit})
}
