package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// A node applies entries with low priority while it is far behind the leader's commit index. Raft's
// own commit index is never far ahead, and a heartbeat has none. It does not give way for longer than
// longestWay, until it is behind again. No thread is left at the end.
func TestCatchUpPriority(t *testing.T) { synctest.Test(t, testCatchUpPriority) }

func testCatchUpPriority(t *testing.T) {
	c := newSite(t)
	config := c.newcomer("n1")
	config.Join = []string{c.newAddress()} // the node finds no cluster, so only this test applies entries
	n := c.open(config)
	if err := n.createDirectory(); err != nil {
		t.Fatal(err)
	}
	from, to := make(chan raft.RPC), make(chan raft.RPC)
	go n.filterRPCs(from, nil, to)
	tell := func(commit uint64) {
		from <- raft.RPC{Command: &raft.AppendEntriesRequest{LeaderCommitIndex: commit}}
		<-to
	}
	const first, second = 10 * behindEntries, 20 * behindEntries
	steps := []struct {
		committed, index uint64
		after            time.Duration
		low              bool
	}{
		{first, 1, 0, true}, {0, 2, longestWay / 2, true}, {0, 3, longestWay / 2, false}, {0, 4, 0, false},
		{0, first - behindEntries, 0, false},
		{second, first, 0, true}, {0, second - behindEntries - 1, 0, true}, {0, second - behindEntries, 0, false}, {0, second, 0, false},
	}
	for _, step := range steps {
		tell(step.committed)
		time.Sleep(step.after)
		stateMachine{n}.Apply(&raft.Log{Index: step.index, Data: fsm.AppendCheck(nil, 1)})
		if got := n.applyThread.jobs != nil; got != step.low {
			t.Errorf("entry %d is applied with low priority: %v", step.index, got)
		}
	}
}
