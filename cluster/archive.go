package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// The methods in this file serve the log archive. It reads entries from the node's own log files after they are
// applied, so no write ever waits for it.

// LeaderTerm returns the term in which this node leads, or 0 if it does not lead.
func (n *Node) LeaderTerm() uint64 {
	if r := n.group.Raft(); r != nil && r.State() == raft.Leader {
		return r.CurrentTerm()
	}
	return 0
}

// Applied returns the log index of the last entry that the state machine has applied, and that of the last entry in
// this node's newest snapshot.
func (n *Node) Applied() (index, snapshot uint64) {
	snapshot = n.snapshots.Report().Index
	return n.machine.Index(), snapshot
}

// Entry returns the data of the applied log entry at index, which the caller must not modify. It returns nil for an
// entry that is internal to raft, such as a no-op or a configuration change.
func (n *Node) Entry(index uint64) ([]byte, error) {
	if index > n.machine.Index() || n.group.Raft() == nil {
		return nil, fmt.Errorf("entry %d is not applied", index)
	}
	var l raft.Log
	err := n.dir.Storage.Log.GetLog(index, &l)
	switch {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil, fmt.Errorf("entry %d is no longer in the log of %s", index, n.env.NodeID)
	case err != nil:
		return nil, fmt.Errorf("entry %d of the log: %w", index, err)
	case l.Type != raft.LogCommand:
		return nil, nil
	}
	return l.Data, nil
}

// Flushes returns the FLUSHALL and FLUSHDB commands that this node has applied in entries after the given index: see
// [fsm.Machine.Flushes].
func (n *Node) Flushes(after uint64) []fsm.Flush { return n.machine.Flushes(after) }

// KeepLog sets a callback that returns the first log index that snapshots should leave in the log, or 0 for none. See
// [snapshot.Scheduler.KeepLog].
func (n *Node) KeepLog(from func() uint64) { n.snapshots.KeepLog(from) }
