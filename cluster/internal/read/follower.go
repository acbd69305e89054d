package read

import (
	"cmp"
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/routes"
)

// readAsFollower runs read-only commands on this node's copy if it has applied the leader's read index, and at the
// leader otherwise. It gives up when changed is closed, which signals a change of leader.
func (r *Reader) readAsFollower(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, scope fsm.ReadScope) (readResult, error) {
	var got readResult
	var ran bool
	switch {
	case prefersCopy(calls):
		got, ran = r.readAfterWait(ctx, calls, scope)
		r.Routes.Add(routes.ReadIndex, len(calls), len(got.replies))
	case r.Distance.Plan().Distant, r.copyLagged.Load():
		// Sending the commands with the index request is cheaper than a second round trip to a distant leader, or than
		// a second RPC that is likely to be needed.
		answer, err := r.readAtLeader(ctx, leader, changed, calls, scope, true)
		if err != nil || answer.runAt == (readindex.Point{}) {
			r.Routes.Add(routes.ForwardedRead, len(calls), len(answer.replies))
			return answer, err
		}
		r.awaitOffered(ctx, answer.runAt.Index)
		got, ran = r.readHere(ctx, answer.runAt, calls, scope)
		r.Routes.Add(routes.ReadOrIndex, len(calls), len(got.replies))
	case r.Machine.Index() >= r.Replica.Answered():
		// Ask the leader for a read index only if this node has applied the writes that it has answered to its own
		// clients. Otherwise its copy is known to be too old for the read.
		point, err := r.Index.FromLeader(ctx)
		if err != nil {
			r.Routes.Add(routes.ReadIndex, len(calls), 0)
			return readResult{}, err
		}
		got, ran = r.readHere(ctx, point, calls, scope)
		r.Routes.Add(routes.ReadIndex, len(calls), len(got.replies))
	}
	r.copyLagged.Store(!ran)
	if ran {
		return got, nil
	}
	// Fall back to the leader. A follower learns of a commit late if no other entry follows, whereas the leader knows
	// it at once. The leader also has the correct state if this node is quarantined.
	got, err := r.readAtLeader(ctx, leader, changed, calls, scope, false)
	r.Routes.Add(routes.ForwardedRead, len(calls), len(got.replies))
	return got, err
}

// readHere runs read-only commands on this follower's copy. ran is false if the copy has not applied the read index in
// point, has dropped its keys or is quarantined, or if a command meets an expired key that no entry has removed yet.
func (r *Reader) readHere(ctx context.Context, point readindex.Point, calls []fsm.Call, scope fsm.ReadScope) (got readResult, ran bool) {
	if r.Machine.Index() >= point.Index && !r.Replica.Quarantined() {
		replies, index, due := r.readCopy(ctx, point.Now, calls, scope)
		if due == 0 && index >= point.Index {
			return readResult{replies: replies, index: index}, true
		}
	}
	return readResult{}, false
}

// prefersCopy reports whether a follower should wait for its copy, instead of passing the calls to the leader. The leader
// applies no entry while it runs a read, so a large one would delay the writes of all nodes.
func prefersCopy(calls []fsm.Call) bool {
	return fsm.IsLargeRead(calls) || slices.ContainsFunc(calls, func(call fsm.Call) bool { return call.Monitored })
}

// copyTimeout is how long Reader.readAfterWait waits for the copy. It is far above the delay with which a follower learns of
// a commit.
const copyTimeout = time.Second

// readAfterWait is like readHere, but obtains the read index itself, and waits until the copy has applied it and the
// entry that removes any expired key that the commands meet.
func (r *Reader) readAfterWait(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) (got readResult, ran bool) {
	if r.Replica.Quarantined() || r.Replica.Behind(r.Machine.Index()) {
		return readResult{}, false
	}
	point, err := r.Index.FromLeader(ctx)
	if err != nil || !r.awaitCopy(ctx, point.Index, 0) {
		return readResult{}, false
	}
	replies, index, due := r.readCopy(ctx, point.Now, calls, scope)
	if due == 0 {
		return readResult{replies: replies, index: index}, index >= point.Index
	}
	if !r.awaitCopy(ctx, index+1, due) {
		return readResult{}, false
	}
	return r.readHere(ctx, point, calls, scope)
}

