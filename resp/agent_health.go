package resp

import (
	"context"
	"net"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
	"holdfast/resp/internal/roster"
)

// agentNamePrefix precedes the host's name in the client name of an agent's connections.
const agentNamePrefix = "holdfast-agent@"

// These are the types with which the nodes tell each other about their agents: see package roster.
type (
	AgentPeers   = roster.Peers
	AgentAbsence = roster.Absence
)

// Agents returns the agents for which this node answers, ordered by host. No other node lists them.
func (s *Server) Agents() []status.Agent {
	var agents []status.Agent
	for _, a := range s.roster.List() {
		agents = append(agents, a.Agent)
	}
	return agents
}

// RememberAgents keeps the list of silent agents in a file, so that it outlasts the process.
func (s *Server) RememberAgents(path string) { s.roster.Remember(path) }

// WatchAgents finds the agents that have fallen silent or can use no node, until ctx ends or the server stops.
func (s *Server) WatchAgents(ctx context.Context, peers AgentPeers) {
	watching, cancel := context.WithCancel(s.draining)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	s.roster.Watch(watching, peers)
}

// HeardAgents answers AgentPeers.AskHeard.
func (s *Server) HeardAgents(hashes []uint64) []uint64 { return s.roster.Heard(hashes) }

// ShareAbsences answers AgentPeers.ShareAbsences.
func (s *Server) ShareAbsences(absences []AgentAbsence) []AgentAbsence {
	return s.roster.Share(absences)
}

// connectedAgents groups the logged-in connections of agents by agent.
func (s *Server) connectedAgents(now time.Time) roster.Sightings {
	agents := roster.Sightings{}
	for _, c := range s.clients.open() {
		info := c.profile.currentInfo()
		if !info.agent {
			continue
		}
		process := info.agentProcess()
		key := c.agentKey(process)
		a := agents[key]
		if a == nil {
			a = &roster.Sighting{Agent: status.Agent{IP: key.IP, Name: key.Name, Port: key.Port}, Connections: map[string]int{}}
			agents[key] = a
		}
		a.Connections[info.user]++
		a.Distance = max(a.Distance, info.distance)
		heard := time.UnixMilli(c.profile.lastActive.Load())
		if heard.After(a.Heard) { // an older connection may be left over from the agent's previous process
			a.Heard, a.Release = heard, process.Release
		}
		if now.Sub(heard) < roster.RecentTime {
			// The health checks of an agent of release 0.5.0 or earlier may look like its search for a node.
			a.Works = a.Works || info.agentWorks || info.process == nil
		}
		if info.checked.After(a.Checked) {
			a.Checked, a.Refused, a.Trouble = info.checked, info.refused, info.trouble
		}
	}
	for _, a := range agents {
		if a.Heard.Sub(a.Checked) >= roster.RecentTime { // that health check has come from the previous process
			a.Refused, a.Trouble = 0, ""
		}
	}
	return agents
}

func (c *conn) agentKey(process agentproto.Process) roster.Key {
	ip, _, _ := net.SplitHostPort(c.address())
	return roster.Key{IP: ip, Name: process.Host, Port: int(process.Port)}
}

// noteComplaint records why an agent is not ready, if it has said so on a connection that need not be logged in.
func (c *conn) noteComplaint(process agentproto.Process, trouble status.Trouble) {
	if trouble != "" && c.server.roster != nil {
		c.server.roster.Complain(c.agentKey(process), process.Release, trouble.Reported())
	}
}

// tlsOffer is a connection below TLS that knows the application protocols that the client has offered in its handshake.
type tlsOffer interface {
	OfferedProtocols() []string
}

// noteFailedHandshake records the complaint of an agent that has named itself in a TLS handshake that has failed.
func (c *conn) noteFailedHandshake(secure tlsConn) {
	below, ok := secure.NetConn().(tlsOffer)
	if !ok {
		return
	}
	if process, isAgent := agentproto.ProcessInOffer(below.OfferedProtocols()); isAgent {
		c.noteComplaint(plainProcess(process), status.CertificateRefused)
	}
}

// plainProcess applies plainWord to what an agent has said about itself.
func plainProcess(p agentproto.Process) agentproto.Process {
	return agentproto.Process{Host: plainWord(p.Host), Port: p.Port, Release: plainWord(p.Release)}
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
