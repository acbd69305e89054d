package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readIndex says when a read is current: if it sees a state that includes the entry at index, at
// the leader's clock now.
type readIndex struct {
	index uint64
	now   fsm.Millis
}

func (p readIndex) encode(e *wire.Encoder) {
	e.Uint(p.index)
	e.Uint(uint64(p.now))
}

func decodeReadIndex(d *wire.Decoder) readIndex { return readIndex{d.Uint(), fsm.Millis(d.Uint())} }

// Read runs commands on a state that includes every write acknowledged before the call. For that
// the leader has asked a quorum, after the call, whether it still leads (Ongaro, "Consensus:
// Bridging Theory and Practice", section 6.4). Read returns one reply to each command, all from the
// same state. When the replies have reached limit bytes, it leaves out the rest. The caller owns
// the replies.
func (n *Node) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if err := n.commitSessionReads(ctx, calls); err != nil {
		return nil, err
	}
	start := time.Now()
	for {
		leader, changed := n.leader.current()
		var replies []fsm.Reply
		err := error(ErrNoLeader)
		switch {
		case !n.formed():
			err = ErrNotFormed
		case leader == n.identity.NodeID:
			replies, _, err = n.readLeading(ctx, asker{}, calls, limit)
		case leader != "":
			replies, err = n.readFollowing(ctx, leader, changed, calls, limit)
		}
		if err == nil || err == ErrDiskFull {
			return replies, err
		}
		// Reads have no effect, so it is always right to try again.
		if time.Since(start) <= n.config.CommitTimeout {
			ended := n.leader.waitChange(ctx, changed, 5*time.Millisecond)
			if ended == nil && !n.isClosing() {
				continue
			}
		}
		if errors.Is(err, ErrNotFormed) && n.forming() {
			return nil, ErrNotFormed
		}
		return nil, ErrNoLeader
	}
}

// ReadLocal runs commands on this node's copy as it is, at this node's clock. On a quarantined node
// it does the same as Read.
func (n *Node) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if n.awaitsSeed() { // it must not wait: the caller may have checked its client's rights without the seed's users
		return nil, ErrNotFormed
	}
	if n.quarantine.on() {
		return n.Read(ctx, calls, limit)
	}
	replies, _ := n.machine.ReadSome(n.now(), rand.Uint64(), calls, limit)
	return replies, nil
}

// readLeading returns the replies, or only the read index if the asker has applied that.
func (n *Node) readLeading(ctx context.Context, from asker, calls []fsm.Call, limit int) (replies []fsm.Reply, only readIndex, err error) {
	for {
		point, err := n.readIndexFor(ctx, from)
		if err != nil {
			return nil, only, err
		}
		if from.applied > 0 && from.applied >= point.index {
			return nil, point, nil
		}
		if err := n.waitApplied(ctx, point.index, 0); err != nil {
			return nil, only, err
		}
		replies, due := n.machine.ReadSome(point.now, rand.Uint64(), calls, limit)
		if due == 0 {
			return replies, only, nil
		}
		// The key's deadline has passed, but no entry has removed the key yet.
		if n.diskMonitor.noMajorityHasRoom.Load() {
			replies, err = n.readWithFullDisks(point.now, calls, limit)
			return replies, only, err
		}
		n.proposer.wantReap()
		reaped, cancel := context.WithTimeout(ctx, clockInterval) // if the clocks are set back, it is no longer due
		err = n.waitApplied(reaped, 0, due)
		cancel()
		if err != nil {
			return nil, only, err
		}
	}
}

// readWithFullDisks answers calls of which some meet an expired key, while no entry can remove it. Those
// are refused: to answer that the key is gone would be wrong, because the next leader's clock may be
// behind. The others may come from other clients of an agent, so they get their replies, unless all are one transaction.
func (n *Node) readWithFullDisks(now fsm.Millis, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if fsm.ScopeOf(limit).Transaction {
		return nil, ErrDiskFull
	}
	refusal := fsm.ErrorReply(fsm.NewError(ErrDiskFull.Code(), ErrDiskFull.Error()))
	return n.machine.ReadOrRefuse(now, rand.Uint64(), calls, limit, refusal), nil
}

// waitApplied is progress.wait with the commit timeout.
func (n *Node) waitApplied(ctx context.Context, index uint64, clock fsm.Millis) error {
	if n.machine.Index() >= index && n.machine.Clock() >= clock {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	return n.progress.wait(ctx, n.machine, index, clock)
}

func (n *Node) readGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.AsRead()
	}
	return n.Read(ctx, calls, limit)
}

// readIndex returns the point at which a read is current.
func (n *Node) readIndex(ctx context.Context) (readIndex, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	for {
		leader, changed := n.leader.current()
		var point readIndex
		err := error(ErrNoLeader)
		switch leader {
		case n.identity.NodeID:
			point, err = n.quorumReads.confirm(ctx)
		case "":
		default:
			point, err = n.readIndexes.confirm(ctx)
		}
		if err == nil {
			return point, nil
		}
		if n.leader.waitChange(ctx, changed, 5*time.Millisecond) != nil {
			return readIndex{}, ErrNoLeader
		}
	}
}

// catchUp waits until this node has applied every write acknowledged before the call.
func (n *Node) catchUp(ctx context.Context) error {
	point, err := n.readIndex(ctx)
	if err != nil {
		return err
	}
	if err := n.progress.wait(ctx, n.machine, point.index, 0); err != nil {
		return ErrNoLeader
	}
	return nil
}