// awaitCopy reports whether the copy has reached a log index and a time within copyTimeout.
func (r *Reader) awaitCopy(ctx context.Context, index uint64, clock fsm.Millis) bool {
	ctx, cancel := context.WithTimeout(ctx, r.Scaled(copyTimeout))
	defer cancel()
	return r.Replica.Wait(ctx, index, clock) == nil && !r.Replica.Quarantined()
}

// awaitOffered waits until this node has applied index, an entry whose commit the leader has offered (see package
// offer). It waits at most one round trip, which is what asking the leader again would take.
func (r *Reader) awaitOffered(ctx context.Context, index uint64) {
	if r.Machine.Index() >= index {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.Distance.RoundTrip())
	defer cancel()
	r.Replica.Wait(ctx, index, 0)
}

// readAtLeader sends read-only commands to the leader to run. With orIndex, the leader instead returns a read index and
// its time (a readindex.Point), without running the commands, if this node has applied that index or is about to.
// readAtLeader gives up when changed is closed, which signals a change of leader.
func (r *Reader) readAtLeader(ctx context.Context, leader string, changed <-chan struct{}, calls []fsm.Call, scope fsm.ReadScope,
	orIndex bool) (readResult, error) {
	ctx, cancel := context.WithTimeout(ctx, r.CommitTimeout)
	defer cancel()
	l := r.Peers.Link(leader)
	if l == nil {
		return readResult{}, bus.ErrLinkDown
	}
	var e wire.Encoder
	kind := rpc.Read
	if orIndex && l.Peer.Supports() >= fsm.VersionReadOrIndex && !r.Replica.Quarantined() {
		kind = rpc.ReadOrIndex
		e.Uint(r.Machine.Index())
	}
	e.Uint(uint64(scope.Limit()))
	fsm.AppendCalls(&e, calls)
	appended := r.Index.AppendRequester(&e)
	if !appended {
		return readResult{}, base.ErrNotLeader // without the fields that follow, the calls would run with every permission
	}
	fsm.AppendReaders(&e, calls)
	type result struct {
		readResult
		outcomes fsm.Fates
		err      error
	}
	done := make(chan result, 1)
	l.Send(kind, e.Buf, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		var o result
		o.replies = fsm.ReadReplies(&d)
		if d.Left() > 0 {
			o.runAt = readindex.DecodePoint(&d)
		}
		o.outcomes = fsm.ReadFates(&d)
		if d.Left() > 0 {
			o.index = d.Uint()
		}
		o.err = cmp.Or(err, d.Err)
		done <- o
	})
	select {
	case o := <-done:
		o.outcomes.Tell(calls)
		return o.readResult, o.err
	case <-changed:
		return readResult{}, base.ErrNotLeader
	case <-ctx.Done():
		return readResult{}, ctx.Err()
	}
}

func (r *Reader) handleRead(fields *wire.Decoder) bus.RespondFunc { return r.respondToRead(fields, 0) }

func (r *Reader) handleReadOrIndex(fields *wire.Decoder) bus.RespondFunc {
	return r.respondToRead(fields, fields.Uint())
}

func (r *Reader) respondToRead(fields *wire.Decoder, applied uint64) bus.RespondFunc {
	scope := fsm.ScopeOf(int(fields.Uint()))
	calls := fsm.ReadCalls(fields)
	from := readindex.ReadRequester(fields)
	from.Applied = applied
	fsm.ReadReaders(fields, calls)
	return func() ([]byte, error) {
		if !r.Leader.IsSelf() {
			return nil, base.ErrNotLeader
		}
		if applied > 0 && !r.Distance.Plan().Distant {
			r.Index.Hurry(from)
		}
		ctx, cancel := context.WithTimeout(context.Background(), r.CommitTimeout)
		defer cancel()
		outcomes := fsm.AskFates(calls)
		got, err := r.readAsLeader(ctx, from, calls, scope)
		var e wire.Encoder
		fsm.AppendReplies(&e, got.replies)
		got.runAt.Encode(&e)
		fsm.AppendFates(&e, outcomes[:len(got.replies)])
		e.Uint(got.index)
		return e.Buf, err
	}
}
