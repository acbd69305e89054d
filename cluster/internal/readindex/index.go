// Package readindex finds the point in the log from which a read is linearizable.
//
// Reads do not go through the log, yet a node's copy may be stale, and a leader may have been deposed without knowing
// it. The package implements Raft's ReadIndex protocol (Ongaro, "Consensus: Bridging Theory and Practice", section
// 6.4), without a lease. A follower asks the leader. The leader confirms that it still leads by asking other voters for
// their term, and returns a Point: a log index and its time. Any state that has applied that index may answer the read;
// package read does that. Concurrent reads share one RPC, except that a distant follower sends each read's commands to
// the leader, which returns either their replies or a Point. A read that meets an expired key also waits for a log
// entry to remove the key. These rules keep reads from being stale or stuck:
//
//  1. The confirming RPC is sent after the read has arrived (see batcher). An earlier response says nothing about an
//     election in between.
//  2. A majority, including the leader, must be in exactly the leader's term. A lower term does not count, since that
//     node may have lost its state. A follower sends its term with its request, so with at most three voters the leader
//     need not ask anybody else for a voting follower's read.
//  3. A new leader first waits for a barrier (an empty entry, raft.Raft.Barrier), because it does not know the commit
//     index until an entry of its own term has committed.
//  4. The index is that of the last committed command. No-ops, barriers and configuration entries never reach the state
//     machine, so a wait for their index would not end.
//  5. The index also covers offered entries, which a follower may have committed and acknowledged before the leader
//     (see package offer). The offers are loaded before leadership is confirmed; otherwise the end of the term could
//     hide them.
//  6. An offered entry may never commit, so its index goes only to a distant follower that has applied it or is keeping
//     up with the offers, and that waits one round trip at most before it has the leader run the read. Other reads wait
//     at the leader until the entry commits, or until its recipients report that they have not stored it.
//
// TestBatcherAsksAfterwards, TestQuorumDecides and TestIndexIncludesOffers guard rules 1, 2, 5 and 6. See
// docs/internals/replication.md#reads and #offered-entries.
package readindex

import (
	"context"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/offer"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Index obtains read indexes, at the leader and at followers. Concurrent reads share one RPC.
type Index struct {
	Deps

	quorumReads  *batchers     // used at the leader: batches the rounds that confirm its leadership
	readIndexes  *batchers     // used at a follower: batches the read index requests to the leader
	roundNumber  atomic.Uint64 // counts the quorum rounds, to rotate which voters are asked first
	knowsCommits atomic.Bool   // whether this node has caught up since its start, so raft's commit index is usable
}

// Deps holds the dependencies and settings of an Index.
type Deps struct {
	*base.Env
	Bus       *bus.Bus
	Peers     *bus.Peers
	Group     *consensus.Group
	Leader    *route.Leader
	Distance  *route.Distance
	Replica   *replica.Replica
	Clocks    Clock
	Offers    *offer.Ledger
	Transport Pacer
	Machine   *fsm.Machine

	// UnsafeLocalReads makes the leader skip the confirmation of its leadership. It exists only for a test: see
	// cluster.Config.
	UnsafeLocalReads bool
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

// New returns an Index, and registers its RPC handler with the bus.
func New(deps Deps) *Index {
	x := &Index{Deps: deps}
	window := func() int { return x.Distance.Plan().Reads() }
	x.quorumReads = newBatchers(window, x.startQuorumRound)
	x.readIndexes = newBatchers(window, x.requestReadIndex)
	x.Leader.OnChange(func() {
		x.quorumReads.abort(time.Now(), base.ErrNotLeader)
		x.readIndexes.abort(time.Now(), base.ErrNotLeader)
	})
	x.Bus.RegisterAsync(rpc.ReadIndex, bus.Inline, x.handleReadIndex)
	return x
}

// Start starts the goroutine that fails read index RPCs that have been in flight for too long, and the one that
// obtains the read index at which the node stops loading: see replica.Replica.Loading.
func (x *Index) Start() {
	go x.expire()
	go x.obtainFirst()
}

func (x *Index) obtainFirst() {
	for !x.IsClosing() {
		if _, err := x.Current(x.Ctx); err == nil { // Current backs off, and fails only after the commit timeout
			return
		}
	}
}

func (x *Index) expire() {
	for {
		select {
		case now := <-tick.Next(max(x.CommitTimeout/100, 10*time.Millisecond)):
			x.quorumReads.abort(now.Add(-x.CommitTimeout), outbox.ErrNoLeader)
			x.readIndexes.abort(now.Add(-x.Scaled(Timeout)), outbox.ErrNoLeader)
		case <-x.Ctx.Done():
			return
		}
	}
}

// Point is a read point. A read is linearizable if it runs on a state that has applied the entry at Index, and
// evaluates key expiry at the leader's time Now.
type Point struct {
	Index uint64
	Now   fsm.Millis
}

// Encode appends the point to e: index | time.
func (p Point) Encode(e *wire.Encoder) {
	e.Uint(p.Index)
	e.Uint(uint64(p.Now))
}

// DecodePoint decodes a point that Point.Encode has written.
func DecodePoint(d *wire.Decoder) Point { return Point{d.Uint(), fsm.Millis(d.Uint())} }

// Current returns a read point that covers every write acknowledged before the call. It works at any node, and retries
// across leader changes. It returns outbox.ErrNoLeader after the commit timeout, or when ctx ends.
func (x *Index) Current(ctx context.Context) (Point, error) {
	ctx, cancel := context.WithTimeout(ctx, x.CommitTimeout)
	defer cancel()
	pause := route.Backoff(5 * time.Millisecond)
	for {
		leader, changed := x.Leader.Current()
		var point Point
		err := error(outbox.ErrNoLeader)
		switch leader {
		case x.NodeID:
			point, err = x.AtLeader(ctx, Requester{})
		case "":
		default:
			point, err = x.readIndexes.confirm(ctx)
		}
		if err == nil {
			x.Replica.NoteReadIndex(point.Index)
			return point, nil
		}
		if x.Leader.WaitRetry(ctx, changed, &pause) != nil {
			return Point{}, outbox.ErrNoLeader
		}
	}
}

// CatchUp waits until this node has applied every write acknowledged before the call.
func (x *Index) CatchUp(ctx context.Context) error {
	point, err := x.Current(ctx)
	if err != nil {
		return err
	}
	if err := x.Replica.Wait(ctx, point.Index, 0); err != nil {
		return outbox.ErrNoLeader
	}
	return nil
}

// ConfirmLeadership returns nil if a quorum confirms, within an election timeout, that this node still leads.
func (x *Index) ConfirmLeadership() error {
	ctx, cancel := context.WithTimeout(x.Ctx, x.ElectionTimeout)
	defer cancel()
	_, err := x.quorumReads.confirm(ctx)
	return err
}

// Committed returns the index of a committed entry, or 0 if none is known. Every later read sees the changes of all
// entries up to it. It uses local knowledge once this node has caught up after its start. Until then raft's commit
// index is too low to be useful, so it asks the leader.
func (x *Index) Committed(ctx context.Context) uint64 {
	if x.knowsCommits.Load() {
		return max(x.Group.Raft().CommitIndex(), x.Replica.Answered())
	}
	ctx, cancel := context.WithTimeout(ctx, x.ElectionTimeout)
	defer cancel()
	point, err := x.Current(ctx)
	if err != nil {
		return 0
	}
	x.knowsCommits.Store(x.Machine.Index() >= point.Index)
	return point.Index
}
