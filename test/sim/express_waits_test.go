package sim

import (
	"testing"
	"time"

	"holdfast/internal/routes"
)

const usec = time.Microsecond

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

// Each command is counted on one route of its connection, and the nodes' routes are those that the deployment calls for.
func TestRoutesAreCounted(t *testing.T) {
	for d, want := range map[deployment][]routes.Route{
		{trip: 1000 * usec}:                    {routes.Chain, routes.InflightRead, routes.Entry, routes.OfferedWrite, routes.LeaderRead, routes.ReadOrIndex},
		{trip: 1000 * usec, touch: true}:       {routes.Batch, routes.LocalTouch},
		{trip: 300 * usec, wakeup: slowWakeup}: {routes.Batch, routes.ForwardedWrite, routes.ReadIndex, routes.ForwardedRead},
	} {
		d.run(t, func(s *street, apps []*express) {
			answered := map[routes.Route]int64{}
			add := func(sign int64) {
				for _, app := range apps {
					for _, totals := range []routes.Totals{app.agent.server.Routes(), s.hosts[app.zone].node().Measures().Routes} {
						for route, total := range totals {
							answered[route] += sign * total.Answered
						}
					}
				}
			}
			const requests = 200
			add(-1)
			medianWait(apps, 100, requests)
			add(1)
			commands := answered[routes.Batch] + answered[routes.Chain] + answered[routes.InflightRead] + answered[routes.LocalTouch]
			for _, route := range want {
				if answered[route] == 0 || commands != int64(2*requests*len(apps)) {
					s.find("%v: counted %v, want each command once, and some for %v", d, answered, route)
				}
			}
		})
	}
}
