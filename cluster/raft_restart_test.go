package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// A snapshot that a client asks for has every write acknowledged before. That holds on a follower
// too, which learns of them a moment later than the leader.
func TestSaveHasWhatWasAcknowledged(t *testing.T) { synctest.Test(t, testSaveHasWhatWasAcknowledged) }

func testSaveHasWhatWasAcknowledged(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.leader()
	follower := c.nodes[(leader+1)%3]
	for i := range 10 {
		c.write(leader, fmt.Sprintf("SET k %d", i))
		acknowledged := c.nodes[leader].machine.Index()
		if err := follower.Save(t.Context()); err != nil {
			t.Fatal(err)
		}
		if saved := follower.Status().SnapshotIndex; saved < acknowledged {
			t.Fatalf("the snapshot ends at entry %d, entry %d was acknowledged before", saved, acknowledged)
		}
	}
}

func TestRestartFromSnapshotAndLog(t *testing.T) { synctest.Test(t, testRestartFromSnapshotAndLog) }

func testRestartFromSnapshotAndLog(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.TrailingLogs = 10 })
	for k := range 50 {
		c.write(k%3, fmt.Sprintf("SET k%d v EX 1000", k))
	}
	for _, n := range c.nodes {
		if err := n.Save(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	c.write(0, "SET after snapshot")
	before := c.read(0, "PEXPIRETIME k7")
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	c.same()
	if got := c.read(1, "PEXPIRETIME k7"); got != before {
		t.Errorf("deadline %q, was %q", got, before)
	}
	if got := c.read(2, "GET after"); got != string(fsm.BulkString("snapshot")) {
		t.Errorf("GET after: %q", got)
	}
}

func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	inBubble(t, "running", func(t *testing.T) { testCatchUp(t, false) })
	inBubble(t, "crash in between", func(t *testing.T) { testCatchUp(t, true) })
}

// testCatchUp gives a follower a snapshot with entries that its log lacks, and starts it again.
// With crash the follower has the snapshot already when it comes back, and its old log.
func testCatchUp(t *testing.T, crash bool) {
	c := newCluster(t, 3, func(config *Config) { config.TrailingLogs = 1 })
	away := (c.leader() + 1) % 3
	c.stop(away)
	here := c.leader()
	for k := range 100 {
		c.write(here, fmt.Sprintf("SET k%d v", k))
	}
	for _, n := range c.nodes {
		if n != nil {
			if err := n.Save(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if crash {
		snapshots := func(i int) string { return filepath.Join(c.config(i).Dir, "raft/snapshots") }
		if err := c.disk.RemoveAll(snapshots(away)); err != nil {
			t.Fatal(err)
		}
		files, _ := c.disk.Glob(filepath.Join(snapshots(here), "*", "*"))
		for _, file := range files {
			data, err := c.disk.ReadFile(file)
			if err == nil {
				err = c.disk.WriteFile(strings.Replace(file, snapshots(here), snapshots(away), 1), data)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	c.write(here, "SET k v")
	for range 2 {
		c.start(away)
		c.ready()
		c.same()
		c.write(here, "INCR n")
		c.same()
		c.stop(away)
	}
	c.start(away)
	if first, _ := c.nodes[here].dir.Storage.Log.FirstIndex(); first < 50 {
		t.Errorf("the log still begins at entry %d", first)
	}
}

// forgetful makes a node keep few entries behind a snapshot. raft-wal removes only whole segments:
// see fillSegments.
func forgetful(config *Config) { config.TrailingLogs, config.SegmentBytes = 1, 64<<10 }

// fillSegments writes more than two segments of a forgetful node. The next snapshot then removes
// the entries from before, so that a follower without them needs the snapshot.
func (c *testCluster) fillSegments(node int) {
	c.t.Helper()
	value := strings.Repeat("v", 4<<10)
	for k := range 40 {
		c.write(node, fmt.Sprintf("SET filler%d %s", k, value))
	}
}

// emptyFollower stops a follower and deletes everything on its disk.
func (c *testCluster) emptyFollower() (lost int) {
	c.t.Helper()
	lost = (c.leader() + 1) % 3
	c.stop(lost)
	if err := c.disk.RemoveAll(c.config(lost).Dir); err != nil {
		c.t.Fatal(err)
	}
	return lost
}

func TestEmptiedDiskComesBackAsNonVoter(t *testing.T) {
	synctest.Test(t, testEmptiedDiskComesBackAsNonVoter)
}

func testEmptiedDiskComesBackAsNonVoter(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	c.write(0, "SET k v")
	lost := c.emptyFollower()
	leader := c.nodes[c.leader()]
	c.start(lost)
	c.ready()
	if !slices.ContainsFunc(leader.Status().Events, func(e status.Event) bool { return e.Kind == status.Demote && e.Node == c.config(lost).ID }) {
		t.Error("the emptied node was not admitted anew")
	}
	c.same()
	if got := leader.Status().Voters; got != 3 {
		t.Errorf("%d voters", got)
	}
}

// A snapshot can be taken right after a change of members, even if nothing was written since.
func TestSnapshotAfterChangeOfMembers(t *testing.T) {
	synctest.Test(t, testSnapshotAfterChangeOfMembers)
}

func testSnapshotAfterChangeOfMembers(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	c.write(0, "SET k v")
	lost := c.emptyFollower()
	c.start(lost)
	c.eventually(func() error {
		if err := c.nodes[c.leader()].Save(context.Background()); err != nil {
			t.Fatalf("while members change: %v", err)
		}
		return c.nodes[lost].Ready()
	})
	leader := c.nodes[c.leader()]
	member, _ := leader.group.Member(c.config(lost).ID) // with another address, raft would have a data race: see the Makefile
	if err := leader.group.Raft().AddVoter(member.ID, member.Address, 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	for i, n := range c.nodes {
		if err := n.Save(context.Background()); err != nil {
			t.Errorf("n%d: %v", i+1, err)
		}
	}
}
