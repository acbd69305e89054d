package leadership

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

const term = parttest.Term

// standIn is the transport and the clock of a test.
type standIn struct {
	parttest.NoPacing
	elections    atomic.Int32
	disconnected atomic.Bool
	skewed       string // the node whose clock is off
}

func (s *standIn) ForceElection() error {
	s.elections.Add(1)
	return nil
}

func (s *standIn) Disconnect(uint64) { s.disconnected.Store(true) }

func (*standIn) Drained(uint64) <-chan struct{} {
	drained := make(chan struct{})
	close(drained)
	return drained
}

func (*standIn) AfterRound(func())                            {}
func (*standIn) RoundTrip(string) time.Duration               { return 0 }
func (s *standIn) IsRight(id string) bool                     { return id != s.skewed }
func (s *standIn) Skew(id string) (time.Duration, bool, bool) { return 0, id == s.skewed, true }

func newWatcher(rig *parttest.Rig) (*Watcher, *standIn) {
	s := &standIn{}
	return New(Deps{Env: rig.Env, Dir: rig.Dir, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader, Replica: rig.Replica,
		Forks: rig.Forks, PeerStatus: rig.PeerStatus, Timeline: rig.Timeline, Probes: rig.Probes, Transport: s, Clocks: s}), s
}

// logOf returns the state of a follower's log. That of n1 has one entry.
func logOf(entries uint64) peerstatus.LogState {
	return peerstatus.LogState{Term: term, LastTerm: term, LastIndex: entries, Applied: entries}
}

// Raft obeys TimeoutNow in any state, so the elector has to know when an election makes no sense.
func TestWhoMayStand(t *testing.T) {
	for name, test := range map[string]struct {
		before func(*parttest.Rig)
		want   int32
	}{
		"a follower of the dead leader, once a term": {func(*parttest.Rig) {}, 1},
		"a leader":                         {func(rig *parttest.Rig) { rig.Elect("n1", term) }, 0},
		"a node that knows another leader": {func(rig *parttest.Rig) { rig.Elect("n2", term) }, 0},
		"a node in a later term":           {func(rig *parttest.Rig) { rig.Elect("n3", term+1) }, 0},
		"a node in an earlier term":        {func(rig *parttest.Rig) { rig.Elect("n3", term-1) }, 0},
		"a non-voter":                      {func(rig *parttest.Rig) { rig.Raft.DemoteVoter("n1", 0, 0) }, 0},
		"a quarantined node":               {func(rig *parttest.Rig) { rig.Replica.MarkDiverged() }, 0},
		"a node with a full disk":          {func(rig *parttest.Rig) { rig.Dir.Health.Refuse(syscall.ENOSPC) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				w, s := newWatcher(rig)
				rig.Start("n3")
				test.before(rig)
				w.elector.campaign("n3", term)
				w.elector.campaign("n3", term)
				if got := s.elections.Load(); got != test.want {
					t.Errorf("%d elections, want %d", got, test.want)
				}
			})
		})
	}
}

// When the leader's process has ended, exactly one of the others stands, unless that is of no use.
func TestWhoReplacesCrashedLeader(t *testing.T) {
	for name, test := range map[string]struct {
		other      []byte // the log of n2
		own, asked int
	}{
		"equal logs go by id":                 {logOf(1).Encode(), 1, 0},
		"the longer log":                      {logOf(2).Encode(), 0, 1},
		"not an unfit node":                   {peerstatus.LogState{Term: term, LastTerm: term, LastIndex: 2, Unfit: true}.Encode(), 1, 0},
		"nobody beside a candidate or leader": {peerstatus.LogState{Term: term, Campaigning: true}.Encode(), 0, 0},
		"nobody after the term":               {peerstatus.LogState{Term: term + 1}.Encode(), 0, 0},
		"nobody without a majority":           {nil, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				_, s := newWatcher(rig)
				n2 := rig.Others["n2"]
				n2.Answer(rpc.FinalLog, test.other)
				n2.Answer(rpc.Campaign, parttest.Numbers(1))
				rig.Start("n3")
				rig.Peers.Link("n3").Close() // proves nothing
				time.Sleep(time.Second)
				if n2.Asked(rpc.FinalLog) > 0 {
					t.Error("a broken link counts as a crash")
				}
				rig.Others["n3"].Crash()
				time.Sleep(time.Second)
				if own, asked := int(s.elections.Load()), n2.Asked(rpc.Campaign); own != test.own || asked != test.asked {
					t.Errorf("n1 stood %d times and n2 %d times, want %d and %d", own, asked, test.own, test.asked)
				}
			})
		})
	}
}

