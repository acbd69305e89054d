package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// All nodes are killed at once under load and started again. Every acknowledged write is there.
// Keys that expired meanwhile are gone, and the other deadlines have not changed.
func TestRestartOfAllNodes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		flags    []string
		snapshot bool // taken under load, so that the log has lost its first entries
		wiped    bool // one node loses its disk
	}{
		{name: "snapshot and an emptied disk", flags: []string{"--trailing-logs", "16"}, snapshot: true, wiped: true},
		{name: "snapshot", flags: []string{"--trailing-logs", "16"}, snapshot: true},
		{name: "wal"},
	}
	for _, test := range need.Cases(1, tests...) {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := suite.Start(t, test.flags...)
			load := suite.StartLoad(t, c, c.Addrs(), loadgen.Options{Clients: 4, Interval: time.Millisecond})
			first := setKeys(t, c.Nodes[0], "first")
			if test.snapshot {
				for _, n := range c.Nodes {
					if _, err := n.Do("SAVE"); err != nil {
						t.Fatal(err)
					}
					if len(n.Snapshots()) == 0 {
						t.Fatalf("%s has no snapshot", n.Name)
					}
				}
			}
			letWrite(t, load)
			second := setKeys(t, c.Nodes[1], "second")
			killAll(t, c, load)

			victim := c.Nodes[2]
			if test.wiped {
				if err := victim.Wipe(); err != nil {
					t.Fatal(err)
				}
			}
			wait.Until(t, "the keys to expire", func() bool { return time.Now().After(second.dead) })
			for i := range c.Nodes { // start in another order than the first time
				if err := c.Nodes[(i+1)%3].Start(); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.WaitReady(wait.Timeout); err != nil {
				t.Fatal(err)
			}
			wantKept(t, c, load, first, second)
			if test.wiped {
				wantReadmitted(t, c, victim)
			}
			if test.snapshot {
				if applied := appliedAtStart(c.Nodes[0]); applied == 0 {
					t.Errorf("%s did not start from its snapshot, but from entry %d", c.Nodes[0].Name, applied)
				}
			}
			suite.Agree(t, c)
		})
	}
}

// A node whose disk was emptied must not vote before it is readmitted. Here it had the second copy
// of some writes, and the third node missed them. If it voted for the third node, as its empty log
// allows, the writes would be lost.
func TestEmptiedNodeDoesNotVote(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--commit-timeout", "5s")
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	emptied, asleep := c.Others(leader)[0], c.Others(leader)[1]
	if err := asleep.Kill(); err != nil {
		t.Fatal(err)
	}
	load := suite.StartLoad(t, c, []string{leader.Addr, emptied.Addr}, loadgen.Options{Clients: 4, Interval: time.Millisecond})
	letWrite(t, load)
	keys := setKeys(t, leader, "awake")
	load.Down(leader.Addr)
	load.Down(emptied.Addr)
	for _, n := range []*harness.Node{leader, emptied} {
		n.Signal(syscall.SIGKILL)
	}
	leader.Wait(time.Minute)
	emptied.Wait(time.Minute)
	load.Stop()
	if err := emptied.Wipe(); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*harness.Node{asleep, emptied} {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}

	// The writes wait out the commit timeout while the nodes are watched.
	writers := map[*harness.Node]*harness.Conn{}
	for _, n := range []*harness.Node{asleep, emptied} {
		wait.For(t, func() (err error) {
			writers[n], err = n.Dial()
			return err
		})
		defer writers[n].Close()
		must(t, writers[n].Send("SET", "k", "v"))
	}
	for range 100 {
		time.Sleep(50 * time.Millisecond) // wall time: it watches for what must never happen
		for _, n := range []*harness.Node{asleep, emptied} {
			info, err := n.Info("raft")
			if err != nil {
				continue // it is still starting
			}
			if info["raft_role"] == "leader" || info["raft_leader_id"] != "" {
				t.Fatalf("%s is led by %q with the vote of an emptied node", n.Name, info["raft_leader_id"])
			}
		}
	}
	for n, conn := range writers {
		if _, err := conn.Receive(); err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") {
			t.Errorf("SET at %s without a majority: %v", n.Name, err)
		}
	}

	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	wantKept(t, c, load, keys)
	wantReadmitted(t, c, emptied)
	suite.Agree(t, c)
}

// enoughWrites is how many writes a load needs so that the test shows something.
const enoughWrites = 100

// letWrite waits until a load has written enough from now on.
func letWrite(t *testing.T, load *loadgen.Load) {
	t.Helper()
	enough := load.Findings().Writes + enoughWrites
	wait.Until(t, "enough writes", func() bool { return load.Findings().Writes >= enough })
}

