package resp

import (
	"maps"
	"slices"
	"time"

	"holdfast/cluster/status"
)

// Dump describes an RDB file that a client has downloaded in full from this node, as with SYNC.
type Dump struct {
	At    time.Time
	Bytes int64
	User  string
}

// AgentHost describes the connections that an agent has to a node as one user.
type AgentHost struct {
	Host, User  string // Host is the IP address
	Connections int
	Distance    time.Duration // the round trip to this node that the agent has reported; 0 if it has reported none
	Agent       status.Agent
}

// Report returns an AgentHost for each user of each of Server.Agents, and one without a user for an agent that is not
// logged in.
func Report(s *Server) (agents []AgentHost) {
	for _, a := range s.roster.List() {
		if len(a.Connections) == 0 {
			agents = append(agents, AgentHost{Host: a.IP, Agent: a.Agent})
		}
		for _, user := range slices.Sorted(maps.Keys(a.Connections)) {
			agents = append(agents, AgentHost{a.IP, user, a.Connections[user], a.Distance, a.Agent})
		}
	}
	return agents
}

// LastDump returns the last complete download of an RDB file since the node started, or nil if there was none.
func (s *Server) LastDump() *Dump { return s.lastDump.Load() }

// Parameter returns what CONFIG GET shows for the parameter with this name, and false if there is no such parameter.
func (s *Server) Parameter(name string) (value string, known bool) {
	p := findParameter(name)
	if p == nil {
		return "", false
	}
	return p.value(s), true
}
