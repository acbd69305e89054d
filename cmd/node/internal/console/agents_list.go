package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// listedAgent is one agent at one node, with the connections of all its users.
type listedAgent struct {
	agent
	User  string   `json:"user,omitempty"` // always empty: it hides the field of agent
	Users []string `json:"users"`
	Node  string   `json:"node"`

	OtherRelease bool `json:"otherRelease"` // whether it runs another release than its node; false if the node cannot tell
}

// fleet holds the agents of all nodes that answer, those that need attention first.
type fleet struct {
	agents []listedAgent
	counts map[string]int // the number of agents in each state, and under "otherRelease"
	byNode map[string]int
}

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
	f := c.fleet.get(fleetInterval, func() fleet {
		reports, _ := c.collectReports(c.Node.Membership().Members)
		return fleetOf(reports)
	})
	wanted := strings.ToLower(strings.TrimSpace(r.Form.Get("host")))
	agents, matching := []listedAgent{}, 0
	for _, a := range f.agents {
		if !strings.Contains(strings.ToLower(a.Name), wanted) && !strings.Contains(a.Host, wanted) {
			continue
		}
		matching++
		if matching <= listedAgents {
			agents = append(agents, a)
		}
	}
	return object{"agents": agents, "matching": matching, "total": len(f.agents), "counts": f.counts, "nodes": f.byNode}, nil
}

func fleetOf(reports map[string]report) fleet {
	f := fleet{counts: map[string]int{}, byNode: map[string]int{}}
	for id, r := range reports {
		if r.stale {
			continue
		}
		own := agentsOf(r)
		f.agents = append(f.agents, own...)
		f.byNode[id] = len(own)
	}
	for _, a := range f.agents {
		f.counts[string(cmp.Or(a.State, "unknown"))]++
		if a.OtherRelease {
			f.counts["otherRelease"]++
		}
	}
	slices.SortFunc(f.agents, func(a, b listedAgent) int {
		if order := cmp.Compare(b.urgency(), a.urgency()); order != 0 {
			return order
		}
		return cmp.Or(strings.Compare(cmp.Or(a.Name, a.Host), cmp.Or(b.Name, b.Host)),
			strings.Compare(a.Host, b.Host), a.Port-b.Port, strings.Compare(a.Node, b.Node))
	})
	return f
}

// agentsOf merges the rows that a report has for each user of an agent.
func agentsOf(r report) (agents []listedAgent) {
	type identity struct {
		host, name string
		port       int
	}
	positions := map[identity]int{}
	for _, row := range r.Agents {
		id := identity{row.Host, row.Name, row.Port}
		if i, known := positions[id]; known {
			agents[i].Users = append(agents[i].Users, row.User)
			agents[i].Connections += row.Connections
			continue
		}
		positions[id] = len(agents)
		isComparable := row.State != "" && row.State != status.AgentGone
		agents = append(agents, listedAgent{agent: row, Users: []string{row.User}, Node: r.ID, OtherRelease: isComparable && row.Release != r.Version})
	}
	return agents
}

// urgency is higher for an agent that needs attention sooner.
func (a listedAgent) urgency() int {
	switch {
	case a.State == status.AgentFull:
		return 4
	case a.State == status.AgentSilent:
		return 3
	case a.OtherRelease:
		return 2
	case a.State == status.AgentGone:
		return 1
	}
	return 0
}
