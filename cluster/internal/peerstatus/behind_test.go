package peerstatus

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLagTracker(t *testing.T) {
	for name, test := range map[string]struct {
		theirs, own []uint64 // second by second
		still, lag  time.Duration
	}{
		"an idle cluster":           {[]uint64{5, 5, 5}, []uint64{5, 5, 5}, 0, 0},
		"always a few entries late": {[]uint64{10, 20, 30}, []uint64{8, 18, 28}, 0, 0},
		"a hung node":               {[]uint64{10, 20, 30}, []uint64{8, 8, 8}, 2, 2},
		"a slow node":               {[]uint64{10, 20, 30}, []uint64{1, 2, 3}, 0, 2},
		"another history has gone":  {[]uint64{900, 900, 5}, []uint64{5, 5, 5}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var c lagTracker
			for i := range test.own {
				time.Sleep(time.Second)
				c.saw(test.theirs[i], test.own[i])
			}
			if still, lag := c.behind(test.own[2]); still != test.still*time.Second || lag != test.lag*time.Second {
				t.Errorf("%s: still for %v, with a lag of %v", name, still, lag)
			}
		})
	}
}
