package cluster

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/storage"
	"holdfast/fsm/wire"
)

// A follower gets requests of a leader that lacks its last write. It follows that leader in no way, says
// why, and keeps the write until it hears a leader that has it.
func TestLeaderOfAnotherHistory(t *testing.T) {
	type sent struct {
		last    raft.Log // the follower's last entry, which it has committed
		history loghistory.History
		term    uint64 // later than the follower's
	}
	offering := func(term uint64, h loghistory.History) *raft.AppendEntriesRequest {
		e := wire.Encoder{Buf: []byte{0}}
		h.Encode(&e)
		r := &raft.AppendEntriesRequest{Term: term}
		*forkguard.HistoryField(r) = e.Buf
		return r
	}
	for name, request := range map[string]func(sent) any{
		"its history has another epoch": func(s sent) any {
			h := s.history.EndAt(s.last.Index - 1).Begin(loghistory.Epoch{Term: s.term, First: s.last.Index, Stamp: 1})
			return offering(s.term, h)
		},
		"its history has the same numbers": func(s sent) any {
			e := s.history.Current()
			e.Stamp++
			return offering(s.last.Term, s.history.EndAt(e.First-1).Begin(e))
		},
		"an earlier release replaces the entry": func(s sent) any {
			other := &raft.Log{Index: s.last.Index, Term: s.term, Type: raft.LogNoop}
			return &raft.AppendEntriesRequest{Term: s.term, PrevLogEntry: other.Index - 1, PrevLogTerm: s.last.Term, Entries: []*raft.Log{other}}
		},
		"a resumed leader writes the entry again": func(s sent) any {
			other := &raft.Log{Index: s.last.Index, Term: s.last.Term, Type: raft.LogBarrier, AppendedAt: time.Now()}
			return &raft.AppendEntriesRequest{Term: other.Term, PrevLogEntry: other.Index - 1, PrevLogTerm: other.Term, Entries: []*raft.Log{other}}
		},
		"an earlier release sends a snapshot": func(s sent) any {
			members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}
			return &raft.InstallSnapshotRequest{Term: s.term, LastLogIndex: s.last.Index, LastLogTerm: s.term,
				SnapshotVersion: raft.SnapshotVersionMax, Configuration: raft.EncodeConfiguration(members)}
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, func(config *Config) { config.DigestInterval = 0 })
			c.lead(0)
			c.write(0, "SET k v")
			c.same()
			n, from := c.nodes[2], header(c.nodes[0])
			c.lan.SetHeld("10.0.0.3", true)
			s := sent{term: n.group.Raft().CurrentTerm() + 5}
			s.history, _ = n.dir.Storage.History()
			if err := n.dir.Storage.Log.GetLog(n.group.Raft().CommitIndex(), &s.last); err != nil {
				t.Fatal(err)
			}
			ask := func(command any) error { return n.transport.Deliver(t.Context(), command).Error }
			command, heartbeat := request(s), &raft.AppendEntriesRequest{RPCHeader: from}
			switch r := command.(type) {
			case *raft.AppendEntriesRequest:
				r.RPCHeader, heartbeat.Term = from, r.Term
			case *raft.InstallSnapshotRequest:
				r.RPCHeader, heartbeat.Term = from, r.Term
			}
			for _, err := range []error{ask(command), ask(heartbeat), n.Ready()} {
				if !errors.Is(err, storage.ErrCommitted) || !strings.Contains(err.Error(), "Keep every directory") {
					t.Errorf("got %v, want a refusal with advice", err)
				}
			}
			n.leadership.FollowLeader(n.group.Raft())
			if leader, _ := n.leader.Current(); leader != "" || n.group.Raft().CurrentTerm() != s.last.Term {
				t.Errorf("it follows %q in term %d", leader, n.group.Raft().CurrentTerm())
			}
			c.lan.SetHeld("10.0.0.3", false)
			c.eventually(func() error { return c.nodes[1].Lead(t.Context()) })
			c.write(1, "SET k w")
			c.ready()
			c.same()
		})
	}
}

// A VM is resumed with its memory from when it was alone, so its process has been checked before. It is told to stop all the same.
func TestResumedLoneCopy(t *testing.T) { synctest.Test(t, testResumedLoneCopy) }

func testResumedLoneCopy(t *testing.T) {
	c := newCluster(t, 1, nil)
	then := c.nodes[0].peerFilter.Hello("n2")
	then.Refusal = member.Forgotten
	n := c.open(c.newcomer("n2"))
	c.eventually(n.Ready)
	time.Sleep(2 * peerstatus.Interval)
	resumed := c.lone("n1", c.newAddress())
	listener, err := resumed.Listen(resumed.Bus)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go n.bus.DialLink(resumed.Bus, "n1", bus.DialTimeout)
	var heard bus.Hello
	for range 2 {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		io.CopyN(io.Discard, conn, int64(len(preamble)+1))
		heard, _ = bus.ReadHello(conn)
		bus.WriteHello(conn, 0, then)
	}
	if !strings.HasPrefix(heard.Refusal, member.OldCopy) || heard.ToBoot != then.Boot {
		t.Errorf("the copy hears %+v", heard)
	}
}
