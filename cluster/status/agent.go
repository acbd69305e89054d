package status

import "time"

// Agent is what a node knows about one agent.
type Agent struct {
	IP string // where the agent's connections come from

	// The agent itself reports Name, Port and Release. The node cannot verify them, but ensures that the texts are short
	// and consist of printable ASCII characters without spaces. An agent of release 0.5.0 or earlier reports only Name.
	Name    string // the host's name; "" if unknown
	Port    int    // the port for the agent's clients, which tells the agents of one host apart; 0 if unknown
	Release string // "" if unknown

	State   AgentState
	Trouble Trouble   // why State is AgentNotReady or AgentUnknown; "" in any other state
	Refused int       // connections refused since the agent became full; 0 if it has refused none within RefusingTime
	Heard   time.Time // when the agent last sent the node anything
}

// AgentState says whether an agent does its work.
type AgentState string

// The states of an agent. A working agent sends its node a health check every second.
const (
	AgentUp       AgentState = "up"
	AgentFull     AgentState = "full"      // it has refused a client at max-clients within RefusingTime
	AgentNotReady AgentState = "not-ready" // it contacts the nodes, but cannot serve its applications
	AgentUnknown  AgentState = "unknown"   // the node cannot tell yet whether it works
	AgentSilent   AgentState = "silent"    // it has not disconnected, but no node has heard from it for AgentSilentAfter
	AgentGone     AgentState = "gone"      // it has been silent for AgentGoneAfter, so its host has probably been removed
)

// Serves reports whether an agent in this state is known to serve its applications.
func (s AgentState) Serves() bool { return s == AgentUp || s == AgentFull }

// The times that decide an agent's state.
const (
	RefusingTime     = time.Minute
	AgentSilentAfter = 15 * time.Second
	AgentGoneAfter   = 10 * time.Minute
)

// Host returns the name of the agent's host, or its IP address if the name is unknown.
func (a Agent) Host() string {
	if a.Name == "" {
		return a.IP
	}
	return a.Name
}
