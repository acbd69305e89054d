package main

import (
	"holdfast/cluster/health"
	"holdfast/cluster/status"
)

// summarizeAgents returns the part of a node's health report that describes its agents.
func summarizeAgents(agents []status.Agent) health.Agents {
	facts := make([]health.Agent, len(agents))
	for i, a := range agents {
		facts[i] = health.Agent{
			Host: a.Host(), Release: a.Release, Refused: a.Refused, Silent: a.State == status.AgentSilent, Gone: a.State == status.AgentGone,
			NotReady: a.State == status.AgentNotReady, Unknown: a.State == status.AgentUnknown, Reason: a.Trouble.Reason(), Remedy: a.Trouble.Remedy(),
		}
	}
	return health.SummarizeAgents(facts, version)
}
