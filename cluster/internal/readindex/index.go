// Package readindex finds the point in the log from which a read is linearizable (Ongaro, "Consensus: Bridging Theory
// and Practice", section 6.4). The leader asks a quorum whether it still leads, and a follower asks the leader. There
// is no lease.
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

// Index obtains read indexes. Reads that wait at the same time share one.
type Index struct {
	Deps

	quorumReads  *lanes        // at the leader: asks a quorum whether this node still leads
	readIndexes  *lanes        // at a follower: asks the leader for a read index
	roundNumber  atomic.Uint64 // of the last RPC to a quorum
	knowsCommits atomic.Bool   // this node has caught up since its start, so raft's commit index is of use
}

// Deps is what an Index is given.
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

	// Settings, which cluster.Config describes.
	UnsafeLocalReads bool
}

// Clock tells the cluster's time.
type Clock interface {
	Now() fsm.Millis
}

// Pacer is the transport, which delays the followers that a majority does not need.
type Pacer interface {
	Hurry(ids ...string)
}

// New returns an Index, and registers its messages with the bus.
func New(deps Deps) *Index {
	x := &Index{Deps: deps}
	window := func() int { return x.Distance.Plan().Reads() }
	x.quorumReads = newLanes(window, x.startQuorumRound)
	x.readIndexes = newLanes(window, x.requestReadIndex)
	x.Leader.OnChange(func() {
		x.quorumReads.abort(time.Now(), base.ErrNotLeader)
		x.readIndexes.abort(time.Now(), base.ErrNotLeader)
	})
	x.Bus.Register(rpc.ReadIndex, bus.Waits, x.handleReadIndex)
	return x
}

// Start begins to give up the RPCs that wait too long.
func (x *Index) Start() { go x.expire() }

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

// Point says when a read is current: if it sees a state that includes the entry at index, at
// the leader's clock now.
type Point struct {
	Index uint64
	Now   fsm.Millis
}

// Encode appends index | now.
func (p Point) Encode(e *wire.Encoder) {
	e.Uint(p.Index)
	e.Uint(uint64(p.Now))
}

// DecodePoint reads what Encode has appended.
func DecodePoint(d *wire.Decoder) Point { return Point{d.Uint(), fsm.Millis(d.Uint())} }

// Current returns the point at which a read is current.
func (x *Index) Current(ctx context.Context) (Point, error) {
	ctx, cancel := context.WithTimeout(ctx, x.CommitTimeout)
	defer cancel()
	for {
		leader, changed := x.Leader.Current()
		var point Point
		err := error(outbox.ErrNoLeader)
		switch leader {
		case x.NodeID:
			point, err = x.AtLeader(ctx, Asker{})
		case "":
		default:
			point, err = x.readIndexes.confirm(ctx)
		}
		if err == nil {
			return point, nil
		}
		if x.Leader.WaitChange(ctx, changed, 5*time.Millisecond) != nil {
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

// ConfirmLeadership returns nil if a quorum still follows this node.
func (x *Index) ConfirmLeadership() error {
	ctx, cancel := context.WithTimeout(x.Ctx, x.ElectionTimeout)
	defer cancel()
	_, err := x.quorumReads.confirm(ctx)
	return err
}

// Committed returns the index of an entry that is committed, or 0. Every later Read sees its changes, and those of all
// entries before it. Raft does not know enough until this node has caught up after its start. Until then, the leader is
// asked.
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