// killAll kills all nodes at once and stops the load.
func killAll(t *testing.T, c *harness.Cluster, load *loadgen.Load) {
	t.Helper()
	for _, n := range c.Nodes {
		load.Down(n.Addr)
	}
	for _, n := range c.Nodes {
		if err := n.Signal(syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		if _, err := n.Wait(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	load.Stop()
}

// keys are pairs of keys with deadlines. One key of each pair is still there after the restart,
// the other has expired.
type keys struct {
	prefix    string
	deadlines []int64   // of the keys that are still there, in Unix ms
	dead      time.Time // when the others have expired
}

const keyPairs = 200

func setKeys(t *testing.T, n *harness.Node, prefix string) keys {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var sets, asks [][]string
	for i := range keyPairs {
		sets = append(sets,
			[]string{"SET", fmt.Sprintf("%s:lives:%d", prefix, i), "v", "EX", fmt.Sprint(1000 + i)},
			[]string{"SET", fmt.Sprintf("%s:dies:%d", prefix, i), "v", "PX", "1500"})
		asks = append(asks, []string{"PEXPIRETIME", fmt.Sprintf("%s:lives:%d", prefix, i)})
	}
	for _, reply := range pipeline(t, conn, sets) {
		if reply != "OK" {
			t.Fatalf("SET: %v", reply)
		}
	}
	k := keys{prefix: prefix, dead: time.Now().Add(1600 * time.Millisecond)}
	for _, reply := range pipeline(t, conn, asks) {
		k.deadlines = append(k.deadlines, reply.(int64))
	}
	return k
}

func pipeline(t *testing.T, conn *harness.Conn, commands [][]string) []any {
	t.Helper()
	replies, err := conn.Pipeline(commands...)
	if err != nil {
		t.Fatal(err)
	}
	return replies
}

// wantKept checks on every node that no write is lost, and that no expired key has come back.
func wantKept(t *testing.T, c *harness.Cluster, load *loadgen.Load, sets ...keys) {
	t.Helper()
	var findings loadgen.Findings
	for _, n := range c.Nodes {
		var err error
		if findings, err = load.Verify(n.Addr); err != nil {
			t.Fatal(err)
		}
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, set := range sets {
			var asks [][]string
			for i := range keyPairs {
				asks = append(asks,
					[]string{"PEXPIRETIME", fmt.Sprintf("%s:lives:%d", set.prefix, i)},
					[]string{"EXISTS", fmt.Sprintf("%s:dies:%d", set.prefix, i)})
			}
			replies := pipeline(t, conn, asks)
			for i, want := range set.deadlines {
				if replies[2*i] != want {
					t.Fatalf("%s: the deadline of %s:lives:%d is %v, was %d", n.Name, set.prefix, i, replies[2*i], want)
				}
				if replies[2*i+1] != int64(0) {
					t.Fatalf("%s: %s:dies:%d is there after its deadline", n.Name, set.prefix, i)
				}
			}
		}
	}
	t.Log(findings)
	if findings.Bad() {
		t.Error("guarantees were broken")
	}
	if findings.Writes < enoughWrites {
		t.Error("too few writes to show anything")
	}
	// Expired keys take no memory. Each node has its own count.
	suite.Agree(t, c)
	for _, n := range c.Nodes {
		size, err := n.Do("DBSIZE")
		if err != nil {
			t.Fatal(err)
		}
		info, err := n.Info("keyspace")
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf("keys=%d,", size); !strings.HasPrefix(info["db0"], want) {
			t.Errorf("%s holds %s in memory, want %s", n.Name, info["db0"], want)
		}
	}
}

// wantReadmitted checks the logs of the nodes. A node whose disk was emptied must lose its vote,
// join without a vote, and then get it back, in this order.
func wantReadmitted(t *testing.T, c *harness.Cluster, emptied *harness.Node) {
	t.Helper()
	story := []string{"voter rejoined without its data", "node admitted as a non-voter", "member promoted to voter"}
	var at time.Time
	for _, message := range story {
		next := logged(c, message, emptied.Name, at)
		if next.IsZero() {
			t.Errorf("nobody logged %q of %s after %v", message, emptied.Name, at)
		}
		at = next
	}
	for _, n := range c.Nodes {
		if info, err := n.Info("raft"); err != nil || info["raft_voters"] != "3" {
			t.Errorf("%s sees %s voters, %v", n.Name, info["raft_voters"], err)
		}
	}
}

// appliedAtStart returns the last entry that a node had applied when it last started.
func appliedAtStart(n *harness.Node) (applied int) {
	for line := range strings.Lines(n.Log()) {
		var record struct {
			Msg     string
			Applied int
		}
		if json.Unmarshal([]byte(line), &record) == nil && record.Msg == "started" {
			applied = record.Applied
		}
	}
	return applied
}

// logged returns when a node first logged a message about another node after some time.
func logged(c *harness.Cluster, message, about string, after time.Time) (first time.Time) {
	for _, n := range c.Nodes {
		for line := range strings.Lines(n.Log()) {
			var record struct {
				Time   time.Time
				Msg    string
				Member string
			}
			if json.Unmarshal([]byte(line), &record) != nil || !strings.HasPrefix(record.Msg, message) || record.Member != about {
				continue
			}
			if record.Time.After(after) && (first.IsZero() || record.Time.Before(first)) {
				first = record.Time
			}
		}
	}
	return first
}
