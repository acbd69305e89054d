package resp

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// agentNamePrefix precedes the host's name in the client name of an agent's connections.
const agentNamePrefix = "holdfast-agent@"

// agentKey identifies an agent at every node, and through its restarts.
type agentKey struct {
	ip, name string
	port     int
}

// connectedAgent is an agent with its connections to this node.
type connectedAgent struct {
	status.Agent
	distance    time.Duration
	connections map[string]int // their number, by ACL user
}

// Agents returns the agents that use this node, ordered by host. It leaves out an agent that has left connections open
// here, but has moved to another node.
func (s *Server) Agents() []status.Agent {
	var agents []status.Agent
	for _, a := range s.judgeAgents(time.Now()) {
		agents = append(agents, a.Agent)
	}
	return agents
}

// judgeAgents returns the agents that use this node with their states, ordered by host.
func (s *Server) judgeAgents(now time.Time) []*connectedAgent {
	agents := s.connectedAgents(now)
	silences := s.silences.Load()
	for key, a := range agents {
		switch silence, found := silences.of(key, a); {
		case found && silence.moved:
			delete(agents, key)
		case found && now.Sub(a.Heard) >= status.AgentGoneAfter:
			a.State = status.AgentGone
		case found:
			a.State = status.AgentSilent
		case a.Refused > 0:
			a.State = status.AgentFull
		}
	}
	return slices.SortedFunc(maps.Values(agents), func(a, b *connectedAgent) int {
		return cmp.Or(strings.Compare(a.Host(), b.Host()), strings.Compare(a.IP, b.IP), a.Port-b.Port)
	})
}

// connectedAgents groups the agents' connections by agent. Every result has the state AgentUp.
func (s *Server) connectedAgents(now time.Time) map[agentKey]*connectedAgent {
	agents := map[agentKey]*connectedAgent{}
	for _, c := range s.clients.open() {
		info := c.profile.currentInfo()
		if !info.agent {
			continue
		}
		process := info.agentProcess()
		ip, _, _ := net.SplitHostPort(c.address())
		key := agentKey{ip, process.Host, int(process.Port)}
		a := agents[key]
		if a == nil {
			a = &connectedAgent{Agent: status.Agent{IP: ip, Name: key.name, Port: key.port, State: status.AgentUp}, connections: map[string]int{}}
			agents[key] = a
		}
		a.connections[info.user]++
		a.distance = max(a.distance, info.distance)
		heard := time.UnixMilli(c.profile.lastActive.Load())
		if heard.After(a.Heard) { // an older connection may be left over from the agent's previous process
			a.Heard, a.Release = heard, process.Release
		}
		if now.Sub(heard) < status.AgentSilentAfter {
			a.Refused = max(a.Refused, info.refused)
		}
	}
	return agents
}

// agentProcess returns what an agent has said about itself. An agent of release 0.5.0 or earlier gives only its host, in
// its client name.
func (i *clientInfo) agentProcess() agentproto.Process {
	if i.process != nil {
		return *i.process
	}
	if host, ok := strings.CutPrefix(i.name, agentNamePrefix); ok {
		return agentproto.Process{Host: plainWord(host)}
	}
	return agentproto.Process{}
}

// plainWord makes a text from an agent safe for logs, terminals and findings. It shortens the text, and replaces
// everything but the characters of host names and release numbers with "?".
func plainWord(text string) string {
	const maxBytes = 100
	word := []byte(text[:min(len(text), maxBytes)])
	for i, b := range word {
		isAlphanumeric := '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
		if !isAlphanumeric && !strings.ContainsRune(".-_+~", rune(b)) {
			word[i] = '?'
		}
	}
	return string(word)
}
