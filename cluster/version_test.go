package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// runs waits until every running node is at a version.
func (c *testCluster) runs(want fsm.Version) {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if n != nil && n.machine.Version() != want {
				return fmt.Errorf("node %d runs version %d, want %d", i+1, n.machine.Version(), want)
			}
		}
		return nil
	})
}

// NoRace: rising to version 3 changes the members' addresses in raft.
func TestVersionRisesWhenAllMembersAllowNoRace(t *testing.T) {
	synctest.Test(t, testVersionRisesWhenAllMembersAllowNoRace)
}

func testVersionRisesWhenAllMembersAllowNoRace(t *testing.T) {
	limit := 2
	c := newCluster(t, 3, func(config *Config) { config.MaxClusterVersion = limit })
	c.write(0, "SET k v")
	c.runs(fsm.Version2)
	for _, n := range c.nodes { // without entries after it, a snapshot does not name the version
		if err := n.Save(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for i := range c.nodes {
		c.stop(i)
	}

	limit = 0
	c.start(0)
	c.start(1)
	c.eventually(c.nodes[0].Ready)
	if got := c.write(0, "SET k w IFEQ v"); got != "+OK\r\n" {
		t.Errorf("a command of version 2 with a member down: %q", got)
	}
	time.Sleep(time.Second)
	c.runs(fsm.Version2)
	c.eventually(func() error {
		if got := c.nodes[0].Status().HeldBackBy; !slices.Equal(got, []string{"n3"}) {
			return fmt.Errorf("held back by %q, want the member that is down", got)
		}
		return nil
	})
	released := bus.Hello{NodeID: "n4", Version: bus.Version}
	if err := c.nodes[0].versions.Check(released); err != nil {
		t.Errorf("a node of version 2 is refused at version 2: %v", err)
	}

	c.start(2)
	c.runs(fsm.LatestVersion)
	for i := range c.nodes {
		c.stop(i)
		config := c.config(i)
		if id, err := storage.LoadIdentity(config.storage(), config.ID); err != nil || id.ClusterVersion != uint64(fsm.LatestVersion) {
			t.Errorf("directory %d records version %d, %v", i+1, id.ClusterVersion, err)
		}
	}
	c.start(0) // alone, it applies nothing
	if err := c.nodes[0].versions.Check(released); err == nil || !strings.HasPrefix(err.Error(), member.OtherCluster) {
		t.Errorf("a node of version 2 gets %v, want a final refusal", err)
	}
}

func TestNodeStopsBelowItsClustersVersion(t *testing.T) {
	synctest.Test(t, testNodeStopsBelowItsClustersVersion)
}

func testNodeStopsBelowItsClustersVersion(t *testing.T) {
	n := newCluster(t, 1, nil).nodes[0]
	next := uint64(fsm.LatestVersion + 1)
	if err := n.versions.Check(bus.Hello{NodeID: "n2", ClusterID: "another", MaxSupported: next, Runs: next}); err != nil {
		t.Fatalf("the version of another cluster matters: %v", err)
	}
	n.versions.Check(bus.Hello{NodeID: "n2", ClusterID: n.dir.ClusterID(), MaxSupported: next, Runs: next})
	<-n.Done()
	if err := n.Err(); !strings.Contains(err.Error(), "start a newer release") {
		t.Errorf("stopped with %v", err)
	}
}

func TestStorageSupportsTheLatestVersion(t *testing.T) {
	if uint64(storage.LatestVersion) != uint64(fsm.LatestVersion) {
		t.Errorf("storage supports version %d, the state machine %d", storage.LatestVersion, fsm.LatestVersion)
	}
}

func TestNewerCommandsStayOutOfTheLog(t *testing.T) {
	synctest.Test(t, testNewerCommandsStayOutOfTheLog)
}

func testNewerCommandsStayOutOfTheLog(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) { config.MaxClusterVersion = 1 })
	c.write(0, "SET k v")
	index := c.nodes[0].machine.Index()
	for line, want := range map[string]string{"XADD s * f v": "needs cluster version 2", "SET k w IFEQ v": "needs cluster version 2", "LATER": "unknown command"} {
		if got := c.write(0, line); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	if now := c.nodes[0].machine.Index(); now != index {
		t.Errorf("%d entries were written", now-index)
	}
	if got, _ := c.pipeline(0, "INCR n; PFADD h a; INCR n"); !strings.HasPrefix(got, ":1 -ERR 'pfadd'") || !strings.HasSuffix(got, " :2") {
		t.Errorf("in a pipeline: %q", got)
	}
}

func TestStartRefusesNewerEntry(t *testing.T) { synctest.Test(t, testStartRefusesNewerEntry) }

func testStartRefusesNewerEntry(t *testing.T) {
	c := newCluster(t, 1, nil)
	config, clusterID := c.config(0), c.nodes[0].dir.ClusterID()
	c.stop(0)
	health := &storage.Health{Latency: func(string, time.Time) {}, Fatal: func(err error) { t.Error(err) }}
	disk, err := storage.Open(config.storage(), clusterID, false, health)
	if err != nil {
		t.Fatal(err)
	}
	term, last, _ := disk.Position()
	newer := fsm.AppendCheck(nil, 1)
	newer[0] = byte(fsm.LatestVersion + 1)
	if err := errors.Join(disk.Log.StoreLog(&raft.Log{Index: last + 1, Term: term, Data: newer}), disk.Close()); err != nil {
		t.Fatal(err)
	}
	n, err := Open(context.Background(), config)
	if !errors.Is(err, fsm.ErrUnsupported) {
		t.Errorf("the start gives %v, want %v", err, fsm.ErrUnsupported)
	}
	if n != nil {
		n.Close()
	}
}

// A node that has not applied the rise cannot evaluate an agent's request, which may have run through another node. An error makes the
// agent send it again under its id, whereas a reply would tell the client that it has not run.
func TestLaggingNodeRefusesNoRequestOfAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(config *Config) {
			undisturbed(config)
			config.MaxClusterVersion = int(fsm.VersionNoTouch) - 1
		})
		a := &testAgent{c: c}
		a.register(0)
		c.caughtUp()
		follower := (c.leader() + 1) % 3
		c.stall(follower)
		c.write(c.leader(), "SET k 1") // for all that the follower knows, this is the rise
		group := a.group("INCR k")
		group.Again, group.Requests[0].NoTouch = true, true
		if got, err := a.send(follower, group); err != ErrNoLeader {
			t.Errorf("got %q, %v; want %v", got, err, ErrNoLeader)
		}
	})
}
