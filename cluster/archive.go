package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// An archive of the log reads the entries from the node's own files after they are applied, so no write ever waits for it.

// LeaderTerm returns the term in which this node leads, or 0.
func (n *Node) LeaderTerm() uint64 {
	if r := n.group.Raft(); r != nil && r.State() == raft.Leader {
		return r.CurrentTerm()
	}
	return 0
}

// Applied returns the index of the last entry that the keyspace has applied, and that of this node's newest snapshot.
func (n *Node) Applied() (index, snapshot uint64) {
	snapshot = n.snapshots.Report().Index
	return n.machine.Index(), snapshot
}

// Entry returns an applied entry, which the caller must not change. It returns nil for one that is only raft's.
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

// Flushes is fsm.Machine.Flushes.
func (n *Node) Flushes(after uint64) []fsm.Flush { return n.machine.Flushes(after) }

// KeepLog sets the function that tells from which index on a snapshot should leave the entries in the log; 0 means none.
// See [snapshot.Scheduler.KeepLog].
func (n *Node) KeepLog(from func() uint64) { n.snapshots.KeepLog(from) }
