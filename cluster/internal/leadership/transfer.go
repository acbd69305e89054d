package leadership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
)

// Transfer moves leadership from this node to another, or asks the leader for it.
type Transfer struct {
	*Deps

	transferring base.Mutex // locked while raft hands over, and for good after Stop
	leaving      base.Mutex // locked while the goroutine of leaveQuarantined runs
	leftForClock time.Time  // the last try of leaveToBetterClock, which alone uses it
}

// ToBest hands leadership to the voter that is the best successor, if this node leads.
// Requests wait meanwhile. It returns when ctx ends even if raft has not answered, which it does not while its disk hangs.
func (t *Transfer) ToBest(ctx context.Context) error {
	outcome := make(chan error, 1)
	go func() { outcome <- t.toBest(ctx) }()
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return fmt.Errorf("transfer leadership: %w", ctx.Err())
	}
}

// toBest begins no attempt after ctx has ended.
func (t *Transfer) toBest(ctx context.Context) error {
	why := "shutdown"
	if t.Replica.Quarantined() {
		why = "quarantine"
	}
	for {
		_, changed := t.Leader.Current()
		if r := t.Group.Raft(); r == nil || r.State() != raft.Leader {
			return nil
		}
		others, _ := t.Group.OtherVoters()
		id := t.lastingSuccessor(others)
		if id == "" {
			return errors.New("no other voter is reachable")
		}
		err := t.transferTo(id, why)
		if err == nil {
			t.Leader.WaitChange(ctx, changed, t.ElectionTimeout)
			return nil
		}
		if t.Leader.WaitChange(ctx, changed, 5*time.Millisecond) != nil {
			return fmt.Errorf("transfer leadership to %s: %w", id, err)
		}
	}
}

// Within is like ToBest with a time limit, but waits for the end of its last attempt.
func (t *Transfer) Within(d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return t.toBest(ctx)
}

var (
	// ErrLeads is the answer of Lead at the leader, in Redis's words.
	ErrLeads = outbox.NewError("ERR", "You should send CLUSTER FAILOVER to a replica")

	// ErrNotVoter is the answer of Lead at a node that is not a voter, or not yet.
	ErrNotVoter = outbox.NewError("ERR", "this node is not a voter, and cannot lead")

	// ErrUnfit is the answer of Lead at a node whose disk is full or has stalled.
	ErrUnfit = outbox.NewError("ERR", "this node's disk is full or has stalled, and it cannot lead")

	errGone = outbox.NewError("ERR", "this node's data directory was deleted or moved, and it cannot lead")
)

// Lead makes the leader hand over to this node. It returns when this node leads, or after the
// commit timeout. Requests wait meanwhile.
func (t *Transfer) Lead(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.CommitTimeout)
	defer cancel()
	asked := false // a leader may have got the request, and may still hand over
	for first := true; ; first = false {
		leader, changed := t.Leader.Current()
		err := t.checkCandidate(ctx, leader)
		switch {
		case !first && leader == t.NodeID:
			return nil
		case asked && err != nil:
			return outbox.ErrUncertain
		case err != nil:
			return err
		}
		wait := route.Retry
		if l := t.Peers.Link(leader); l != nil {
			asked = true
			var e wire.Encoder
			e.String(t.NodeID)
			if _, err := l.Call(rpc.Lead, e.Buf, 2*t.ElectionTimeout); err == nil {
				wait = t.ElectionTimeout
			}
		}
		t.Leader.WaitChange(ctx, changed, wait)
	}
}

// checkCandidate returns why this node cannot ask a leader to hand over, or nil.
func (t *Transfer) checkCandidate(ctx context.Context, leader string) error {
	switch {
	case !t.Group.IsVoter():
		return ErrNotVoter
	case t.Dir.Health.Gone() != nil:
		return errGone
	case t.Dir.Health.Unfit() != nil:
		return ErrUnfit
	case leader == t.NodeID:
		return ErrLeads
	case t.Replica.Quarantined():
		return base.ErrDiverged
	case ctx.Err() != nil || t.IsClosing():
		return outbox.ErrNoLeader
	}
	return nil
}

