//go:build linux

package chaos

import (
	"time"

	"holdfast/test/kit/harness"
)

// agentTimeout is how long an agent looks for an outcome before its client gets an error.
const agentTimeout = 8 * time.Second

// startAgents starts agents on a host of their own, with clients.
func (a *arena) startAgents(count int) error {
	host := harness.Host{IP: a.outside.IP, Enter: a.outside.Enter}
	for i := range count {
		agent, err := a.StartAgentOn(host, i+1, "--commit-timeout", agentTimeout.String(), "--log-format", "text")
		if err != nil {
			return err
		}
		a.agents = append(a.agents, agent)
	}
	for _, agent := range a.agents {
		a.startClients(agent)
	}
	return nil
}

// broke finds a connection of a client that has broken or that was refused, if it leads to an agent that runs.
func (c *connection) broke(why error) {
	if c.agent && !c.arena.agentsDie {
		c.arena.find("the connection of a client to %v: %v", c.node, why)
	}
}
