package console

import (
	"strings"
	"time"

	"holdfast/cmd/node/internal/fleet"
)

const (
	fleetInterval = time.Second // the shortest time between two updates of the fleet
	listedAgents  = 25
)

// listAgents returns the first agents whose host name or address contains the request's parameter host.
func listAgents(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	c := r.console
	f := c.fleet.get(fleetInterval, c.collectFleet)
	wanted := strings.ToLower(strings.TrimSpace(r.Form.Get("host")))
	agents, matching := []fleet.Agent{}, 0
	for _, a := range f.Agents {
		if !strings.Contains(strings.ToLower(a.Name), wanted) && !strings.Contains(a.Host, wanted) {
			continue
		}
		matching++
		if matching <= listedAgents {
			agents = append(agents, a)
		}
	}
	return object{"agents": agents, "matching": matching, "total": len(f.Agents), "counts": f.Counts, "nodes": f.Serving, "unanswered": f.Unanswered}, nil
}

func (c *Console) collectFleet() fleet.Fleet {
	members := c.Node.Membership().Members
	reports, _ := c.collectReports(members)
	var nodes []fleet.Node
	for _, m := range members {
		r, known := reports[m.ID]
		nodes = append(nodes, fleet.Node{ID: m.ID, Release: r.Version, Answers: known && !r.stale, Rows: r.Agents})
	}
	return fleet.Of(nodes)
}
