//go:build long

package e2e

import (
	"fmt"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// While a leader is paused, another node is elected. When the old leader wakes up, there are
// commands in the buffers of its sockets, and nothing has told it yet that it does not lead any
// more. It must not answer them from its old state.
func TestPausedLeaderServesNoStaleRead(t *testing.T) {
	c := suite.Start(t)
	const trials = 5
	answers := 0
	for trial := range trials {
		stale, fresh := askPausedLeader(t, c, trial)
		if stale > 0 {
			t.Errorf("trial %d: %d of %d answers were stale", trial, stale, stale+fresh)
		}
		answers += fresh
	}
	t.Logf("%d answers of leaders that had been paused, none of them stale", answers)
	suite.Agree(t, c)
}

// The test above is worth something only if it can fail. Here the leader answers reads locally,
// without asking a quorum. Then the same commands get stale answers, unless the leader learns of
// its successor first. That is a race, so the test tries until it has seen one.
func TestPausedLeaderWithLocalReadsIsStale(t *testing.T) {
	c := suite.Start(t, "--unsafe-local-reads")
	const trials = 200
	for trial := range trials {
		stale, fresh := askPausedLeader(t, c, trial)
		if stale > 0 {
			t.Logf("trial %d: %d of %d answers were stale", trial, stale, stale+fresh)
			return
		}
	}
	t.Errorf("in %d trials a leader without quorum rounds gave no stale answer: the test of stale reads finds nothing", trials)
}

// askPausedLeader pauses the leader. The others elect a new one, and a newer value is written.
// Then it sends reads to the paused node and resumes it. It returns how many answers had the old
// value, and how many the new one.
func askPausedLeader(t *testing.T, c *harness.Cluster, trial int) (stale, fresh int) {
	t.Helper()
	const connections, reads = 16, 5
	paused, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	before, after := fmt.Sprintf("before %d", trial), fmt.Sprintf("after %d", trial)
	var asking []*harness.Conn
	for range connections {
		conn, err := paused.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(time.Minute))
		asking = append(asking, conn)
	}
	suite.Do(t, asking[0], "SET", "k", before)
	for _, conn := range asking {
		if got := suite.Do(t, conn, "GET", "k"); got != before {
			t.Fatalf("before the pause: %v", got)
		}
	}

	if err := paused.Pause(); err != nil {
		t.Fatal(err)
	}
	leader, err := c.Leader(paused)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Do("SET", "k", after); err != nil {
		t.Fatal(err)
	}
	for _, conn := range asking {
		for range reads {
			if err := conn.Send("GET", "k"); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := paused.Resume(); err != nil {
		t.Fatal(err)
	}
	for _, conn := range asking {
		for range reads {
			got, err := conn.Receive()
			switch {
			case err != nil:
				t.Errorf("an answer of %s after its pause: %v", paused.Name, err)
				return stale, fresh
			case got == before:
				stale++
			case got == after:
				fresh++
			default:
				t.Errorf("an answer of %s after its pause: %v", paused.Name, got)
			}
		}
	}
	return stale, fresh
}
