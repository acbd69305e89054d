package leadership

import (
	"testing"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/parttest"
)

// A deposed leader may learn of its successor from a report. That must not hide the next leader, if the successor dies.
func TestReportedLeaderYieldsToLaterTerm(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		w, _ := newWatcher(rig)
		rig.Start("n1")
		w.monitor.otherLeader.Store(&consensus.Leadership{Leader: "n2", Term: term + 1})
		if got := w.knownLeader(rig.Raft).Leader; got != "n2" {
			t.Errorf("while raft is behind: got %q, want n2", got)
		}
		rig.Elect("n3", term+2)
		if got := w.knownLeader(rig.Raft).Leader; got != "n3" {
			t.Errorf("in a later term: got %q, want n3", got)
		}
	})
}
