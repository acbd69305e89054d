package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
)

// A snapshot arrives late, and the follower has caught up in the meantime. It must not install the
// snapshot: its keyspace would go back, and it could lose what has been acknowledged since.
func TestLateSnapshot(t *testing.T) { synctest.Test(t, testLateSnapshot) }

func testLateSnapshot(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	lead := c.leader()
	leader, follower := c.nodes[lead], c.nodes[(lead+1)%3]
	for k := range 20 {
		c.write(lead, fmt.Sprintf("SET k%d v", k))
	}
	meta, content := c.snapshot(lead)
	for k := range 20 {
		c.write(lead, fmt.Sprintf("SET later%d v", k))
	}
	last := leader.group.Raft().LastIndex()
	c.eventually(func() error {
		if at, err := follower.dir.Storage.Log.LastIndex(); err != nil || at < last {
			return fmt.Errorf("the follower has entries up to %d of %d: %v", at, last, err)
		}
		if at := follower.machine.Index(); at <= meta.Index {
			return fmt.Errorf("the follower has applied entry %d, and the snapshot has entry %d", at, meta.Index)
		}
		return nil
	})
	applied := follower.machine.Index()

	request := installation(leader, meta)
	var response raft.InstallSnapshotResponse
	id, address := target(follower)
	err := leader.transport.InstallSnapshot(id, address, request, &response, content)
	if err != nil || !response.Success {
		t.Errorf("the follower has everything in the snapshot, and answers %+v, %v", response, err)
	}
	if at, err := follower.dir.Storage.Log.LastIndex(); err != nil || at < last {
		t.Errorf("the follower's log ends at %d, and ended at %d before: %v", at, last, err)
	}
	if at := follower.machine.Index(); at < applied {
		t.Errorf("the follower has gone back from entry %d to entry %d", applied, at)
	}
	c.write(lead, "SET k v")
	c.same()
}

// slowSnapshot delays the first snapshot after armed was set, until end is closed.
type slowSnapshot struct {
	storage.FS
	armed      atomic.Bool
	began, end chan struct{}
}

func (d *slowSnapshot) Open(path string, flag int) (storage.File, error) {
	if filepath.Base(path) == "state.bin" && flag == os.O_WRONLY && d.armed.CompareAndSwap(true, false) {
		close(d.began)
		<-d.end
	}
	return d.FS.Open(path, flag)
}

// The leader sends a snapshot while the follower takes one itself. In the end, the follower
// continues from the leader's.
func TestSnapshotDuringSnapshot(t *testing.T) { synctest.Test(t, testSnapshotDuringSnapshot) }

func testSnapshotDuringSnapshot(t *testing.T) {
	site := newSite(t)
	disk := &slowSnapshot{FS: site.disk, began: make(chan struct{}), end: make(chan struct{})}
	c := site.form(3, func(config *Config) { undisturbed(config); config.FS = disk })
	lead := c.leader()
	leader, follower := c.nodes[lead], c.nodes[(lead+1)%3]
	c.write(lead, "SET k v")
	c.same()
	meta, content := c.snapshot(lead)

	disk.armed.Store(true)
	saved := make(chan error, 1)
	go func() { saved <- follower.snapshots.Save() }()
	<-disk.began
	request := installation(leader, meta)
	request.LastLogIndex = follower.group.Raft().LastIndex() + 1000 // the follower has missed all of it
	installed := make(chan error, 1)
	go func() {
		id, address := target(follower)
		var response raft.InstallSnapshotResponse
		err := leader.transport.InstallSnapshot(id, address, request, &response, content)
		if err == nil && !response.Success {
			err = errors.New("refused")
		}
		installed <- err
	}()
	select {
	case err := <-installed: // before the follower's own snapshot has ended
		installed <- err
	case <-time.After(200 * time.Millisecond): // it waits
	}
	close(disk.end)
	if err := errors.Join(<-saved, <-installed); err != nil {
		t.Fatal(err)
	}
	if last := follower.group.Raft().LastIndex(); last < request.LastLogIndex {
		t.Errorf("the follower has a snapshot up to entry %d, and continues from %d", request.LastLogIndex, last)
	}
}

