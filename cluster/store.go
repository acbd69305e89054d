package cluster

import (
	"context"

	"holdfast/cluster/internal/base"
	"holdfast/fsm"
)

// Snapshot returns a snapshot of this node's keyspace that includes every write acknowledged before the call. Writes
// continue while it is held. The caller must release it.
func (n *Node) Snapshot(ctx context.Context) (*fsm.Snapshot, error) {
	if n.replica.Quarantined() {
		return nil, base.ErrDiverged
	}
	snapshot, err := n.freeze(ctx)
	if n.replica.Quarantined() {
		return nil, base.ErrDiverged // a repair may have dropped the keys while freeze waited
	}
	return snapshot, err
}

func (n *Node) freeze(ctx context.Context) (*fsm.Snapshot, error) {
	if err := n.index.CatchUp(ctx); err != nil {
		return nil, err
	}
	snapshot := n.replica.Frozen()
	if n.versions.Halted() {
		return nil, ErrClosed // the keys may have been dropped for a snapshot that could not be loaded
	}
	return snapshot, nil
}

// Digest returns a hash of this node's keyspace, including every write acknowledged before the call.
func (n *Node) Digest(ctx context.Context) (string, error) {
	snapshot, err := n.freeze(ctx)
	if err != nil {
		return "", err
	}
	defer snapshot.Release()
	return snapshot.Digest(), nil
}

// Setting returns a replicated setting, and false if it was never set.
func (n *Node) Setting(name string) (string, bool) { return n.reader.Setting(name) }

// CheckScript returns the error that a command would get because its script cannot be compiled.
func (n *Node) CheckScript(args [][]byte) error { return n.machine.CheckScript(args) }

// ScriptWrites reports whether the EVAL, EVALSHA or FCALL command in args may write, judging by this node's copy of the
// state.
func (n *Node) ScriptWrites(args [][]byte) bool { return n.machine.ScriptWrites(args) }

// Save writes a snapshot and returns when it is on disk. The snapshot includes every write acknowledged before the
// call; if no leader is reachable, it has only what this node has applied.
func (n *Node) Save(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	if err := n.index.CatchUp(bounded); err != nil {
		n.env.Log.Warn("the snapshot may lack the latest writes", "error", err)
	}
	return n.snapshots.Save()
}
