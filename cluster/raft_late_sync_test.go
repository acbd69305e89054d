package cluster

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// The followers have an entry on their disks, and the leader's disk takes long. Until it has the
// entry too, nobody applies it, and the leader confirms nothing to another node.
func TestLeaderSyncsLate(t *testing.T) { synctest.Test(t, testLeaderSyncsLate) }

func testLeaderSyncsLate(t *testing.T) {
	disk := &stallingDisk{end: make(chan struct{})}
	c := newCluster(t, 3, func(config *Config) { undisturbed(config); disk.alter(config) })
	lead := c.leader()
	leader, follower := c.nodes[lead], c.nodes[(lead+1)%3]
	c.write(lead, "SET k v")
	c.same()
	before := leader.machine.Index()
	disk.node.Store(&leader.config.Dir)

	answers := make(chan string, 2)
	go func() {
		if _, err := follower.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{call("SET k w")}}}, 1<<20); err != nil {
			t.Error(err)
		}
		answers <- "the client's"
	}()
	c.eventually(func() error {
		if committed := leader.group.Raft().CommitIndex(); committed <= before {
			return fmt.Errorf("%d entries are committed, and %d are applied", committed, before)
		}
		return nil
	})
	go func() {
		id, address := target(leader)
		request := &raft.AppendEntriesRequest{RPCHeader: header(follower), PrevLogEntry: 1} // from an old term: nothing changes
		if err := follower.transport.AppendEntries(id, address, request, new(raft.AppendEntriesResponse)); err != nil {
			t.Error(err)
		}
		answers <- "the other node's"
	}()
	select {
	case answer := <-answers:
		t.Errorf("%s request was answered during the fsync", answer)
		answers <- answer
	case <-time.After(time.Second): // raft repeats the commit index every 100 ms
	}
	for _, n := range c.nodes {
		if applied := n.machine.Index(); applied > before {
			t.Errorf("%s has applied entry %d", n.env.NodeID, applied)
		}
	}
	if state, err := leader.peerStatus.Own(); err != nil || state.LastIndex > before {
		t.Errorf("the leader says that its log ends at %d, %v", state.LastIndex, err)
	}

	close(disk.end)
	for range 2 {
		<-answers
	}
	if got := c.read(lead, "GET k"); got != "$1\r\nw\r\n" {
		t.Errorf("got %q", got)
	}
	c.same()
}

// A leader ends if its disk fails to store an entry that others have. It does not apply the entry.
// The clients of the other nodes notice nothing.
func TestLeaderCannotSync(t *testing.T) { synctest.Test(t, testLeaderCannotSync) }

func testLeaderCannotSync(t *testing.T) {
	disk := &stallingDisk{end: make(chan struct{}), err: syscall.EIO}
	close(disk.end)
	c := newCluster(t, 3, disk.alter)
	lead := c.leader()
	leader := c.nodes[lead]
	c.write(lead, "SET k v")
	before := leader.machine.Index()
	disk.node.Store(&leader.config.Dir)
	c.write((lead+1)%3, "SET k w")
	select {
	case <-leader.Done():
	case <-time.After(time.Minute):
		t.Fatal("the leader goes on")
	}
	if leader.Err() == nil || leader.machine.Index() > before {
		t.Errorf("the leader has ended with %v, and has applied entry %d", leader.Err(), leader.machine.Index())
	}
	disk.node.Store(nil)
	c.stop(lead)
	c.start(lead)
	c.ready()
	c.same()
}
