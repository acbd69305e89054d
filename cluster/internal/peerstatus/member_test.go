package peerstatus

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/base"
)

// A log counts by its entries, not by its length, and work counts only for a while.
func TestMemberStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Member
		for i, step := range []struct {
			log       LogState
			committed uint64 // in term 2
			stores    bool
		}{
			{LogState{LastTerm: 1, LastIndex: 900}, 100, false},
			{LogState{LastTerm: 2, LastIndex: 150}, 200, true}, // under load a follower is always a little behind
			{LogState{LastTerm: 2, LastIndex: 160}, 300, true},
			{LogState{LastTerm: 2, LastIndex: 170}, 400, false},
			{LogState{LastTerm: 2, LastIndex: 210}, 500, false}, // it has taken too long for 200
			{LogState{Applied: 600}, 600, true},
		} {
			time.Sleep(2 * time.Second)
			s.Saw(step.log.Encode(), Milestone{time.Now(), 2, step.committed}) // as an earlier release answers
			var m health.Member
			if s.Describe(&base.Env{}, &m); m.Stores != step.stores || !m.Answers {
				t.Errorf("step %d: got %+v, want Stores %v", i, m, step.stores)
			}
		}
	})
}
