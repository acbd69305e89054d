package read

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Wait returns on which disks every write is that was acknowledged before the call: here is 1 if it is on that of this node,
// and others is the number of other voters. It returns when there are as many as wanted, or when ctx ends.
func (r *Reader) Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error) {
	point, err := r.Index.Current(ctx)
	if err != nil {
		return 0, 0, err
	}
	has := func(s standing.LogState) bool {
		// If a log's last entry is of the current term and not before the read point, the log
		// has the entry (Raft's log matching property).
		stored := s.LastTerm == r.Group.Raft().CurrentTerm() && s.LastIndex >= point.Index
		return stored || s.Applied >= point.Index
	}
	for {
		if own, err := r.Standings.Own(); err == nil && has(own) {
			here = 1
		}
		others = 0
		voters, majority := r.Group.OtherVoters()
		if wantOthers > majority {
			r.Transport.Hurry(voters...)
		}
		round, cancel := context.WithTimeout(r.Ctx, r.Scaled(bus.ProbeTimeout))
		for _, answer := range bus.CallAll(round, r.Peers.Links(voters), rpc.LogState, nil) {
			if state, err := standing.Decode(answer); err == nil && has(state) {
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

// settleTimeout is how long Settle waits for one node.
const settleTimeout = time.Second

// Settle returns when every node that this one has a link to has applied all writes acknowledged
// before the call. It leaves out nodes that do not answer for settleTimeout. Its error is ErrUncertain,
// because it follows a command that has run.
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

// awaitApplied returns when a node has applied an index, has no link, or has taken settleTimeout.
func (r *Reader) awaitApplied(ctx context.Context, id string, index uint64) {
	deadline := time.Now().Add(r.Scaled(settleTimeout))
	for ctx.Err() == nil && time.Now().Before(deadline) {
		l := r.Peers.Link(id)
		if l == nil {
			return
		}
		state, err := standing.Ask(l, r.Scaled(settleTimeout))
		if err != nil || state.Applied >= index {
			return
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// AwaitChanged returns when the listener has heard of the changes of every write that this node has answered. A node answers before
// that: the leader a moment, and a follower for as long as it takes to apply the entry itself. It fails at once on a node whose
// state cannot be trusted or lies far behind. forAgents is the latest entry whose replies an agent has got here.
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

// hurryCommit makes a follower learn what is committed. Raft says so only with the next entry, or after 50 ms and more, so this
// writes an empty transaction.
func (r *Reader) hurryCommit(ctx context.Context) {
	r.Index.Nudge()
	r.Outbox.Write(ctx, []fsm.Request{{Multi: true}}, 0)
}
