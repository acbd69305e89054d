package main

// agentHealthMutations hide an agent's trouble from the cluster, or blame an agent that works.
var agentHealthMutations = []mutation{
	{
		name: "agent health: a silent agent counts as up",
		file: "resp/agent_health.go", old: "a.State = status.AgentSilent", new: "a.State = status.AgentUp",
		pkg: "resp", test: "TestSilentAgent",
	}, {
		name: "agent health: a removed host is a warning for ever",
		file: "resp/agent_health.go", old: "now.Sub(a.Heard) >= status.AgentGoneAfter", new: "false",
		pkg: "resp", test: "TestSilentAgent",
	}, {
		name: "agent health: an agent that has failed over counts as silent",
		file: "resp/agent_silence.go", old: "after[key].moved || heard[key.hash()]", new: "after[key].moved && heard[key.hash()]",
		pkg: "resp", test: "TestAgentSilentAtOneNode",
	}, {
		name: "agent health: a report names every host",
		file: "cluster/health/findings_agents.go", old: "hosts[:min(len(hosts), maxNamedHosts)]", new: "hosts",
		pkg: "cluster/health", test: "TestAgentSummariesStaySmall",
	},
}
