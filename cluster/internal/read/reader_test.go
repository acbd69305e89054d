package read

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// reaper is a proposer that reaps at once, unless the disks are full.
type reaper struct {
	rig  *parttest.Rig
	full bool
}

const now = 1000

func (r reaper) Refusal() error {
	if r.full {
		return outbox.ErrDiskFull
	}
	return nil
}

func (r reaper) WantReap() { commit(r.rig, fsm.AppendEntry(nil, now, 0, nil))() }

// commit commits an entry, and returns the function that applies it.
func commit(rig *parttest.Rig, entry []byte) (apply func()) {
	index := rig.Commit(raft.LogCommand, entry)
	return func() {
		rig.Machine.Apply(index, entry)
		rig.Replica.Advance()
	}
}

// commitWrite is commit for a command, which becomes entry 3.
func commitWrite(rig *parttest.Rig, line string) (apply func()) {
	commit(rig, fsm.AppendRegistration(nil, 1, "n1", 1, 0))()
	section := fsm.Section{Incarnation: 2, Count: 1, Requests: fsm.AppendRequest(nil, 1, fsm.Request{Calls: calls(line)})}
	return commit(rig, fsm.AppendEntry(nil, 1, 0, []fsm.Section{section}))
}

func calls(line string) []fsm.Call { return []fsm.Call{{Args: bytes.Fields([]byte(line))}} }

func newReader(rig *parttest.Rig) *Reader {
	index := readindex.New(readindex.Deps{Env: rig.Env, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader,
		Distance: rig.Distance, Replica: rig.Replica, Offers: rig.Offers, Machine: rig.Machine, Clocks: parttest.Clock(now)})
	return New(Deps{Env: rig.Env, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader, Distance: rig.Distance,
		Replica: rig.Replica, Machine: rig.Machine, Index: index, Proposer: reaper{rig: rig}})
}

func wantValue(t *testing.T, r *Reader, want string) {
	t.Helper()
	replies, err := r.Read(t.Context(), calls("GET k"), fsm.ReadScope{Bytes: 1})
	if err != nil || !strings.Contains(string(replies[0]), want) {
		t.Errorf("got %q, %v; want %q", replies, err, want)
	}
}

// A follower answers from its own copy only if that is current and trusted, and has no key that is due.
func TestWhereFollowerReads(t *testing.T) {
	for name, test := range map[string]struct {
		point    readindex.Point
		diverged bool
		want     string
	}{
		"it has the index":                     {readindex.Point{Index: 3, Now: 5}, false, "own"},
		"it is behind":                         {readindex.Point{Index: 4, Now: 5}, false, "leader's"},
		"the key is due by the leader's clock": {readindex.Point{Index: 3, Now: now}, false, "leader's"},
		"it is quarantined":                    {readindex.Point{Index: 3, Now: 5}, true, "leader's"},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
				r := newReader(rig)
				var point, replies wire.Encoder
				test.point.Encode(&point)
				fsm.AppendReplies(&replies, []fsm.Reply{fsm.BulkString("leader's")})
				rig.Others["n2"].Answer(rpc.ReadIndex, point.Buf)
				rig.Others["n2"].Answer(rpc.Read, replies.Buf)
				rig.Start("n2")
				commitWrite(rig, "SET k own PX 100")()
				if test.diverged {
					rig.Replica.MarkDiverged()
				}
				wantValue(t, r, test.want)
			})
		})
	}
}