// A follower commits only entries that the leader has shown to have as well, even if the leader's
// commit index is higher. A former leader may have others after them, which it could not commit.
func TestUncommittedSuffix(t *testing.T) { synctest.Test(t, testUncommittedSuffix) }

func testUncommittedSuffix(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	lead := c.leader()
	leader, follower := c.nodes[lead], c.nodes[(lead+1)%3]
	c.write(lead, "SET k v")
	c.same()
	index, term := leader.group.Raft().LastIndex(), leader.group.Raft().CurrentTerm()
	send := func(request *raft.AppendEntriesRequest) {
		t.Helper()
		request.RPCHeader, request.Term = header(leader), term
		id, address := target(follower)
		var response raft.AppendEntriesResponse
		if err := leader.transport.AppendEntries(id, address, request, &response); err != nil || !response.Success {
			t.Fatalf("the follower answers %+v, %v", response, err)
		}
	}
	before := raft.Log{}
	if err := leader.dir.Storage.Log.GetLog(index, &before); err != nil {
		t.Fatal(err)
	}
	// The follower gets three entries that are not in the leader's own log.
	request := &raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: before.Term, LeaderCommitIndex: index}
	for k := range uint64(3) {
		request.Entries = append(request.Entries, &raft.Log{Index: index + 1 + k, Term: term, Type: raft.LogBarrier})
	}
	send(request)
	// The leader sends some of them again, with a commit index beyond all of them.
	entries := request.Entries
	for _, shown := range []int{0, 1, 3} {
		request.Entries, request.LeaderCommitIndex = entries[:shown], index+100
		send(request)
		if got := follower.group.Raft().CommitIndex() - index; got != uint64(shown) {
			t.Errorf("%d entries are committed, and %d were shown", got, shown)
		}
	}
}

// A follower has a snapshot, followed by entries that were never committed. It accepts the entries
// of the next leader, which begin right after the snapshot or before its end.
func TestStaleSuffixBehindSnapshot(t *testing.T) { synctest.Test(t, testStaleSuffixBehindSnapshot) }

func testStaleSuffixBehindSnapshot(t *testing.T) {
	for _, back := range []uint64{0, 500} {
		c := newCluster(t, 3, undisturbed)
		lead := c.leader()
		leader, follower, other := c.nodes[lead], c.nodes[(lead+1)%3], c.nodes[(lead+2)%3]
		c.write(lead, "SET k v")
		c.same()
		meta, content := c.snapshot(lead)
		id, address := target(follower)
		snapshot := installation(leader, meta)
		snapshot.LastLogIndex = leader.group.Raft().LastIndex() + 1000
		end := snapshot.LastLogIndex
		var installed raft.InstallSnapshotResponse
		if err := leader.transport.InstallSnapshot(id, address, snapshot, &installed, content); err != nil || !installed.Success {
			t.Fatalf("the follower answers %+v, %v", installed, err)
		}
		send := func(from *Node, term, after, upTo uint64) {
			t.Helper()
			request := &raft.AppendEntriesRequest{RPCHeader: header(from), Term: term, PrevLogEntry: after, PrevLogTerm: snapshot.LastLogTerm}
			for i := after + 1; i <= upTo; i++ {
				request.Entries = append(request.Entries, &raft.Log{Index: i, Term: term, Type: raft.LogBarrier})
			}
			var response raft.AppendEntriesResponse
			// Without a history, which would not fit these entries.
			if err := leader.transport.NetworkTransport.AppendEntries(id, address, request, &response); err != nil || !response.Success {
				t.Fatalf("with entries after %d, where the snapshot ends at %d, the follower answers %+v, %v", after, end, response, err)
			}
		}
		// On a full disk, raft could not clear the log after the snapshot. It has old entries.
		old := []*raft.Log{{Index: 5, Term: 1}, {Index: 6, Term: 1}}
		if last, err := follower.dir.Storage.Log.LastIndex(); err != nil || last > 0 {
			t.Fatalf("the log ends at %d behind the snapshot, %v", last, err)
		}
		if err := follower.dir.Storage.Log.StoreLogs(old); err != nil {
			t.Fatal(err)
		}
		send(leader, snapshot.Term, end, end+3)
		later := snapshot.Term + 10
		send(other, later, end-back, end+2)
		var l raft.Log
		if err := follower.dir.Storage.Log.GetLog(end+1, &l); err != nil || l.Term != later || follower.group.Raft().LastIndex() != end+2 {
			t.Errorf("entry %d is of term %d, %v, and the last is %d: want term %d, and %d", end+1, l.Term, err, follower.group.Raft().LastIndex(), later, end+2)
		}
	}
}

