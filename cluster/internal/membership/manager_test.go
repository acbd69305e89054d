package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// standIn is the peer filter, the quorum, the proposer and the bootstrap coordinator of a test.
type standIn struct {
	Proposer
	Bootstrap
	refusal, noQuorum error
	disagreement      error
	otherProcess      bool
}

func (s standIn) CheckHello(bus.Hello) error         { return s.refusal }
func (s standIn) OtherProcessAnswers(bus.Hello) bool { return s.otherProcess }
func (s standIn) ConfirmLeadership() error           { return s.noQuorum }
func (s standIn) CatchUp(context.Context) error      { return s.noQuorum }
func (s standIn) Disagreement(...bus.Hello) error    { return s.disagreement }
func (s standIn) Depart(string) error                { return s.noQuorum }

func (standIn) Now() fsm.Millis { return 1 }

func newManager(rig *parttest.Rig, s standIn) *Manager {
	return New(Deps{Env: rig.Env, Dir: rig.Dir, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader, Replica: rig.Replica,
		Versions: rig.Versions, Timeline: rig.Timeline, Machine: rig.Machine, PeerFilter: s, Index: s, Proposer: s, Bootstrap: s, BootstrapExpect: 1,
		Clocks: s})
}

func wantRequests(t *testing.T, rig *parttest.Rig, want string) {
	t.Helper()
	if got := rig.Raft.Requests(); got != want {
		t.Errorf("raft was asked to %q, want %q", got, want)
	}
}

func TestAdmission(t *testing.T) {
	for name, test := range map[string]struct {
		leader, id string
		parts      standIn
		want       string
	}{
		"a new node gets no vote":               {"n1", "n4", standIn{}, "add n4"},
		"an emptied voter first loses its vote": {"n1", "n3", standIn{}, "demote n3, add n3"},
		"but not without a quorum":              {"n1", "n3", standIn{noQuorum: outbox.ErrNoLeader}, ""},
		"the peer filter refuses":               {"n1", "n4", standIn{refusal: errors.New("no")}, ""},
		"a formed cluster ignores how it began": {"n1", "n4", standIn{disagreement: errors.New("differ")}, "add n4"},
		"a follower admits nobody":              {"n2", "n4", standIn{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				m := newManager(rig, test.parts)
				rig.Start(test.leader)
				err := m.admit(bus.Hello{NodeID: test.id, Boot: 9, Bus: "10.0.0.9:17000", Directory: "new"})
				wantRequests(t, rig, test.want)
				server, _ := rig.Group.Member(test.id)
				if recorded := consensus.DirectoryOf(server) == "new"; recorded != (err == nil) {
					t.Errorf("got %v, and the record is %+v", err, server)
				}
			})
		})
	}
}

func TestOneProcessIsAdmittedUnderAnID(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		m := newManager(rig, standIn{otherProcess: true})
		rig.Start("n1")
		for _, boot := range []uint64{7, 7, 8} {
			if err := m.admit(bus.Hello{NodeID: "n2", Boot: boot, Bus: "10.0.0.9:17000"}); (err == nil) != (boot == 7) {
				t.Errorf("process %d: %v", boot, err)
			}
		}
	})
}

// A non-voter is promoted once it has caught up. A voter that stays silent loses its vote first.
func TestPromotion(t *testing.T) {
	for name, test := range map[string]struct {
		entries      uint64 // of the non-voter n4; the leader has 1000
		answering    []string
		first, later string
	}{
		"it is behind":      {900, []string{"n2", "n3"}, "", ""},
		"it has caught up":  {990, []string{"n2", "n3"}, "promote n4", "promote n4"},
		"a voter is absent": {990, []string{"n2"}, "", "demote n3, promote n4"},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 4, func(t *testing.T, rig *parttest.Rig) {
				m := newManager(rig, standIn{})
				rig.Others["n4"].Answer(rpc.LogState, peerstatus.LogState{LastTerm: parttest.Term, LastIndex: test.entries}.Encode())
				for _, id := range test.answering {
					rig.Others[id].Answer(rpc.Term, parttest.Numbers(parttest.Term))
				}
				rig.Start("n1")
				rig.Raft.Change(func(s *parttest.RaftState) { s.Last, s.Servers[3].Suffrage = 1000, raft.Nonvoter })
				absent := member.Absences{}
				for _, want := range []string{test.first, test.later} {
					server, _ := rig.Group.Member("n4")
					m.reconcileMember(rig.Raft, server, absent)
					wantRequests(t, rig, want)
					time.Sleep(2 * rig.Env.ElectionTimeout)
				}
			})
		})
	}
}

func TestOnlyStoppedNodesAreForgotten(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		m := newManager(rig, standIn{})
		rig.Start("n1")
		rig.Others["n3"].Crash()
		time.Sleep(time.Second)
		for id, want := range map[string]string{"n1": "forget myself", "n2": "is running", "n3": "<nil>", "stranger": "<nil>"} {
			if err := m.Forget(t.Context(), id); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", id, err, want)
			}
		}
		wantRequests(t, rig, "remove n3")
	})
}

func TestAbsentNonVoterIsRemoved(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		m := newManager(rig, standIn{})
		rig.Start("n1")
		rig.Raft.AddNonvoter("gone", "10.0.0.9:17000", 0, 0)
		for _, absent := range []time.Duration{member.RemoveAfter / 2, member.RemoveAfter} {
			m.removeAbsent(rig.Group.Members(), member.Absences{"gone": time.Now().Add(-absent)})
			if isMember := rig.Group.IsMember("gone"); isMember != (absent < member.RemoveAfter) {
				t.Errorf("absent for %v: a member: %v", absent, isMember)
			}
		}
	})
}

// Raft uses new members even if it could not write them, so only that failure ends the node.
func TestUnwrittenChangeEndsNode(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		m := newManager(rig, standIn{})
		rig.Start("n1")
		for failures, cause := range []error{raft.ErrLeadershipLost, storage.ErrNotStored} {
			rig.Raft.Change(func(s *parttest.RaftState) { s.Err = cause })
			if err := m.admit(bus.Hello{NodeID: "n2"}); !errors.Is(err, cause) || len(rig.Failures) != failures {
				t.Errorf("got %v and %d failures, want %v and %d", err, len(rig.Failures), cause, failures)
			}
		}
	})
}

func TestFailedDepartureIsNotLoggedAsDone(t *testing.T) {
	var book strings.Builder
	log := slog.New(slog.NewTextHandler(&book, nil))
	m := &Manager{Deps: Deps{Env: &base.Env{Log: log, LimitedLog: log}, Proposer: standIn{noQuorum: base.ErrNotLeader}}}
	m.removeDepartedState([]string{"gone"}, nil)
	if got := book.String(); strings.Contains(got, "member removed") || !strings.Contains(got, "member not removed") {
		t.Errorf("the log says %q", got)
	}
}

// A release before version 3 would take the directory for a part of the port.
func TestDirectoriesAreRecordedByVersion(t *testing.T) {
	for version, want := range map[fsm.Version]raft.ServerAddress{2: "host:1", 3: "host:1#directory"} {
		parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
			rig.Machine.Apply(1, fsm.Stamp(fsm.AppendEntry(nil, 1, 0, fsm.Marks(version)), version))
			if got := newManager(rig, standIn{}).recordOf(bus.Hello{NodeID: "n2", Bus: "host:1", Directory: "directory"}); got != want {
				t.Errorf("version %d: got %q, want %q", version, got, want)
			}
		})
	}
}
