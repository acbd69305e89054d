package peerfilter_test

import (
	"errors"
	"testing"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerfilter"
)

// refuse makes n1 dial a process that answers with a hello and a refusal.
func (n *node) refuse(by bus.Hello, text string) error {
	by.Refusal = text
	err := n.filter.Expect(by.Bus, by.NodeID)(by)
	n.filter.DialFailed(by.NodeID, err, n.Env.Log)
	return err
}

func (n *node) stopped() bool { return len(n.Failures) > 0 }

// start starts n1 as a follower that has committed entry 1.
func (n *node) start() {
	n.Start("n3")
	n.Dir.Storage.TrackCommit(n.Raft.CommitIndex)
}

func TestWhichRefusalsStopANode(t *testing.T) {
	leads := func(h *bus.Hello) { h.Leader = h.Bus }
	follows := func(*bus.Hello) {}
	stranger := func(h *bus.Hello) { h.ClusterID = "other" }
	lacksEntries := func(h *bus.Hello) { h.Leader, h.LastIndex = h.Bus, 0 }
	const never = time.Minute
	for _, c := range []struct {
		name, text string
		by         func(*bus.Hello)
		min, max   time.Duration // when the node stops if it is refused every 100 ms
	}{
		{"superseded", member.Superseded, follows, 0, 0},
		{"an old copy, even by a node that lacks entries", member.OldCopy, lacksEntries, 0, 0},
		{"removed", member.Forgotten, leads, time.Second, 3 * time.Second},
		{"duplicate id, by the leader", member.DuplicateID, leads, time.Second, 3 * time.Second},
		{"duplicate id, by a follower", member.DuplicateID, follows, never, never},
		{"superseded, by another cluster", member.Superseded, stranger, never, never},
		{"removed, by another cluster", member.Forgotten, stranger, never, never},
		{"superseded, by a leader that lacks committed entries", member.Superseded, lacksEntries, never, never},
		{"removed, by a leader that lacks committed entries", member.Forgotten, lacksEntries, never, never},
		{"a reason that may pass", base.ErrNotLeader.Error(), leads, never, never},
	} {
		t.Run(c.name, func(t *testing.T) {
			atNode(t, func(t *testing.T, n *node) {
				n.start()
				by := n.hello()
				c.by(&by)
				began := time.Now()
				for n.refuse(by, c.text); !n.stopped() && time.Since(began) < never; n.refuse(by, c.text) {
					time.Sleep(100 * time.Millisecond)
				}
				if took := time.Since(began); took < c.min || took > c.max {
					t.Errorf("the node ran for %v, want %v to %v", took, c.min, c.max)
				}
			})
		})
	}
}

// A deposed leader may briefly take a new member for a removed one.
func TestOccasionalRemovalsDoNotAddUp(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.start()
		for range 10 {
			n.refuse(n.hello(), member.Forgotten)
			time.Sleep(time.Minute)
		}
		if n.stopped() {
			t.Errorf("the node stopped: %v", <-n.Failures)
		}
	})
}

func TestNodeThatReachesNobodyStops(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.refuse(n.hello(), member.DuplicateID)
		if n.stopped() {
			t.Fatal("the node stopped before the other members could answer")
		}
		time.Sleep(2 * time.Second)
		n.refuse(n.hello(), member.DuplicateID)
		if !n.stopped() {
			t.Error("the node runs on")
		}
	})
}

func TestRefusalByAnOldCopyIsTurnedAround(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.start()
		n.sawProgress(t)
		old := n.hello()
		old.Boot, old.LastIndex = 99, 9
		if err := n.refuse(old, member.Superseded); !peerfilter.IsVerdict(err) || n.stopped() {
			t.Errorf("got %v and stopped = %v, want n2 to be rejected as an old copy", err, n.stopped())
		}
	})
}

func TestUnsolicitedRefusals(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*bus.Hello)
		stops  bool
	}{
		{"a member has seen more in this directory", func(*bus.Hello) {}, true},
		{"it means an earlier process", func(h *bus.Hello) { h.ToBoot = 99 }, false},
		{"it comes from another cluster", func(h *bus.Hello) { h.ClusterID = "other" }, false},
		{"it is not about an old copy", func(h *bus.Hello) { h.Refusal = member.Superseded }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			atNode(t, func(t *testing.T, n *node) {
				n.start()
				by := n.hello()
				by.ToBoot, by.Refusal = n.Env.Boot, member.OldCopy
				c.change(&by)
				n.filter.HandleExclusion(by)
				if n.stopped() != c.stops {
					t.Errorf("stopped = %v, want %v", n.stopped(), c.stops)
				}
			})
		})
	}
}

func TestOnlyASupersededDirectoryRejoins(t *testing.T) {
	atNode(t, func(t *testing.T, n *node) {
		n.start()
		for text, want := range map[string]bool{member.Superseded: true, member.OldCopy: true, member.Forgotten: false, member.DuplicateID: false} {
			err := n.filter.Supersede(&bus.Refusal{Text: text, By: n.hello()})
			if errors.Is(err, base.ErrRejoin) != want {
				t.Errorf("after %q: got %v, want rejoin = %v", text, err, want)
			}
		}
	})
}
