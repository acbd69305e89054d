package console

import (
	"time"

	"holdfast/cluster/status"
	"holdfast/resp"
)

// agent is the API's view of the connections that one agent has to a node as one user. Host, Name and Port together
// identify the agent. A node of release 0.5.0 or earlier sends only the first four fields.
type agent struct {
	Host        string  `json:"host"` // the IP address
	User        string  `json:"user"`
	Connections int     `json:"connections"`
	Distance    float64 `json:"distance"` // round-trip time between agent and node, in milliseconds; 0 if unknown

	// These are the fields of status.Agent.
	Name    string            `json:"name,omitempty"`
	Port    int               `json:"port,omitempty"`
	Release string            `json:"release,omitempty"`
	State   status.AgentState `json:"state,omitempty"`
	Refused int               `json:"refused,omitempty"`
	Heard   int64             `json:"heard,omitempty"` // Unix milliseconds; only for an agent that is silent or gone
}

func describeAgents(hosts []resp.AgentHost) []agent {
	agents := []agent{}
	for _, h := range hosts {
		a := agent{
			Host: h.Host, User: printable(h.User), Connections: h.Connections, Distance: h.Distance.Seconds() * 1000,
			Name: h.Agent.Name, Port: h.Agent.Port, Release: h.Agent.Release, State: h.Agent.State, Refused: h.Agent.Refused,
		}
		if a.State == status.AgentSilent || a.State == status.AgentGone {
			a.Heard = h.Agent.Heard.UnixMilli()
		}
		agents = append(agents, a)
	}
	return agents
}

// askWhoIsHeard returns those of the agents with the given hashes that any node hears: see resp.Server.WatchAgents.
func (c *Console) askWhoIsHeard(hashes []uint64) (heard []uint64) {
	for _, answer := range poll[[]uint64](c, pollHeard, hashes, 2*time.Second) {
		heard = append(heard, answer...)
	}
	return heard
}