func (t *Transfer) handleLead(fields *wire.Decoder) bus.RespondFunc {
	id := fields.String()
	return func() ([]byte, error) { return nil, t.transferTo(id, "requested") }
}

// transferTo hands leadership to another voter, and returns when raft has done so or has given up.
//
// While raft shuts down it may accept a transfer and never answer. So Stop locks transferring
// first, and never unlocks it.
//
// During a transfer raft takes no entries until the next leader's log has all of them. If two
// transfers in a row time out in this wait, raft may never take entries again. So keepsUp waits for
// that log first.
func (t *Transfer) transferTo(id, why string) error {
	select {
	case t.transferring <- struct{}{}:
		defer t.transferring.Unlock()
	case <-t.Ctx.Done():
		return outbox.ErrClosed
	}
	r := t.Group.Raft()
	if r == nil || r.State() != raft.Leader {
		return base.ErrNotLeader
	}
	server, ok := t.Group.Member(id)
	if !ok || server.Suffrage != raft.Voter {
		return ErrNotVoter
	}
	t.Log.Info("transferring leadership", "to", id, "reason", why)
	t.History.HandingOver(why, 0)
	t.Transport.Hurry(id)
	if !t.keepsUp(r, id) {
		return errBehind
	}
	err := r.LeadershipTransferToServer(server.ID, server.Address).Error()
	go t.watchTransfer(r)
	return err
}

// ErrTransferStuck ends a leader that cannot finish a leadership transfer. The node is sound, and can be opened again at once.
var ErrTransferStuck = errors.New("a leadership transfer is stuck and blocks all writes")

// watchTransfer ends the node if raft never finishes a transfer that it has answered for (hashicorp/raft#696). Its goroutine
// can block for good on the channel of a replication that has ended. Raft then refuses every entry and every further transfer,
// in later terms too, and offers no way to reset that. So the watch lasts until this node, as leader, gets an entry accepted.
func (t *Transfer) watchTransfer(r consensus.Raft) {
	var refused time.Time // since when, without a break
	for ctxtime.Sleep(t.Ctx, t.ElectionTimeout) {
		select { // a later transfer refuses entries too, so the probe waits for its end
		case t.transferring <- struct{}{}:
			t.transferring.Unlock()
		case <-t.Ctx.Done():
			return
		}
		if r.State() != raft.Leader {
			refused = time.Time{}
			continue
		}
		err := r.Barrier(0).Error()
		switch {
		case err == nil:
			return
		case !errors.Is(err, raft.ErrLeadershipTransferInProgress):
			refused = time.Time{}
		case refused.IsZero():
			refused = time.Now()
		case time.Since(refused) > 2*t.DeliveryTimeout(): // a TimeoutNow to a silent node takes one
			t.Fail(ErrTransferStuck)
			return
		}
	}
}

var errBehind = errors.New("its log is behind the leader's")

// keepsUp waits until a node's log has everything that this leader's log has now. It gives up after
// an election timeout.
func (t *Transfer) keepsUp(r consensus.Raft, id string) bool {
	term, last := r.CurrentTerm(), r.LastIndex()
	ctx, cancel := context.WithTimeout(t.Ctx, t.ElectionTimeout)
	defer cancel()
	for {
		_, changed := t.Leader.Current()
		if l := t.Peers.Link(id); l != nil {
			state, err := standing.Ask(l, t.ElectionTimeout)
			if err == nil && state.LastTerm == term && state.LastIndex >= last {
				return true
			}
		}
		if r.State() != raft.Leader || t.Leader.WaitChange(ctx, changed, 5*time.Millisecond) != nil {
			return false
		}
	}
}

// Stop waits for a running transfer, and allows no other. It must precede the shutdown of raft.
func (t *Transfer) Stop() { t.transferring.Lock() }
