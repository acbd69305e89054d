package cluster

import (
	"context"
	"time"

	"holdfast/fsm"
)

// Write replicates a group of requests in one log entry, and returns one reply to each, in order. Reads may
// stand between the writes. Each sees the writes before it, and none behind it.
//
// If the replies would have more than limit bytes, Write runs only the first requests, at least one. It
// may do so for other reasons as well: see SplitTouches. An error holds for the whole group: after
// ErrUncertain, each request may or may not have run; after any other error, none has run. Write keeps
// no reference to the group.
func (n *Node) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if len(group) > 1 {
		together, _ := n.SplitTouches(group, limit)
		group = group[:together]
	}
	if touched, err := n.readTouches(ctx, group, limit); err != nil || len(touched) > 0 {
		return touched, err
	}
	count, refusal := n.screen(ctx, group, false)
	if count == 0 {
		return []fsm.Reply{refusal}, nil
	}
	// While this node catches up, a thread of low priority has the lock of the machine most of the time.
	length, replyBytes := n.machine.GroupLength(group[:count], limit, !n.behind(n.machine.Index()))
	group = group[:length]
	// A leader of version 1 ignores the reads. They would wait until this node applies the entry.
	same := sameKind(group)
	if same < len(group) && n.leaderSupports() < fsm.Version2 {
		group = group[:same]
	}
	if same == len(group) && group[0].Read {
		return n.readGroup(ctx, group, limit)
	}
	replies, err := n.outbox.Write(ctx, group, replyBytes)
	if err == ErrNoLeader && n.forming() {
		err = ErrNotFormed
	}
	return replies, err
}

// sameKind returns how many of the first requests are all reads, or all writes.
func sameKind(group []fsm.Request) int {
	for i, r := range group {
		if r.Read != group[0].Read {
			return i
		}
	}
	return len(group)
}

func (n *Node) readGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.Calls[0]
	}
	return n.Read(ctx, calls, limit)
}

// Wait returns on which disks every write is that was acknowledged before the call: here is 1 if it is on that of this node,
// and others is the number of other voters. It returns when there are as many as wanted, or when ctx ends.
func (n *Node) Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error) {
	point, err := n.readIndex(ctx)
	if err != nil {
		return 0, 0, err
	}
	r := n.raft()
	has := func(s logState) bool {
		// If a log's last entry is of the current term and not before the read point, the log
		// has the entry (Raft's log matching property).
		return s.applied >= point.index || s.lastTerm == r.CurrentTerm() && s.lastIndex >= point.index
	}
	for {
		if own, err := n.logState(); err == nil && has(own) {
			here = 1
		}
		others = 0
		voters, majority := n.otherVoters()
		if wantOthers > majority {
			n.transport.pacing.need(voters...)
		}
		round, cancel := context.WithTimeout(n.ctx, probeTimeout)
		for _, answer := range callAll(round, n.peers.links(voters), rpcLogState, nil) {
			if state, err := decodeLogState(answer); err == nil && has(state) {
				others++
			}
		}
		cancel()
		if here >= wantHere && others >= wantOthers || ctx.Err() != nil {
			return here, others, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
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

// Snapshot returns a snapshot of this node's keyspace. It has every write acknowledged before the
// call. Writes go on meanwhile. The caller releases it.
func (n *Node) Snapshot(ctx context.Context) (*fsm.Snapshot, error) {
	if n.quarantine.on() {
		return nil, errDiverged
	}
	return n.freeze(ctx)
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

func (n *Node) freeze(ctx context.Context) (*fsm.Snapshot, error) {
	if err := n.catchUp(ctx); err != nil {
		return nil, err
	}
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	return n.machine.Snapshot(), nil
}

// Digest returns a hash of this node's keyspace, with every write acknowledged before the call.
func (n *Node) Digest(ctx context.Context) (string, error) {
	snapshot, err := n.freeze(ctx)
	if err != nil {
		return "", err
	}
	defer snapshot.Release()
	return snapshot.Digest(), nil
}

// Setting returns a replicated setting, and false if it was never set.
func (n *Node) Setting(name string) (string, bool) { return n.machine.Setting(name) }

// CheckScript returns the error that a command would get because its script cannot be compiled.
func (n *Node) CheckScript(args [][]byte) error { return n.machine.CheckScript(args) }

// ScriptWrites reports whether EVAL, EVALSHA or FCALL may write, as far as this node's copy tells.
func (n *Node) ScriptWrites(args [][]byte) bool { return n.machine.ScriptWrites(args) }

// Save writes a snapshot and returns when it is on disk. The snapshot has every write acknowledged
// before the call. Without a leader it has what this node knows.
func (n *Node) Save(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	point, err := n.readIndex(bounded)
	if err == nil {
		err = n.progress.wait(bounded, n.machine, point.index, 0)
	}
	if err != nil {
		n.log.Warn("the snapshot may lack the latest writes", "error", err)
	}
	return n.snapshots.save()
}