// A leader that hears of another one in a later term proposes nothing more. In particular it
// proposes nothing in that term, since the other leader does.
func TestHeartbeatOfLaterTerm(t *testing.T) { synctest.Test(t, testHeartbeatOfLaterTerm) }

func testHeartbeatOfLaterTerm(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader()
	leader, other := c.nodes[lead], c.nodes[(lead+1)%3]
	c.write(lead, "SET k v")
	c.same()
	last, later := leader.group.Raft().LastIndex(), leader.group.Raft().CurrentTerm()+10 // nobody is elected in so late a term
	id, address := target(leader)
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: header(other), Term: later}
	var response raft.AppendEntriesResponse
	if err := other.transport.AppendEntries(id, address, heartbeat, &response); err != nil || !response.Success {
		t.Fatalf("the leader answers %+v, %v", response, err)
	}
	leader.group.Raft().Barrier(0).Error()
	var proposed raft.Log
	if err := leader.dir.Storage.Log.GetLog(last+1, &proposed); err == nil && proposed.Term == later {
		t.Errorf("entry %d is of term %d, which another node leads", proposed.Index, proposed.Term)
	}
	c.write(lead, "SET k v")
	c.same()
}

// A node votes for a candidate that it does not know as a voter, but only if the candidate's log is ahead of its own.
func TestVoteAfterMissedPromotion(t *testing.T) { synctest.Test(t, testVoteAfterMissedPromotion) }

func testVoteAfterMissedPromotion(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.stop(1)
	c.stop(2)
	n := c.nodes[0]
	c.eventually(func() error {
		if n.group.Raft().State() != raft.Candidate {
			return errors.New("the node is no candidate")
		}
		return nil
	})
	send := func(request any) any { return n.transport.Deliver(t.Context(), request).Response }
	own, _ := n.peerStatus.Own()
	from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("new"), Addr: []byte("new")}
	for ahead := range uint64(2) {
		term, last := own.Term+100, own.LastIndex+ahead
		pre := send(&raft.RequestPreVoteRequest{RPCHeader: from, Term: term, LastLogTerm: own.LastTerm, LastLogIndex: last}).(*raft.RequestPreVoteResponse)
		vote := send(&raft.RequestVoteRequest{RPCHeader: from, Term: term, LastLogTerm: own.LastTerm, LastLogIndex: last}).(*raft.RequestVoteResponse)
		if want := ahead > 0; pre.Granted != want || vote.Granted != want {
			t.Errorf("%d entries ahead: pre-vote %v, vote %v", ahead, pre.Granted, vote.Granted)
		}
	}
}

// snapshot makes a node take a snapshot, and opens it.
func (c *testCluster) snapshot(i int) (*raft.SnapshotMeta, io.Reader) {
	c.t.Helper()
	n := c.nodes[i]
	if err := n.Save(context.Background()); err != nil {
		c.t.Fatal(err)
	}
	list, err := n.dir.Storage.Snapshots.List()
	if err != nil || len(list) == 0 {
		c.t.Fatalf("no snapshot: %v", err)
	}
	meta, content, err := n.dir.Storage.Snapshots.Open(list[0].ID)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { content.Close() })
	return meta, content
}

// installation returns the request with which a leader sends a snapshot.
func installation(leader *Node, meta *raft.SnapshotMeta) *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{
		RPCHeader:       header(leader),
		SnapshotVersion: meta.Version, Term: leader.group.Raft().CurrentTerm(), Leader: []byte(leader.address.Advertised()),
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}
}

func header(n *Node) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.env.NodeID), Addr: []byte(n.address.Advertised())}
}

func target(n *Node) (raft.ServerID, raft.ServerAddress) {
	return raft.ServerID(n.env.NodeID), raft.ServerAddress(n.address.Advertised())
}
