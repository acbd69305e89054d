package agents

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

func TestBatchWaitsForPredecessors(t *testing.T) {
	for name, test := range map[string]struct {
		behind [2]uint32 // of the requests 20 and 21
		want   time.Duration
	}{
		"no chain":                  {[2]uint32{0, 0}, 0},
		"behind the low-water mark": {[2]uint32{10, 1}, 0},
		"behind a batch that went":  {[2]uint32{2, 1}, 0},
		"behind one that is late":   {[2]uint32{2, 9}, time.Millisecond},
		"behind one that is lost":   {[2]uint32{5, 1}, maxHoldTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			var o order
			o.noteSubmitted([]uint64{17, 18})
			time.AfterFunc(time.Millisecond, func() { o.noteSubmitted([]uint64{11, 12}) })
			begun := time.Now()
			requests := []fsm.Request{{Behind: test.behind[0]}, {Behind: test.behind[1]}}
			o.awaitPredecessors(&fsm.AgentGroup{LowWater: 10, Numbers: []uint64{20, 21}, Requests: requests})
			if got := time.Since(begun); got != test.want {
				t.Errorf("%s: waited %v, want %v", name, got, test.want)
			}
		})
	}
}
