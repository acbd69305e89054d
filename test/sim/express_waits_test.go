package sim

import (
	"testing"
	"time"

	"holdfast/internal/routes"
)

const usec = time.Microsecond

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