// A follower waits for its copy instead of passing a large read to the leader, where it would delay all writes.
func TestFollowerKeepsLargeRead(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		r := newReader(rig)
		var point, replies wire.Encoder
		readindex.Point{Index: 3, Now: now}.Encode(&point)
		fsm.AppendReplies(&replies, []fsm.Reply{fsm.BulkString("leader's")})
		rig.Others["n2"].Answer(rpc.ReadIndex, point.Buf)
		rig.Others["n2"].Answer(rpc.Read, replies.Buf)
		rig.Start("n2")
		apply := commitWrite(rig, "SET k own PX 100")
		go func() {
			time.Sleep(50 * time.Millisecond)
			apply()
			time.Sleep(50 * time.Millisecond)
			reaper{rig: rig}.WantReap()
		}()
		got, err := r.Read(t.Context(), calls("EXISTS"+strings.Repeat(" k", 10_000)), fsm.ReadScope{Bytes: 1})
		if err != nil || string(got[0]) != string(fsm.Int(0)) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// The leader learns whose permissions limit a forwarded read.
func TestForwardedReadNamesUser(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		r := newReader(rig)
		var point wire.Encoder
		readindex.Point{Index: 4, Now: 5}.Encode(&point)
		rig.Others["n2"].Answer(rpc.ReadIndex, point.Buf)
		rig.Others["n2"].Handle(rpc.Read, func(fields *wire.Decoder) []byte {
			fields.Uint()
			sent := fsm.ReadCalls(fields)
			readindex.ReadRequester(fields)
			fsm.ReadReaders(fields, sent)
			var e wire.Encoder
			fsm.AppendReplies(&e, []fsm.Reply{fsm.Status(sent[0].User)})
			return e.Buf
		})
		rig.Start("n2")
		read := calls("KEYS *")
		read[0].User = "ann"
		if got, err := r.Read(t.Context(), read, fsm.ReadScope{Bytes: 1}); err != nil || string(got[0]) != "+ann\r\n" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// After its copy has lagged, a nearby follower needs one RPC for a read instead of two, until the copy is current again.
func TestLaggingFollowerSendsCommands(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		r, leader := newReader(rig), rig.Others["n2"]
		leader.Says.MaxSupported = uint64(fsm.LatestVersion)
		var point, replies, runHere wire.Encoder
		readindex.Point{Index: 3, Now: 5}.Encode(&point)
		fsm.AppendReplies(&replies, []fsm.Reply{fsm.BulkString("leader's")})
		fsm.AppendReplies(&runHere, nil)
		leader.Answer(rpc.ReadIndex, point.Buf)
		leader.Answer(rpc.Read, replies.Buf)
		leader.Handle(rpc.ReadOrIndex, func(fields *wire.Decoder) []byte {
			if applied := fields.Uint(); applied < 3 {
				return replies.Buf
			}
			return append(runHere.Buf, point.Buf...)
		})
		rig.Start("n2")
		apply := commitWrite(rig, "SET k own")
		for range 3 {
			wantValue(t, r, "leader's")
		}
		apply()
		for range 3 {
			wantValue(t, r, "own")
		}
		got := [...]int{leader.Asked(rpc.ReadIndex), leader.Asked(rpc.Read), leader.Asked(rpc.ReadOrIndex)}
		if want := [...]int{3, 1, 3}; got != want {
			t.Errorf("RPCs for an index, for replies, and for either: got %v, want %v", got, want)
		}
	})
}

func TestLeaderWaitsForWhatIsCommitted(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		r := newReader(rig)
		rig.Start("n1")
		time.AfterFunc(time.Second, commitWrite(rig, "SET k committed"))
		wantValue(t, r, "committed")
	})
}

// Only an entry may end a key, because the next leader's clock can be behind.
func TestDueKeyNeedsAnEntry(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		r := newReader(rig)
		rig.Start("n1")
		commitWrite(rig, "SET k v PX 100")()
		r.Proposer = reaper{full: true}
		wantValue(t, r, outbox.ErrDiskFull.Error())
		r.Proposer = reaper{rig: rig}
		wantValue(t, r, string(fsm.Nil))
		if keys, _ := rig.Machine.Keys(0); keys != 0 {
			t.Error("a client has seen the key gone, and the state still has it")
		}
	})
}

// A distant follower sends its commands at once. Only a leader of version 4 or later can answer them with an index.
func TestDistantFollowerAsksByVersion(t *testing.T) {
	for version, kind := range map[uint64]byte{3: rpc.Read, 4: rpc.ReadOrIndex} {
		parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
			r := newReader(rig)
			var replies wire.Encoder
			fsm.AppendReplies(&replies, []fsm.Reply{fsm.BulkString("leader's")})
			rig.Others["n2"].Says.MaxSupported = version
			rig.Others["n2"].Answer(kind, replies.Buf)
			rig.Start("n2")
			rig.Distance.Set(5 * time.Millisecond)
			wantValue(t, r, "leader's")
		})
	}
}