// A crash is noticed, and the logs are compared, even if a link is about to be redialled at that moment.
func TestCrashWhileLinkIsDown(t *testing.T) {
	for name, to := range map[string]string{"to the leader": "n3", "to the other follower": "n2"} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				_, s := newWatcher(rig)
				rig.Others["n2"].Answer(rpc.FinalLog, logOf(1).Encode())
				rig.Start("n3")
				rig.Peers.Link(to).Close()
				time.Sleep(bus.MinRedialWait / 2)
				rig.Others["n3"].Crash()
				time.Sleep(100 * time.Millisecond)
				if got := s.elections.Load(); got != 1 {
					t.Errorf("%d elections, want 1", got)
				}
			})
		})
	}
}

// A node that is asked for its final log checks the leader itself, whether or not it has seen a link break.
func TestFinalLogDisconnectsOnlyDeadLeader(t *testing.T) {
	for name, dead := range map[string]bool{"dead": true, "alive": false} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				w, s := newWatcher(rig)
				rig.Start("n2") // so that the end of the link to n3 starts no check
				boot := rig.Peers.Verified("n3").Boot
				if dead {
					rig.Others["n3"].Crash()
				}
				time.Sleep(time.Second)
				rig.Elect("n3", term)
				if _, err := w.elector.handleFinalLog(&wire.Decoder{Buf: parttest.Numbers(boot)})(); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
				if got := s.disconnected.Load(); got != dead {
					t.Errorf("disconnected: got %v, want %v", got, dead)
				}
			})
		})
	}
}

func TestSilenceNeedsMajority(t *testing.T) {
	for agreeing := range 3 {
		t.Run(fmt.Sprint(agreeing, " others of five"), func(t *testing.T) {
			parttest.Run(t, 5, func(t *testing.T, rig *parttest.Rig) {
				w, s := newWatcher(rig)
				for _, id := range []string{"n2", "n3"}[:agreeing] {
					rig.Others[id].Answer(rpc.Silent, logOf(1).Encode())
				}
				rig.Start("n5")
				rig.Raft.Change(func(s *parttest.RaftState) { s.Contact = time.Now() })
				go w.elector.watchSilence(rig.Raft)
				time.Sleep(2 * rig.Env.ElectionTimeout)
				if got, want := int(s.elections.Load()), agreeing/2; got != want {
					t.Errorf("%d elections, want %d", got, want)
				}
			})
		})
	}
}

// Others must not stand against a node that leads or stands already, so its log state says so.
func TestLogStateShowsCampaign(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		rig.Start("n1")
		for role, want := range map[raft.RaftState]bool{raft.Leader: true, raft.Candidate: true, raft.Follower: false} {
			rig.Raft.Change(func(s *parttest.RaftState) { s.Role = role })
			if own, err := rig.PeerStatus.Own(); err != nil || own.Campaigning != want {
				t.Errorf("%v: got %+v, %v", role, own, err)
			}
		}
	})
}

func TestLaterIDYieldsBetweenEqualLogs(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		rig.Env.NodeID = "n9"
		rig.Raft.Change(func(s *parttest.RaftState) { s.Servers[0].ID = "n9" })
		_, s := newWatcher(rig)
		n2 := rig.Others["n2"]
		n2.Answer(rpc.FinalLog, logOf(1).Encode())
		n2.Answer(rpc.Campaign, parttest.Numbers(1))
		rig.Start("n3")
		rig.Others["n3"].Crash()
		time.Sleep(time.Second)
		if own, asked := s.elections.Load(), n2.Asked(rpc.Campaign); own != 0 || asked != 1 {
			t.Errorf("n9 stood %d times and n2 %d times, want only n2", own, asked)
		}
	})
}
