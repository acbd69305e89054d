package apply

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/priority"
	"holdfast/cluster/internal/replica"
)

// A node applies entries with low priority while it is far behind the leader's commit index.
// It does not give way for longer than
// maxLowPriorityTime, until it is behind again. No thread is left at the end.
func TestCatchUpPriority(t *testing.T) { parttest.Run(t, 2, testCatchUpPriority) }

func testCatchUpPriority(t *testing.T, rig *parttest.Rig) {
	a := New(Deps{Replica: rig.Replica, Machine: rig.Machine})
	const first, second = 10 * replica.BehindEntries, 20 * replica.BehindEntries
	steps := []struct {
		committed, index uint64
		after            time.Duration
		low              bool
	}{
		{first, 1, 0, true}, {0, 2, maxLowPriorityTime / 2, true}, {0, 3, maxLowPriorityTime / 2, false}, {0, 4, 0, false},
		{0, first - replica.BehindEntries, 0, false},
		{second, first, 0, true}, {0, second - replica.BehindEntries - 1, 0, true}, {0, second - replica.BehindEntries, 0, false}, {0, second, 0, false},
	}
	for _, step := range steps {
		if step.committed > 0 {
			rig.Replica.NoteLeaderCommit(step.committed)
		}
		time.Sleep(step.after)
		a.Apply(&raft.Log{Index: step.index, Type: raft.LogConfiguration})
		if got := a.applyThread != (priority.Thread{}); got != step.low {
			t.Errorf("entry %d is applied with low priority: %v", step.index, got)
		}
	}
}
