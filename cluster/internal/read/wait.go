package read

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Wait counts the disks that hold every write acknowledged before the call: here is 1 if this node's disk does, and
// others is the number of other voters whose disks do. It returns when the counts reach wantHere and wantOthers, or
// when ctx ends.
func (r *Reader) Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error) {
	point, err := r.Index.Current(ctx)
	if err != nil {
		return 0, 0, err
	}
	has := func(s peerstatus.LogState) bool {
		// If a log's last entry is of the current term and not before the read index, the log contains the entry at the
		// read index (Raft's log matching property).
		stored := s.LastTerm == r.Group.Raft().CurrentTerm() && s.LastIndex >= point.Index
		return stored || s.Applied >= point.Index
	}
	for {
		if own, err := r.PeerStatus.Own(); err == nil && has(own) {
			here = 1
		}
		others = 0
		voters, majority := r.Group.OtherVoters()
		if wantOthers > majority {
			r.Transport.Hurry(voters...)
		}
		round, cancel := context.WithTimeout(r.Ctx, r.Scaled(bus.QueryTimeout))
		for _, answer := range bus.CallAll(round, r.Peers.Links(voters), rpc.LogState, nil) {
			if state, err := peerstatus.Decode(answer); err == nil && has(state) {
				others++
			}
		}
		cancel()
		enough := here >= wantHere && others >= wantOthers
		if enough || ctx.Err() != nil {
			return here, others, nil
		}
		ctxtime.Sleep(ctx, 5*time.Millisecond)
	}
}

// settleTimeout is how long Settle waits for each other node to apply the latest writes.
const settleTimeout = time.Second

// Settle waits until every node that this one has a link to has applied all writes acknowledged before the call. It
// skips nodes that take longer than settleTimeout. Its only error is outbox.ErrUncertain, because it follows a command
// that has already run.
func (r *Reader) Settle(ctx context.Context) error {
	point, err := r.Index.Current(ctx)
	if err != nil {
		return outbox.ErrUncertain
	}
	if err := r.Replica.Wait(ctx, point.Index, 0); err != nil {
		return outbox.ErrUncertain
	}
	var wg sync.WaitGroup
	for _, l := range r.Peers.AllLinks() {
		wg.Go(func() { r.awaitApplied(ctx, l.Peer.NodeID, point.Index) })
	}
	wg.Wait()
	return nil
}

// awaitApplied polls the node id until it has applied index. It gives up if the link is down, the node does not
// respond, or settleTimeout passes.
func (r *Reader) awaitApplied(ctx context.Context, id string, index uint64) {
	deadline := time.Now().Add(r.Scaled(settleTimeout))
	for ctx.Err() == nil && time.Now().Before(deadline) {
		l := r.Peers.Link(id)
		if l == nil {
			return
		}
		state, err := peerstatus.Ask(l, r.Scaled(settleTimeout))
		if err != nil || state.Applied >= index {
			return
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// AwaitChanged waits until the cluster.Listener has been told of the key changes of every write that this node has
// answered. A write's reply precedes that notification: at the leader by a moment, and at a follower by as long as it
// takes to apply the entry. forAgents is the index of the latest entry whose replies this node has passed to an agent.
// AwaitChanged fails at once on a node that is quarantined or far behind.
func (r *Reader) AwaitChanged(ctx context.Context, forAgents uint64) error {
	applied := r.Machine.Index()
	if r.Replica.Quarantined() || r.Replica.Behind(applied) {
		return outbox.ErrUncertain
	}
	index := max(applied, r.Replica.Answered(), forAgents)
	if applied < index {
		r.hurryCommit(ctx)
	}
	return r.Replica.WaitSettled(ctx, index)
}

// CatchUp waits until this node has applied every write acknowledged before the call, and has told the cluster.Listener
// of their events and key changes. It returns a log index up to which the Listener has had all events, or 0 at a
// quarantined node, which may have reported none. It fails with base.ErrLoading if the node is loading or too slow.
func (r *Reader) CatchUp(ctx context.Context) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.CommitTimeout)
	defer cancel()
	point, err := r.Index.Current(ctx)
	switch {
	case err != nil && r.Replica.Loading():
		return 0, base.ErrLoading
	case err != nil:
		return 0, err
	case r.Replica.Quarantined():
		return 0, nil
	}
	if r.Machine.Index() < point.Index && !r.Leader.IsSelf() && !r.Replica.Loading() {
		r.hurryCommit(ctx)
	}
	if r.Replica.WaitSettled(ctx, point.Index) != nil {
		return 0, base.ErrLoading
	}
	return point.Index, nil
}

// hurryCommit makes this follower learn the leader's commit index promptly, by writing an empty transaction. Raft would
// otherwise send the commit index only with the next entry, or after 50 ms or more.
func (r *Reader) hurryCommit(ctx context.Context) {
	r.Index.Nudge()
	r.Outbox.Write(ctx, []fsm.Request{{Multi: true}}, 0)
}
