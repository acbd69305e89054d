package read

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readFollowing runs commands here if this node has applied the leader's read index, and at the leader otherwise.
func (r *Reader) readFollowing(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error) {
	var point readindex.Point
	var err error
	switch {
	case r.Distance.Overlap() > 1: // a second round trip would cost more than sending the commands with the first
		var replies []fsm.Reply
		replies, point, err = r.readAtLeader(ctx, leader, changed, calls, scope, true)
		if point == (readindex.Point{}) {
			return replies, err
		}
	case r.Machine.Index() < r.Replica.Answered():
		point.Index = math.MaxUint64 // a read index would only show that this node is behind
	default:
		point, err = r.Index.FromLeader(ctx)
	}
	if err != nil {
		return nil, err
	}
	if r.Machine.Index() >= point.Index && !r.Replica.Quarantined() {
		replies, due := r.Machine.ReadSome(point.Now, rand.Uint64(), calls, scope.Limit())
		if due == 0 {
			return replies, nil
		}
	}
	// Followers learn late what has been committed if no other entry follows. The leader knows it.
	// It also has the right state if this node is quarantined.
	replies, _, err := r.readAtLeader(ctx, leader, changed, calls, scope, false)
	return replies, err
}

// readAtLeader has the leader run the commands. With orIndex, the leader answers with a read index instead if this node has applied
// that. readAtLeader gives up when changed is closed: then another node leads.
func (r *Reader) readAtLeader(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, scope fsm.ReadScope,
	orIndex bool) (replies []fsm.Reply, point readindex.Point, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.CommitTimeout)
	defer cancel()
	l := r.Peers.Link(leader)
	if l == nil {
		return nil, point, bus.ErrLinkDown
	}
	var e wire.Encoder
	kind := rpc.Read
	if orIndex && l.Peer.Supports() >= fsm.VersionReadOrIndex && !r.Replica.Quarantined() {
		kind = rpc.ReadOrIndex
		e.Uint(r.Machine.Index())
	}
	e.Uint(uint64(scope.Limit()))
	fsm.AppendCalls(&e, calls)
	appended := r.Index.AppendAsker(&e)
	if appended {
		fsm.AppendNoTouch(&e, calls)
	}
	type outcome struct {
		replies []fsm.Reply
		fates   fsm.Fates
		point   readindex.Point
		err     error
	}
	done := make(chan outcome, 1)
	l.Send(kind, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		o := outcome{replies: fsm.ReadReplies(&d)}
		if d.Left() > 0 {
			o.point = readindex.DecodePoint(&d)
		}
		o.fates = fsm.ReadFates(&d)
		o.err = cmp.Or(err, d.Err)
		done <- o
	})
	select {
	case o := <-done:
		o.fates.Tell(calls)
		return o.replies, o.point, o.err
	case <-changed:
		return nil, point, base.ErrNotLeader
	case <-ctx.Done():
		return nil, point, ctx.Err()
	}
}

func (r *Reader) handleRead(fields *wire.Decoder) bus.RespondFunc { return r.respondToRead(fields, 0) }

func (r *Reader) handleReadOrIndex(fields *wire.Decoder) bus.RespondFunc {
	return r.respondToRead(fields, fields.Uint())
}

func (r *Reader) respondToRead(fields *wire.Decoder, applied uint64) bus.RespondFunc {
	scope := fsm.ScopeOf(int(fields.Uint()))
	calls := fsm.ReadCalls(fields)
	from := readindex.ReadAsker(fields)
	from.Applied = applied
	fsm.ReadNoTouch(fields, calls)
	return func() ([]byte, error) {
		if !r.Leader.IsSelf() {
			return nil, base.ErrNotLeader
		}
		ctx, cancel := context.WithTimeout(context.Background(), r.CommitTimeout)
		defer cancel()
		fates := fsm.AskFates(calls)
		replies, point, err := r.readLeading(ctx, from, calls, scope)
		var e wire.Encoder
		fsm.AppendReplies(&e, replies)
		point.Encode(&e) // zero if there are replies
		fsm.AppendFates(&e, fates[:len(replies)])
		return e.Buf, err
	}
}
