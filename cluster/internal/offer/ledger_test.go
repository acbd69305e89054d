package offer_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

func demote(server int) func(*parttest.Rig, *raft.AppendEntriesRequest) {
	return func(rig *parttest.Rig, _ *raft.AppendEntriesRequest) {
		rig.Raft.Change(func(s *parttest.RaftState) { s.Servers[server].Suffrage = raft.Nonvoter })
	}
}

// Each case takes one condition of an offer away.
func TestConditions(t *testing.T) {
	type rig = *parttest.Rig
	type request = *raft.AppendEntriesRequest
	configure := func(r rig, _ request) { r.Offers.NoteAppending([]*raft.Log{{Index: 2, Type: raft.LogConfiguration}}) }
	for name, test := range map[string]struct {
		voters int
		change func(rig, request)
		want   bool
	}{
		"three voters":                {3, nil, true},
		"two voters":                  {2, nil, true},
		"four voters":                 {4, nil, false},
		"five voters":                 {5, nil, false},
		"three voters of four":        {4, demote(3), true},
		"to a non-voter":              {4, demote(1), false},
		"from a non-voter":            {4, demote(0), false},
		"no entry":                    {3, func(_ rig, q request) { q.Entries = nil }, false},
		"no command":                  {3, func(_ rig, q request) { q.Entries[0].Type = raft.LogBarrier }, false},
		"an entry of an earlier term": {3, func(_ rig, q request) { q.Entries[0].Term-- }, false},
		"nothing of the term is committed": {3, func(r rig, q request) {
			q.Term++
			q.Entries[0].Term++
			r.Elect("n1", q.Term)
		}, false},
		"during a change of the voters": {3, configure, false},
		"after a change of the voters": {3, func(r rig, q request) {
			configure(r, q)
			r.Commit(raft.LogConfiguration, nil)
		}, true},
		"not on the leader's disk": {3, func(r rig, _ request) {
			r.Offers.WaitDurable = func(uint64) error { return errors.New("fsync") }
		}, false},
		"a voter is unfit": {3, func(r rig, _ request) {
			peerstatus.Of(r.Peers.Link("n3")).Saw(peerstatus.LogState{Unfit: true}.Encode(), peerstatus.Milestone{})
		}, false},
		"a voter is far behind": {3, func(r rig, _ request) {
			r.Replica.NoteAnswered(1000)
			peerstatus.Of(r.Peers.Link("n3")).Saw(peerstatus.LogState{}.Encode(), r.PeerStatus.Milestone())
		}, false},
		"an earlier cluster version": {3, func(r rig, _ request) { r.Offers.Machine = fsm.New() }, false},
		"nearby nodes":               {3, func(r rig, _ request) { r.Distance.Set(100 * time.Microsecond) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, test.voters, func(t *testing.T, r rig) {
				r.Start("n1")
				sent := r.Distant(3)
				if test.change != nil {
					test.change(r, sent)
				}
				offer := r.Offers.OfferAfter(sent, &r.Others["n2"].Says)
				recorded := r.Offers.Made().Covers("n2", 3)
				if (offer != nil) != test.want || recorded != test.want {
					t.Fatalf("got %+v; recorded: %v", offer, recorded)
				}
				if test.want && (offer.PrevLogEntry != 3 || offer.PrevLogTerm != sent.Term || offer.LeaderCommitIndex != 3) {
					t.Errorf("got %+v", offer)
				}
			})
		})
	}
}

// A read goes on without an entry that does not commit only if no recipient can have answered that.
func TestResolve(t *testing.T) {
	const silent = 0
	for name, test := range map[string]struct {
		stored    uint64 // by n3; n2 lacks the entry
		directory string // of n3 at the time of the offer
		meanwhile func(*parttest.Rig)
		want      error
	}{
		"nobody has stored it":     {stored: 1},
		"one has stored it":        {stored: 2, want: context.DeadlineExceeded},
		"one does not answer":      {stored: silent, want: context.DeadlineExceeded},
		"one has been replaced":    {stored: 1, directory: "former", want: context.DeadlineExceeded},
		"it commits":               {stored: silent, meanwhile: func(r *parttest.Rig) { r.Commit(raft.LogCommand, nil) }},
		"the node leads no longer": {stored: silent, meanwhile: func(r *parttest.Rig) { r.Elect("n2", parttest.Term+1) }, want: base.ErrNotLeader},
		"the node leads again":     {stored: silent, meanwhile: func(r *parttest.Rig) { r.Elect("n1", parttest.Term+2) }, want: base.ErrNotLeader},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				rig.Others["n2"].Answer(rpc.Term, parttest.Numbers(parttest.Term, 1))
				if test.stored != silent {
					rig.Others["n3"].Answer(rpc.Term, parttest.Numbers(parttest.Term, test.stored))
				}
				rig.Start("n1")
				third := rig.Others["n3"].Says
				third.Directory = test.directory
				rig.Offers.OfferAfter(rig.Distant(2), &third)
				rig.Offers.OfferAfter(rig.Distant(2), &rig.Others["n2"].Says)
				if test.meanwhile != nil {
					time.AfterFunc(time.Second, func() { test.meanwhile(rig) })
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if err := rig.Offers.Resolve(ctx, rig.Offers.Made()); err != test.want {
					t.Errorf("got %v, want %v", err, test.want)
				}
			})
		})
	}
}

// The offers of a past term hold up no read, and a late one does not displace those of the present term.
func TestOffersBelongToTheirTerm(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		rig.Start("n1")
		to := &rig.Others["n2"].Says
		rig.Offers.OfferAfter(rig.Distant(8), to)
		rig.Offers.WaitDurable = func(index uint64) error {
			if index == 9 {
				rig.Elect("n1", parttest.Term+2)
				rig.Replica.NoteTerm(parttest.Term + 2)
				if got := rig.Offers.Made().Last(); got != 0 {
					t.Errorf("a new term begins with offer %d", got)
				}
				rig.Offers.OfferAfter(rig.Distant(4), to)
			}
			return nil
		}
		rig.Offers.OfferAfter(rig.Distant(9), to)
		if got := rig.Offers.Made().Last(); got != 4 {
			t.Errorf("got %d, want 4", got)
		}
	})
}
