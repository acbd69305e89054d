package peerfilter_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// node is the node n1 of three. Its configuration records the data directory d2 for n2.
type node struct {
	*parttest.Rig
	filter  *peerfilter.Filter
	confirm func() error // the outcome of the check that n1 still leads
}

func (n *node) ConfirmLeadership() error { return n.confirm() }

func atNode(t *testing.T, test func(*testing.T, *node)) {
	parttest.Run(t, 3, func(t *testing.T, r *parttest.Rig) {
		n := &node{Rig: r, confirm: func() error { return nil }}
		n.filter = peerfilter.New(peerfilter.Deps{
			Env: r.Env, Dir: r.Dir, Address: r.Bus.Address, Bus: r.Bus, Peers: r.Peers, Group: r.Group, Leader: r.Leader,
			Versions: r.Versions, Index: n, CopyDetector: &member.CopyDetector{},
		})
		n.record("d2")
		test(t, n)
	})
}

// record changes the data directory that the configuration has for n2.
func (n *node) record(directory string) {
	n.Raft.Change(func(s *parttest.RaftState) {
		s.Servers[1].Address = consensus.MemberAddress("10.0.0.2:17000", directory)
	})
}

// hello returns the hello of n2's running process, whose log has reached entry 10.
func (n *node) hello() bus.Hello {
	h := n.Others["n2"].Says
	h.Directory, h.Term, h.LastIndex = "d2", parttest.Term, 10
	return h
}

// sawProgress makes n1 remember that n2's directory has applied entry 10.
func (n *node) sawProgress(t *testing.T) {
	t.Helper()
	if err := n.filter.ExpectMember("n2")(n.hello()); err != nil {
		t.Fatal(err)
	}
	n.filter.CopyDetector.Saw("n2", "d2", member.Progress{Term: parttest.Term, Applied: 10})
}

// wantError checks that an error begins with a text, or that there is none if the text is empty.
func wantError(t *testing.T, err error, prefix string) {
	t.Helper()
	if (err == nil) != (prefix == "") || err != nil && !strings.HasPrefix(err.Error(), prefix) {
		t.Errorf("got %v, want %q", err, prefix)
	}
}

func TestIncomingConnections(t *testing.T) {
	for _, c := range []struct {
		name                 string
		change               func(*bus.Hello)
		atLeader, atFollower string
	}{
		{"a member", func(*bus.Hello) {}, "", ""},
		{"a new node", func(h *bus.Hello) { *h = bus.Hello{NodeID: "n4", Boot: 4, MaxSupported: h.MaxSupported} }, "", ""},
		{"this process itself", func(h *bus.Hello) { h.NodeID, h.Boot = "n1", 1 }, "", ""},
		{"a dial for another node", func(h *bus.Hello) { h.To = "n3" }, `this is node "n1"`, `this is node "n1"`},
		{"a dial for an earlier process", func(h *bus.Hello) { h.ToBoot = 99 }, "this is another process", "this is another process"},
		{"another cluster", func(h *bus.Hello) { h.ClusterID = "other" }, member.OtherCluster, member.OtherCluster},
		{"too old a binary", func(h *bus.Hello) { h.MaxSupported = uint64(fsm.Version3) }, member.OtherCluster, member.OtherCluster},
		{"this node's id", func(h *bus.Hello) { h.NodeID = "n1" }, member.DuplicateID, member.DuplicateID},
		{"an old copy", func(h *bus.Hello) { h.Boot, h.LastIndex = 99, 9 }, member.OldCopy, member.OldCopy},
		// A follower may not have the latest configuration, so it leaves these two to the leader.
		{"a removed node", func(h *bus.Hello) { h.NodeID = "n4" }, member.Forgotten, ""},
		{"a replaced directory", func(h *bus.Hello) { h.Directory = "d0" }, member.Superseded, ""},
	} {
		for leader, want := range map[string]string{"n1": c.atLeader, "n3": c.atFollower} {
			t.Run(c.name+", led by "+leader, func(t *testing.T) {
				atNode(t, func(t *testing.T, n *node) {
					n.Start(leader)
					n.sawProgress(t)
					h := n.hello()
					c.change(&h)
					wantError(t, n.filter.CheckHello(h), want)
				})
			})
		}
	}
}

