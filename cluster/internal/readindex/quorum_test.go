package readindex

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const term = parttest.Term

func newIndex(rig *parttest.Rig) *Index {
	return New(Deps{Env: rig.Env, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader, Distance: rig.Distance,
		Replica: rig.Replica, Offers: rig.Offers, Machine: rig.Machine, Clocks: parttest.Clock(77), Transport: parttest.NoPacing{}})
}

// A leader issues a read index only if a majority is still in its term.
func TestQuorumDecides(t *testing.T) {
	const silent = 0
	for name, test := range map[string]struct {
		others []uint64 // the term that each answers with
		want   error
	}{
		"alone":                                 {nil, nil},
		"the first of two others":               {[]uint64{term, silent}, nil},
		"the second of two others":              {[]uint64{silent, term}, nil},
		"nobody":                                {[]uint64{silent, silent}, outbox.ErrNoLeader},
		"nodes that have not heard of the term": {[]uint64{term - 1, 1}, outbox.ErrNoLeader},
		"a later term":                          {[]uint64{term + 1, silent}, base.ErrNotLeader},
		"one of four others":                    {[]uint64{term, silent, silent, silent}, outbox.ErrNoLeader},
		"two of four others":                    {[]uint64{term, silent, silent, term}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 1+len(test.others), func(t *testing.T, rig *parttest.Rig) {
				x := newIndex(rig)
				for i, theirs := range test.others {
					if theirs != silent {
						rig.Others[fmt.Sprint("n", i+2)].Answer(rpc.Term, parttest.Numbers(theirs))
					}
				}
				rig.Start("n1")
				command := rig.Commit(raft.LogCommand, fsm.AppendCheck(nil, 1))
				rig.Commit(raft.LogBarrier, nil) // never reaches the machine, so no read may wait for it
				point, err := x.AtLeader(t.Context(), Requester{})
				if err != test.want {
					t.Fatalf("got %v, want %v", err, test.want)
				}
				if want := (Point{command, 77}); err == nil && point != want {
					t.Errorf("got %v, want %v", point, want)
				}
			})
		})
	}
}

func TestDeposedDuringRound(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		x := newIndex(rig)
		rig.Others["n2"].Handle(rpc.Term, func(*wire.Decoder) []byte {
			rig.Elect("n2", term+1)
			return parttest.Numbers(term)
		})
		rig.Start("n1")
		if err := x.ConfirmLeadership(); err != base.ErrNotLeader {
			t.Errorf("got %v", err)
		}
	})
}

// A new leader does not know what is committed before an entry of its own term is.
func TestBarrierBeforeFirstIndex(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		x := newIndex(rig)
		rig.Start("n1")
		rig.Elect("n1", term+1)
		for _, outcome := range []error{raft.ErrLeadershipLost, nil, nil} {
			rig.Raft.Change(func(s *parttest.RaftState) { s.Err = outcome })
			if err := x.ConfirmLeadership(); err != outcome {
				t.Errorf("got %v, want %v", err, outcome)
			}
		}
		if got := rig.Raft.Requests(); got != "barrier, barrier" {
			t.Errorf("raft was asked for %q, want barriers until one succeeds", got)
		}
	})
}

// A follower does not wait for a former leader's answer.
func TestFollowerAsksNextLeader(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		x := newIndex(rig)
		rig.Others["n2"].Handle(rpc.ReadIndex, func(*wire.Decoder) []byte {
			rig.Elect("n3", term+1)
			time.Sleep(time.Second)
			return parttest.Numbers(8, 80)
		})
		rig.Others["n3"].Answer(rpc.ReadIndex, parttest.Numbers(9, 90))
		rig.Start("n2")
		if point, err := x.Current(t.Context()); err != nil || point != (Point{9, 90}) {
			t.Errorf("got %v, %v", point, err)
		}
	})
}

// A node that asks for a read index is a majority together with the leader, if both are voters of the same
// term. A node of another term may have elected another leader already.
func TestRequesterIsQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		voters  int
		leader  string
		ownTerm uint64
		asker   Requester
		want    bool
	}{
		"a voter":         {3, "n1", term, Requester{id: "n2", term: term}, true},
		"a voter of five": {5, "n1", term, Requester{id: "n2", term: term}, false},
		"a voter that has elected another leader":    {3, "n1", term, Requester{id: "n2", term: term + 1}, false},
		"a voter that does not know this leader yet": {3, "n1", term, Requester{id: "n2", term: term - 1}, false},
		"a stranger":                              {3, "n1", term, Requester{id: "x", term: term}, false},
		"the leader itself":                       {3, "n1", term, Requester{id: "n1", term: term}, false},
		"a version that tells no term":            {3, "n1", term, Requester{}, false},
		"at a node that does not lead":            {3, "n2", term, Requester{id: "n2", term: term}, false},
		"at a leader that was just elected again": {3, "n1", term + 1, Requester{id: "n2", term: term + 1}, false},
		"the same, from its last term":            {3, "n1", term + 1, Requester{id: "n2", term: term}, false},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, test.voters, func(t *testing.T, rig *parttest.Rig) {
				x := newIndex(rig)
				rig.Start(test.leader)
				rig.Elect(test.leader, test.ownTerm)
				if _, err := x.AtLeader(t.Context(), test.asker); (err == nil) != test.want { // nobody else answers
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

// A follower may have answered an entry that it was offered. Only one that is about to apply it gets its index before it commits.
func TestIndexIncludesOffers(t *testing.T) {
	for name, test := range map[string]struct {
		asker  Requester
		atOnce bool
	}{
		"the leader":                {Requester{}, false},
		"the recipient":             {Requester{"n2", term, 1}, true},
		"the recipient, for a WAIT": {Requester{"n2", term, 0}, false},
		"another follower":          {Requester{"n3", term, 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				x := newIndex(rig)
				rig.Others["n3"].Answer(rpc.Term, parttest.Numbers(term, 1))
				rig.Start("n1")
				rig.Offers.OfferAfter(rig.Distant(2), &rig.Others["n2"].Says)
				commit := time.AfterFunc(time.Second, func() { rig.Commit(raft.LogCommand, nil) })
				point, reaches, err := x.ForRequester(t.Context(), test.asker)
				atOnce := commit.Stop()
				if err != nil || point.Index != 2 || atOnce != test.atOnce || reaches != atOnce {
					t.Errorf("got %v, %v, %v; before the commit: %v", point, reaches, err, atOnce)
				}
			})
		})
	}
}

// deposingClock lets a test act at the last moment of a confirmation.
type deposingClock struct{ rig *parttest.Rig }

func (c deposingClock) Now() fsm.Millis {
	c.rig.Elect("n2", term+1)
	return 1
}

// The end of a term does not make a read forget the offers of the term that was confirmed for it.
func TestTermEndsAfterConfirmation(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		x := newIndex(rig)
		x.Clocks = deposingClock{rig}
		rig.Start("n1")
		rig.Offers.OfferAfter(rig.Distant(2), &rig.Others["n2"].Says)
		if point, err := x.AtLeader(t.Context(), Requester{id: "n3", term: term}); err != base.ErrNotLeader {
			t.Errorf("got %v, %v", point, err)
		}
	})
}
