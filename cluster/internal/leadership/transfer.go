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
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
)

// Transfer moves leadership from this node to another voter, or asks the leader to move it to this node.
type Transfer struct {
	*Deps

	transferring       base.Mutex // held while Raft transfers leadership, and forever after Stop
	quarantineHandover base.Mutex // held while the goroutine of handOverForQuarantine runs
	lastClockHandover  time.Time  // time of the last attempt of handOverForClockSkew, the only user of this field
}

// ToBest hands leadership to the voter that is the best successor, if this node leads. Client requests wait during the
// transfer. ToBest returns when ctx ends even if Raft has not answered, as happens while the disk hangs.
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

// toBest retries the transfer to the best successor until this node has stopped leading or no successor is reachable.
// It starts no retry after ctx has ended, but does not interrupt a running attempt.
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

// Within hands leadership to the best successor like ToBest, and retries for the duration d. Unlike ToBest, it waits
// for its last attempt to finish.
func (t *Transfer) Within(d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return t.toBest(ctx)
}

var (
	// ErrLeads is returned by Transfer.Lead at a node that already leads. The text is Redis's.
	ErrLeads = outbox.NewError("ERR", "You should send CLUSTER FAILOVER to a replica")

	// ErrNotVoter is returned by Transfer.Lead at a node that is not a voter, or not yet.
	ErrNotVoter = outbox.NewError("ERR", "this node is not a voter, and cannot lead")

	// ErrUnfit is returned by Transfer.Lead at a node whose disk is full or has stalled.
	ErrUnfit = outbox.NewError("ERR", "this node's disk is full or has stalled, and it cannot lead")

	errGone = outbox.NewError("ERR", "this node's data directory was deleted or moved, and it cannot lead")
)

// Lead asks the leader to hand leadership to this node, for CLUSTER FAILOVER. It returns nil once this node leads, and
// gives up after the commit timeout. A failure after a request was sent is outbox.ErrUncertain, because the transfer
// may still happen. Client requests wait during the transfer.
func (t *Transfer) Lead(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.CommitTimeout)
	defer cancel()
	asked := false // set once a leader may have received the request, and so may still hand over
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
		wait := route.RetryInterval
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

// transferTo hands leadership to the voter id, and returns when Raft has done so or has given up. why is the reason for
// the log and the timeline of events.
//
// While Raft shuts down, it may accept a transfer and never answer. Stop therefore locks the mutex transferring first,
// and never unlocks it.
//
// During a transfer Raft accepts no entries until the successor's log is complete. If two transfers in a row time out
// in this wait, Raft may never accept entries again. transferTo therefore waits for the successor's log itself
// (awaitCaughtUp) before it calls Raft.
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
	t.Timeline.HandingOver(why, 0)
	t.Transport.Hurry(id)
	if !t.awaitCaughtUp(r, id) {
		return errBehind
	}
	err := r.LeadershipTransferToServer(server.ID, server.Address).Error()
	go t.watchTransfer(r)
	return err
}

// ErrTransferStuck is the failure that stops a leader whose leadership transfer never finishes. The node's data is
// intact, and the node can be opened again at once.
var ErrTransferStuck = errors.New("a leadership transfer is stuck and blocks all writes")

// watchTransfer stops the node if Raft never finishes a transfer whose result it has already returned
// (hashicorp/raft#696). Raft's transfer goroutine can block forever on the channel of a replication that has ended.
// Raft then refuses every entry and every further transfer, in later terms too, and offers no way to reset that. The
// watch therefore lasts until this node, as leader, gets an entry accepted.
func (t *Transfer) watchTransfer(r consensus.Raft) {
	var refused time.Time // start of the current unbroken run of refused entries; zero if there is none
	for ctxtime.Sleep(t.Ctx, t.ElectionTimeout) {
		select { // wait for any later transfer to end, because Raft rightly refuses entries during it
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
		case time.Since(refused) > 2*t.DeliveryTimeout():
			// Raft has refused entries for two delivery timeouts, so the transfer is stuck. One timeout would prove
			// nothing, because a transfer whose TimeoutNow goes to a silent node legitimately takes that long.
			t.Fail(ErrTransferStuck)
			return
		}
	}
}

var errBehind = errors.New("its log is behind the leader's")

// awaitCaughtUp waits until the log of the node id has every entry that this leader's log has at the time of the call. It
// returns false after an election timeout, or if this node stops leading.
func (t *Transfer) awaitCaughtUp(r consensus.Raft, id string) bool {
	term, last := r.CurrentTerm(), r.LastIndex()
	ctx, cancel := context.WithTimeout(t.Ctx, t.ElectionTimeout)
	defer cancel()
	for {
		_, changed := t.Leader.Current()
		if l := t.Peers.Link(id); l != nil {
			state, err := peerstatus.Ask(l, t.ElectionTimeout)
			if err == nil && state.LastTerm == term && state.LastIndex >= last {
				return true
			}
		}
		if r.State() != raft.Leader || t.Leader.WaitChange(ctx, changed, 5*time.Millisecond) != nil {
			return false
		}
	}
}

// Stop waits for a running transfer to finish, and blocks all later ones. It must be called before Raft shuts down.
func (t *Transfer) Stop() { t.transferring.Lock() }
