package readindex

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// FromLeader asks the leader once, on behalf of all reads that wait at this follower.
func (x *Index) FromLeader(ctx context.Context) (Point, error) { return x.readIndexes.confirm(ctx) }

// Nudge makes the leader send this follower each entry at once for a while, as every question for a read index does.
func (x *Index) Nudge() { x.requestReadIndex(func(Point, error) {}) }

// Timeout bounds a follower's wait for a read index.
const Timeout = time.Second

// requestReadIndex asks the leader for a read index. If the leader has died
// without an answer, the change of leader or expire ends the RPC.
func (x *Index) requestReadIndex(done func(Point, error)) {
	leader, _ := x.Leader.Current()
	l := x.Peers.Link(leader)
	if l == nil {
		done(Point{}, bus.ErrLinkDown)
		return
	}
	var e wire.Encoder
	x.AppendAsker(&e)
	l.Send(rpc.ReadIndex, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		point := DecodePoint(&d)
		if err == nil {
			err = d.Err
		}
		done(point, err)
	})
}

// Asker is a follower that asks the leader on behalf of reads, with its term after they had arrived. It is empty for
// the leader's own reads, and for a node of an older version.
type Asker struct {
	id      string
	term    uint64
	Applied uint64 // its index, if it would rather run the reads itself; otherwise 0
}

// AppendAsker appends this node as an Asker, unless its raft has not started.
func (x *Index) AppendAsker(e *wire.Encoder) (appended bool) {
	r := x.Group.Raft()
	if r != nil {
		e.String(x.NodeID)
		e.Uint(r.CurrentTerm())
	}
	return r != nil
}

// ReadAsker reads what AppendAsker may have appended.
func ReadAsker(fields *wire.Decoder) Asker {
	if fields.Left() == 0 {
		return Asker{}
	}
	return Asker{id: fields.String(), term: fields.Uint()}
}

// AtLeader returns a read index at the leader. It is committed, unless the asker would rather run the reads itself.
func (x *Index) AtLeader(ctx context.Context, from Asker) (Point, error) {
	point, _, err := x.ForAsker(ctx, from)
	return point, err
}

// ForAsker is AtLeader, and reports whether the asker has the index or is about to, so that it can run the reads itself. Only then
// may the index be one that is merely offered, and that never commits.
func (x *Index) ForAsker(ctx context.Context, from Asker) (point Point, reaches bool, err error) {
	offers := x.Offers.Made()
	point, err = x.confirmed(ctx, from)
	if err != nil {
		return Point{}, false, err
	}
	committed := point.Index
	point.Index = max(committed, offers.Last())
	keepsUp := offers.Reach(from.id, committed) && from.Applied+usualLag >= committed
	commitsFirst := point.Index > committed && keepsUp
	if from.Applied > 0 && (from.Applied >= point.Index || commitsFirst) {
		return point, true, nil
	}
	if point.Index == committed {
		return point, false, nil
	}
	ctx, cancel := x.Leader.UntilChange(ctx)
	defer cancel()
	if err := x.Offers.Settle(ctx, offers); err != nil {
		return Point{}, false, err
	}
	point.Index = x.Replica.LastCommand(x.Group.Raft())
	return point, false, nil
}

// usualLag is how many committed entries a follower with a sound disk may not have applied when it asks.
const usualLag = 3

// confirmed returns the last command that this node knows to be committed, once it is sure that it still leads.
func (x *Index) confirmed(ctx context.Context, from Asker) (Point, error) {
	if r := x.Group.Raft(); from.id != "" && x.isQuorumWith(r, from.id, from.term) {
		return Point{x.Replica.LastCommand(r), x.Clocks.Now()}, nil
	}
	return x.quorumReads.confirm(ctx)
}

func (x *Index) handleReadIndex(fields *wire.Decoder) bus.RespondFunc {
	from := ReadAsker(fields)
	return func() ([]byte, error) {
		if !x.Leader.IsSelf() {
			return nil, base.ErrNotLeader
		}
		ctx, cancel := context.WithTimeout(context.Background(), x.CommitTimeout)
		defer cancel()
		if x.Group.IsMember(from.id) {
			x.Transport.Hurry(from.id) // it can answer reads only if it has the latest entries
		}
		point, err := x.AtLeader(ctx, from)
		var e wire.Encoder
		point.Encode(&e)
		return e.Buf, err
	}
}
