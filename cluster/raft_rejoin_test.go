package cluster

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// A node holds no keys while it loads the leader's snapshot. Meanwhile the clients of all nodes get the right answers at once.
func TestRejoinBySnapshot(t *testing.T) { synctest.Test(t, testRejoinBySnapshot) }

func testRejoinBySnapshot(t *testing.T) {
	const behind = 2
	var loads atomic.Int32
	loading, resume := make(chan struct{}), make(chan struct{})
	c := newCluster(t, 3, func(config *Config) {
		undisturbed(config)
		forgetful(config)
		id := config.ID
		config.Restoring = func() func() {
			if id == "n3" && loads.Add(1) == 2 { // the node first loads its own snapshot
				close(loading)
				<-resume
			}
			return func() {}
		}
	})
	c.lead(0)
	c.write(0, "SET k right")
	c.snapshot(behind)
	c.stop(behind)
	c.fillSegments(0)
	c.snapshot(0)
	c.start(behind)
	<-loading
	time.Sleep(time.Second)

	if keys, _ := c.nodes[behind].machine.Keys(0); keys > 0 {
		t.Errorf("the node keeps %d keys beside those of the snapshot", keys)
	}
	wantLeadersCounts(t, c.nodes[behind], c.nodes[0])
	for i, n := range c.nodes {
		began := time.Now()
		c.wantRight(i)
		n.Status()
		if waited := time.Since(began); waited > 20*time.Millisecond {
			t.Errorf("the clients of n%d have waited %v", i+1, waited)
		}
	}
	close(resume)
	c.ready()
	c.same()
}

// A follower that has dropped its keys answers nothing from its copy, even if it had applied every command. Its clients' reads
// still count as uses of their sessions.
func TestDroppedKeysAnswerNothing(t *testing.T) { synctest.Test(t, testDroppedKeysAnswerNothing) }

func testDroppedKeysAnswerNothing(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	c.lead(0)
	c.runs(fsm.LatestVersion)
	c.write(0, "POLICY SET s USER @json.user PROBATION 1h")
	c.write(0, "MSET k right s1 {}")
	time.Sleep(time.Second)
	follower := c.nodes[1]
	follower.replica.Lock()
	follower.machine.DropKeys()
	follower.replica.Unlock()

	if got := c.read(1, "GET k"); got != string(fsm.BulkString("right")) {
		t.Errorf("GET: %q", got)
	}
	if replies, err := follower.ReadLocal(t.Context(), []fsm.Call{call("EXISTS k")}, 1); err != nil || string(replies[0]) != string(fsm.Int(1)) {
		t.Errorf("EXISTS under READONLY: %q, %v", replies, err)
	}
	c.read(1, "GET s1")
	if got := c.read(0, "TTL s1"); got != string(fsm.Int(-1)) {
		t.Errorf("a session that was read is still on probation, with the TTL %q", got)
	}
}

// wantLeadersCounts checks that a node without keys does not report an empty store: it is loading until it has the
// leader's counts.
func wantLeadersCounts(t *testing.T, n, leader *Node) {
	t.Helper()
	if s := n.Status(); !s.Loading || s.Keys != nil {
		t.Errorf("without the leader's counts: loading is %v, and the keys are %v", s.Loading, s.Keys)
	}
	n.LearnUsers(t.Context())
	if s, want := n.Status(), leader.Status().Keys; s.Loading || !s.Replaying || !slices.Equal(s.Keys, want) {
		t.Errorf("loading is %v, replaying is %v, and the keys are %v, want %v", s.Loading, s.Replaying, s.Keys, want)
	}
}
