// Package fleet combines the nodes' lists of agents into one. holdfast status, the HTTP API and the console all take their
// counts from it.
package fleet

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/cluster/status"
)

// Row is the API's view of the connections that one agent has to a node as one user. Host, Name and Port together
// identify the agent. A node of release 0.5.0 or earlier sends only the first four fields.
type Row struct {
	Host        string  `json:"host"` // the IP address
	User        string  `json:"user"` // "" if the agent is not logged in
	Connections int     `json:"connections"`
	Distance    float64 `json:"distance"` // round-trip time between agent and node, in milliseconds; 0 if unknown

	// These are the fields of status.Agent.
	Name    string            `json:"name,omitempty"`
	Port    int               `json:"port,omitempty"`
	Release string            `json:"release,omitempty"`
	State   status.AgentState `json:"state,omitempty"`
	Trouble status.Trouble    `json:"trouble,omitempty"`
	Reason  string            `json:"reason,omitempty"` // Trouble in words
	Refused int               `json:"refused,omitempty"`
	Heard   int64             `json:"heard,omitempty"` // Unix milliseconds; only for an agent that is silent or gone
}

// Node is a member of the cluster with the agents that it lists.
type Node struct {
	ID, Release string
	Answers     bool // otherwise Rows are outdated, and nothing is known about the node's agents
	Rows        []Row
}

// Agent is one agent at one node, with the connections of all its users.
type Agent struct {
	Row
	User  string   `json:"user,omitempty"` // always empty: it hides the field of Row
	Users []string `json:"users"`
	Node  string   `json:"node"`

	OtherRelease bool `json:"otherRelease"` // whether it runs another release than its node; false if the node cannot tell
}

// Serves reports whether the agent serves its applications, as far as its node can tell.
func (a Agent) Serves() bool { return a.State == "" || a.State.Serves() }

// Fleet holds the agents of all nodes that answer, those that need attention first.
type Fleet struct {
	Agents     []Agent
	Counts     map[string]int // the number of agents in each state, and under "otherRelease"
	Serving    map[string]int // the number of agents that serve, by the id of their node
	Unanswered []string       // ids of the nodes whose agents are unknown, because they do not answer
}

// Of returns the fleet of a cluster's members.
func Of(nodes []Node) Fleet {
	f := Fleet{Counts: map[string]int{}, Serving: map[string]int{}, Unanswered: []string{}}
	for _, n := range nodes {
		if n.Answers {
			f.Agents = append(f.Agents, n.agents()...)
			f.Serving[n.ID] = 0
		} else {
			f.Unanswered = append(f.Unanswered, n.ID)
		}
	}
	for _, a := range f.Agents {
		f.Counts[string(cmp.Or(a.State, status.AgentUnknown))]++
		if a.OtherRelease {
			f.Counts["otherRelease"]++
		}
		if a.Serves() {
			f.Serving[a.Node]++
		}
	}
	slices.Sort(f.Unanswered)
	slices.SortFunc(f.Agents, func(a, b Agent) int {
		if order := cmp.Compare(b.urgency(), a.urgency()); order != 0 {
			return order
		}
		return cmp.Or(strings.Compare(cmp.Or(a.Name, a.Host), cmp.Or(b.Name, b.Host)),
			strings.Compare(a.Host, b.Host), a.Port-b.Port, strings.Compare(a.Node, b.Node))
	})
	return f
}

// agents merges the rows that the node has for each user of an agent.
func (n Node) agents() (agents []Agent) {
	type identity struct {
		host, name string
		port       int
	}
	positions := map[identity]int{}
	for _, row := range n.Rows {
		id := identity{row.Host, row.Name, row.Port}
		if i, known := positions[id]; known {
			agents[i].Users = append(agents[i].Users, row.User)
			agents[i].Connections += row.Connections
			continue
		}
		positions[id] = len(agents)
		isComparable := row.State != "" && row.State != status.AgentGone
		a := Agent{Row: row, Users: []string{}, Node: n.ID, OtherRelease: isComparable && row.Release != n.Release}
		if row.User != "" {
			a.Users = append(a.Users, row.User)
		}
		if row.State == "" {
			a.Reason = "its node is too old to tell"
		}
		agents = append(agents, a)
	}
	return agents
}

// urgency is higher for an agent that needs attention sooner.
func (a Agent) urgency() int {
	switch {
	case a.State == status.AgentNotReady:
		return 6
	case a.State == status.AgentFull:
		return 5
	case a.State == status.AgentSilent:
		return 4
	case a.State == status.AgentUnknown:
		return 3
	case a.OtherRelease:
		return 2
	case a.State == status.AgentGone:
		return 1
	}
	return 0
}
