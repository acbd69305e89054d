package readindex

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// FromLeader obtains a read point (the read index and the leader's time) from the leader, with one RPC that concurrent
// reads at this follower share. It does not retry.
func (x *Index) FromLeader(ctx context.Context) (Point, error) { return x.readIndexes.confirm(ctx) }

// Nudge makes the leader send entries to this follower at once for a short time, instead of batching them with a delay.
// It sends a read index request, which has that side effect, and ignores the response.
func (x *Index) Nudge() { x.requestReadIndex(func(Point, error) {}) }

// Timeout bounds a follower's wait for the leader's response to a read index request.
const Timeout = time.Second

// requestReadIndex sends the ReadIndex RPC to the leader, and calls done with the result. If the leader dies without
// responding, the waiting reads are failed by the change of leader or by expire.
func (x *Index) requestReadIndex(done func(Point, error)) {
	leader, _ := x.Leader.Current()
	l := x.Peers.Link(leader)
	if l == nil {
		done(Point{}, bus.ErrLinkDown)
		return
	}
	var e wire.Encoder
	x.AppendRequester(&e)
	l.Send(rpc.ReadIndex, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		point := DecodePoint(&d)
		if err == nil {
			err = d.Err
		}
		done(point, err)
	})
}

// Requester identifies a follower that asks the leader for a read index. It includes the follower's term, taken after
// the follower's reads had arrived. It is zero for the leader's own reads, and for a node of an older version.
type Requester struct {
	id      string
	term    uint64
	Applied uint64 // the follower's applied index, if it prefers to run the reads itself; otherwise 0
}

// AppendRequester appends this node's id and current term to e, for ReadRequester. It appends nothing and returns false
// if raft has not started.
func (x *Index) AppendRequester(e *wire.Encoder) (appended bool) {
	r := x.Group.Raft()
	if r != nil {
		e.String(x.NodeID)
		e.Uint(r.CurrentTerm())
	}
	return r != nil
}

// ReadRequester decodes what AppendRequester has written, and returns the zero Requester if the message has no more
// fields.
func ReadRequester(fields *wire.Decoder) Requester {
	if fields.Left() == 0 {
		return Requester{}
	}
	return Requester{id: fields.String(), term: fields.Uint()}
}

// AtLeader returns a read point at the leader, on behalf of the given requester. The point's index is committed, unless
// from.Applied is set: see ForRequester.
func (x *Index) AtLeader(ctx context.Context, from Requester) (Point, error) {
	point, _, err := x.ForRequester(ctx, from)
	return point, err
}

// ForRequester confirms this node's leadership and returns a read point that covers all commit offers made before the
// call (see package offer). readsLocally reports that the requester has applied the point's index or is about to, and
// should run the reads itself. Only in that case may the point's index be an offered one that might never commit;
// otherwise ForRequester waits until the offers are resolved.
func (x *Index) ForRequester(ctx context.Context, from Requester) (point Point, readsLocally bool, err error) {
	offers := x.Offers.Made()
	point, err = x.confirmed(ctx, from)
	if err != nil {
		return Point{}, false, err
	}
	committed := point.Index
	point.Index = max(committed, offers.Last())
	keepsUp := offers.Covers(from.id, committed) && from.Applied+usualLag >= committed
	commitsFirst := point.Index > committed && keepsUp
	if from.Applied > 0 && (from.Applied >= point.Index || commitsFirst) {
		return point, true, nil
	}
	if point.Index == committed {
		return point, false, nil
	}
	ctx, cancel := x.Leader.UntilChange(ctx)
	defer cancel()
	if err := x.Offers.Resolve(ctx, offers); err != nil {
		return Point{}, false, err
	}
	point.Index = x.Replica.LastCommand(x.Group.Raft())
	return point, false, nil
}

// usualLag is how many committed entries a follower may have left to apply when it asks for a read index, and still
// count as keeping up. A follower with a healthy disk stays within it.
const usualLag = 3

// confirmed confirms that this node still leads, and returns a read point at the last command that it knows to be
// committed. It asks a quorum, unless the requester's term already proves leadership.
func (x *Index) confirmed(ctx context.Context, from Requester) (Point, error) {
	if point, ok := x.provenBy(from); ok {
		return point, nil
	}
	return x.quorumReads.confirm(ctx)
}

// provenBy is confirmed for the case that needs no quorum round, and otherwise returns false.
func (x *Index) provenBy(from Requester) (Point, bool) {
	r := x.Group.Raft()
	if from.id == "" || !x.isQuorumWith(r, from.id, from.term) {
		return Point{}, false
	}
	return Point{x.Replica.LastCommand(r), x.Clocks.Now()}, true
}

// Hurry stops delaying entries to a follower that wants to serve reads, which it can only with the latest entries.
func (x *Index) Hurry(from Requester) {
	if x.Group.IsMember(from.id) {
		x.Transport.Hurry(from.id)
	}
}

// handleReadIndex answers a follower's request for a read index. Usually nothing has to be waited for, and it then
// answers on the link's goroutine, which saves waking another thread.
func (x *Index) handleReadIndex(fields *wire.Decoder, respond func([]byte, error)) {
	from := ReadRequester(fields)
	answer := func(point Point, err error) {
		var e wire.Encoder
		point.Encode(&e)
		respond(e.Buf, err)
	}
	switch {
	case fields.Err != nil:
		respond(nil, fields.Err)
		return
	case !x.Leader.IsSelf():
		respond(nil, base.ErrNotLeader)
		return
	}
	x.Hurry(from)
	offers := x.Offers.Made()
	if x.Group.CommitIndex() <= x.Machine.Index() { // otherwise provenBy reads the log, and may wait for the disk
		if point, ok := x.provenBy(from); ok && offers.Last() <= point.Index {
			answer(point, nil)
			return
		}
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), x.CommitTimeout)
		defer cancel()
		answer(x.AtLeader(ctx, from))
	}()
}
