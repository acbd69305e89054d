//go:build long

package sim

import (
	"testing"
	"time"
)

// A shorter distance, a faster disk or the touch policy never makes the median wait more than a tenth longer. With -v, the test
// prints the waits.
func TestBetterIsNotSlower(t *testing.T) {
	trips := []time.Duration{100, 200, 400, 700, 1000, 1500, 2000, 3000, 5000, 10000, 20000}
	fsyncs := []time.Duration{100, 300, 1000, 3000}
	rates := []int{20, 100, 400, 1000, 2000}
	waits := map[deployment]map[int]time.Duration{}
	for _, trip := range trips {
		for _, fsync := range fsyncs {
			for _, touch := range []bool{false, true} {
				d := deployment{trip: trip * usec, fsync: fsync * usec, touch: touch}
				waits[d] = d.medianWaits(t, rates...)
				t.Logf("%v: %v", d, waits[d])
			}
		}
	}
	for d, byRate := range waits {
		for rate, wait := range byRate {
			for worse := range waits {
				isBetter := d.trip <= worse.trip && d.fsync <= worse.fsync && (d.touch || !worse.touch)
				if other := waits[worse][rate]; isBetter && wait > other+other/10 {
					t.Errorf("%d requests a second wait %v with %v, but %v with %v", rate, wait, d, other, worse)
				}
			}
			if goal := d.goal(rate); goal > 0 && wait > goal {
				t.Errorf("%d requests a second wait %v with %v, want %v at most", rate, wait, d, goal)
			}
		}
	}
}

// goal returns the longest median wait that is acceptable within a region, or 0.
func (d deployment) goal(rate int) time.Duration {
	is := func(trip, fsync time.Duration, at int) bool {
		return d.trip == trip*usec && d.fsync == fsync*usec && rate == at
	}
	switch {
	case d.touch && 400*usec <= d.trip && d.trip <= 1000*usec && d.fsync <= 1000*usec && rate <= 400:
		return 2 * (d.trip + d.trip/20) // as with a Redis in another zone, on wires with the same jitter
	case is(400, 100, 400):
		return 1200 * usec
	case is(400, 1000, 2000):
		return 5200 * usec
	case is(1000, 1000, 400):
		return 5700 * usec
	}
	return 0
}

// When requests come more often than the processors could make entries, all zones share one entry in each round trip. The rule
// switches once when such a load begins, and once when it ends.
func TestBusyRegionBatches(t *testing.T) {
	d := deployment{trip: 1000 * usec, fsync: 200 * usec, wakeup: 30 * usec}
	d.run(t, func(s *street, apps []*express) {
		wantMode := func(want string) {
			for _, app := range apps {
				node, _ := s.hosts[app.zone].node().OverlapPlan()
				agent, _ := app.agent.nodes.OverlapPlan()
				if node.Mode() != want || agent.Mode() != want {
					s.find("zone %d has the plans %+v and %+v, want %s", app.zone, node, agent, want)
				}
			}
		}
		medianWait(apps, 1000, 1000)
		cycle := d.trip + d.fsync
		for range 3 {
			wantMode("batched")
			var wait time.Duration
			entries := s.entriesDuring(func() { wait = medianWait(apps, 1000, 500) })
			if wait > 7*cycle/2 || entries > 500 {
				s.find("half a second has %d entries, and a median wait of %v", entries, wait)
			}
		}
		medianWait(apps, 20, 200)
		wantMode("pipelined")
	})
}

// A follower whose disk is slower than the quorum's gets several entries for each fsync, so it lags by a few fsyncs only.
func TestSlowerFollowerKeepsUp(t *testing.T) {
	deployment{trip: 400 * usec, fsync: 1000 * usec}.run(t, func(s *street, apps []*express) {
		leader := s.leader()
		slower := s.others(leader)[0]
		slower.setSyncLatency(2000 * usec)
		medianWait(apps, 1000, 1000)
		time.Sleep(16000 * usec)
		if got, want := slower.node().Status().AppliedIndex, leader.node().Status().AppliedIndex; got < want {
			s.find("the follower has applied %d of %d entries", got, want)
		}
	})
}