// A final refusal stops the refused node, so a leader that may have been deposed must not send one.
func TestUnconfirmedLeaderRefusesOnlyForNow(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.Start("n1")
		n.confirm = func() error { return base.ErrNotLeader }
		removed, replaced := n.hello(), n.hello()
		removed.NodeID, replaced.Directory = "n4", "d0"
		for _, h := range []bus.Hello{removed, replaced} {
			err := n.filter.CheckHello(h)
			if !errors.Is(err, base.ErrNotLeader) || n.filter.IsFinal(&bus.Refusal{Text: err.Error(), By: n.hello()}) {
				t.Errorf("%s with directory %s: got %v, want a refusal that is not final", h.NodeID, h.Directory, err)
			}
		}
	})
}

func TestDirectoryAdmittedDuringTheCheckIsAccepted(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.Start("n1")
		n.confirm = func() error {
			n.record("d9")
			return nil
		}
		h := n.hello()
		h.Directory = "d9"
		wantError(t, n.filter.CheckHello(h), "")
	})
}

func TestRemovedPodIsToldToRejoin(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.filter.Orchestrated = true
		n.Start("n1")
		n.Raft.RemoveServer(raft.ServerID("n2"), 0, 0)
		wantError(t, n.filter.CheckHello(n.hello()), member.Superseded)
	})
}

func TestSecondProcessIsRefusedWhileTheFirstAnswers(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.Others["n2"].Answer(rpc.Term, parttest.Numbers(parttest.Term))
		n.Start("n3")
		second := n.hello()
		second.Boot = 99
		wantError(t, n.filter.CheckHello(second), member.DuplicateID)
		n.Others["n2"].Crash()
		wantError(t, n.filter.CheckHello(second), "")
	})
}

// The dialling node counts the answers as votes and acknowledgements, so it checks the directory even as a follower.
func TestDialledProcessMustBeTheMember(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*bus.Hello)
		want   string
	}{
		{"the member", func(*bus.Hello) {}, ""},
		{"the member after a restart", func(h *bus.Hello) { h.Boot = 99 }, ""},
		{"an empty directory", func(h *bus.Hello) { h.ClusterID = "" }, peerfilter.ErrNoMember.Error()},
		{"a superseded directory", func(h *bus.Hello) { h.ClusterID, h.Rejoins = "", true }, peerfilter.ErrRejoins.Error()},
		{"another directory", func(h *bus.Hello) { h.Directory = "d0" }, "its data directory is not the one on record"},
		{"an old copy that lacks entries", func(h *bus.Hello) { h.Boot, h.LastIndex = 99, 9 }, member.OldCopy},
		{"an old copy that lacks a vote", func(h *bus.Hello) { h.Boot, h.Term = 99, parttest.Term-1 }, member.OldCopy},
		{"a machine resumed with its old memory", func(h *bus.Hello) { h.LastIndex = 9 }, member.OldCopy},
	} {
		t.Run(c.name, func(t *testing.T) {
			atNode(t, func(t *testing.T, n *node) {
				n.Start("n3")
				n.sawProgress(t)
				h := n.hello()
				c.change(&h)
				wantError(t, n.filter.ExpectMember("n2")(h), c.want)
			})
		})
	}
}

func TestSlowHelloIsNoOldCopy(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.Start("n3")
		n.sawProgress(t)
		check := n.filter.ExpectMember("n2")
		n.filter.CopyDetector.Saw("n2", "d2", member.Progress{Term: parttest.Term, Applied: 20})
		wantError(t, check(n.hello()), "")
	})
}

func TestAnotherNodeAtTheAddress(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.Start("n3")
		wantError(t, n.filter.Expect("10.0.0.2:17000", "n3")(n.hello()), `this is node "n2", not "n3"`)
		wantError(t, n.filter.Expect("10.0.0.2:17000", "")(n.hello()), "")
	})
}
