package apply

import (
	"log/slog"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
	"holdfast/fsm"
	"holdfast/internal/audit"
)

// The leader that proposes a change of the members or of the cluster version writes its audit line. If it dies or is deposed
// first, the entry may still commit. The next leader therefore writes a line for each such entry that it applies, and has not
// proposed itself.

// StartsAfter tells the FSM the last index of the log at the node's start. It must be called before raft starts.
func (a *FSM) StartsAfter(index uint64) { a.replayedUpTo = index }

// noteMembers follows an entry that changes the Raft configuration.
func (a *FSM) noteMembers(l *raft.Log) {
	before := a.members
	a.members = raft.DecodeConfiguration(l.Data).Servers
	a.auditInherited(l, consensus.Differences(a.NodeID, before, a.members)...)
}

// restoreMembers reads the members from the newest snapshot, which has just been restored.
func (a *FSM) restoreMembers() {
	if list, err := a.Dir.Storage.Snapshots.List(); err == nil && len(list) > 0 {
		a.members = list[0].Configuration.Servers
	}
}

// noteVersion follows an entry that has raised the cluster version.
func (a *FSM) noteVersion(l *raft.Log, before fsm.Version) {
	a.auditInherited(l, consensus.VersionEvent(a.NodeID, before, a.Machine.Version()))
}

// auditInherited records the events of an entry if this node leads, and an earlier leader has proposed the entry while this
// process was running.
func (a *FSM) auditInherited(l *raft.Log, events ...audit.Event) {
	r := a.Group.Raft()
	if r == nil || r.State() != raft.Leader || l.Term >= r.CurrentTerm() || l.Index <= a.replayedUpTo {
		return
	}
	for _, e := range events {
		e.Details = append(e.Details, slog.String("cause", "proposed by an earlier leader"), slog.Uint64("entry", l.Index))
		audit.Write(a.Log, e)
	}
}
