//go:build long

package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// queueLarge begins a transaction of an INCR and so many SETs.
func queueLarge(t *testing.T, conn *harness.Conn, sets, valueBytes int) {
	t.Helper()
	commands, value := [][]string{{"MULTI"}, {"INCR", "runs"}}, strings.Repeat("v", valueBytes)
	for i := range sets {
		if commands = append(commands, []string{"SET", "k" + strconv.Itoa(i), value}); len(commands) < 1000 && i < sets-1 {
			continue
		}
		if replies, err := conn.Pipeline(commands...); err != nil || replies[len(replies)-1] != "QUEUED" {
			t.Fatalf("SET %d: %v, %v", i, replies[max(len(replies)-1, 0):], err)
		}
		commands = commands[:0]
	}
}

// awaitMaxMemory waits for the limit that the leader of a new cluster sets.
func awaitMaxMemory(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		wait.For(t, func() error {
			if info, err := n.Info("memory"); err != nil || info["maxmemory"] == "0" {
				return fmt.Errorf("%s has no maxmemory: %v", n, err)
			}
			return nil
		})
	}
}

// A transaction that needs many log entries runs once, although the leader dies between them.
func TestLargeTransactionSurvivesLeader(t *testing.T) {
	t.Parallel()
	const sets = 700
	c := suite.Start(t, "--maxmemory", "400mb")
	conn := suite.DialNode(t, suite.StartAgent(t, c, 1))
	awaitMaxMemory(t, c)
	queueLarge(t, conn, sets, 100_000)
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	before, _ := leader.Index("raft_applied_index")
	if err := conn.Send("EXEC"); err != nil {
		t.Fatal(err)
	}
	wait.For(t, func() error {
		if now, err := leader.Index("raft_applied_index"); err != nil || now < before+3 {
			return fmt.Errorf("entry %d after %d: %v", now, before, err)
		}
		return nil
	})
	leader.Kill()
	reply, err := conn.Receive()
	if replies, _ := reply.([]any); len(replies) != 1+sets || replies[0] != int64(1) {
		t.Fatalf("EXEC: %.200v, %v", reply, err)
	}
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c)
	if runs, keys := suite.Do(t, conn, "GET", "runs"), suite.Do(t, conn, "DBSIZE"); runs != "1" || keys != int64(1+sets) {
		t.Errorf("%v runs, %v keys", runs, keys)
	}
}

// The defaults admit what redis-server runs within 256 MB or in a quarter of a second. The limits count
// bytes and instructions, so the timeouts are set beyond what a busy machine needs.
func TestLargestTransactions(t *testing.T) {
	const commitTimeout = "--commit-timeout=10m"
	c := suite.Start(t, "--maxmemory", "2gb", commitTimeout)
	awaitMaxMemory(t, c)
	for _, server := range []*harness.Node{suite.StartRedis(t), c.Nodes[1], suite.StartAgent(t, c, 1, commitTimeout)} {
		conn := suite.DialNode(t, server)
		for _, size := range [][2]int{{250, 1_000_000}, {250_000, 1000}, {400_000, 10}} {
			sets, valueBytes := size[0], size[1]
			queueLarge(t, conn, sets, valueBytes)
			start := time.Now()
			if replies, _ := suite.Do(t, conn, "EXEC").([]any); len(replies) != 1+sets {
				t.Errorf("%d replies to %d SETs", len(replies), sets)
			}
			t.Logf("%v: %d SETs of %d bytes in %v", server, sets, valueBytes, time.Since(start))
			suite.Do(t, conn, "FLUSHALL")
		}
	}
	suite.Agree(t, c)
}

// A transaction without commands still reaches the keyspace if it watches keys.
func TestEmptyTransactionThroughAgent(t *testing.T) {
	t.Parallel()
	conn := suite.DialNode(t, suite.StartAgent(t, suite.Start(t), 1))
	if replies, err := conn.Pipeline([]string{"WATCH", "k"}, []string{"MULTI"}, []string{"EXEC"}); fmt.Sprint(replies) != "[OK OK []]" {
		t.Errorf("got %v, %v", replies, err)
	}
}
