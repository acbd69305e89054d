package main

// agentHealthMutations hide an agent's trouble from the cluster, or blame an agent that works.
var agentHealthMutations = []mutation{
	{
		name: "agent health: a silent agent counts as up",
		file: "resp/internal/roster/roster.go", old: "return status.AgentSilent", new: "return status.AgentUp",
		pkg: "resp", test: "TestSilentAgent",
	}, {
		name: "agent health: a removed host is a warning for ever",
		file: "resp/internal/roster/roster.go", old: "now.Sub(heard) >= status.AgentGoneAfter", new: "false",
		pkg: "resp", test: "TestSilentAgent",
	}, {
		name: "agent health: an agent that works elsewhere is blamed",
		file: "resp/internal/roster/watch.go", old: "d.elsewhere || works ||", new: "d.elsewhere ||",
		pkg: "resp", test: "TestComplaintCannotBlameWorkingAgent",
	}, {
		name: "agent health: every node lists a stray",
		file: "resp/internal/roster/watch.go", old: "id < a.self", new: "id == a.self",
		pkg: "resp", test: "TestAgentThatOnlySeeks",
	}, {
		name: "agent health: a minority calls an agent silent",
		file: "resp/internal/roster/watch.go", old: "hasLasted && a.isMajority", new: "hasLasted",
		pkg: "resp", test: "TestQuietAgentIsUnknownWithoutMajority",
	}, {
		name: "agent health: a restarted node does not fetch the absences",
		file: "resp/internal/roster/absences.go", old: "isDue := !s.isFetched || ", new: "isDue := ",
		pkg: "resp", test: "TestSilentAgentOutlastsRollingRestart",
	}, {
		name: "agent health: absences are not saved",
		file: "resp/internal/roster/absences_file.go", old: "s.file.set(content)", new: "s.file.set(content[:0])",
		pkg: "resp", test: "TestSilentAgentOutlastsStopOfAllNodes",
	}, {
		name: "agent health: a stopped agent stays absent",
		file: "resp/internal/roster/absences.go", old: "agent == nil && a.isConnected", new: "false",
		pkg: "resp", test: "TestEndedAbsenceStaysOver",
	}, {
		name: "agent health: a returned agent stays absent",
		file: "resp/agent_commands.go", old: "c.server.roster.Arrived(c.agentKey(info.agentProcess()))", new: "_ = info",
		pkg: "resp", test: "TestEndedAbsenceStaysOver",
	}, {
		name: "agent health: complaints are not limited",
		file: "resp/internal/roster/complaints.go", old: "len(r.complaints) < maxComplaints", new: "true",
		pkg: "resp", test: "TestComplaintsAreLimited",
	}, {
		name: "agent health: an agent's text is taken as it is",
		file: "resp/agent_nearest.go", old: "m.Trouble.Reported()", new: "m.Trouble",
		pkg: "resp", test: "TestAgentReportsTroubleInHealthChecks",
	}, {
		name: "agent health: an agent without a login reports nothing",
		file: "cluster/agent/conn_open.go", old: ", Trouble: a.complaint()", new: "",
		pkg: "cluster/agent", test: "TestAgentTellsNodesWhyItIsNotReady",
	}, {
		name: "agent health: a failover is reported",
		file: "cluster/agent/health.go", old: "now.Sub(w.ready) >= reportAfter", new: "true",
		pkg: "cluster/agent", test: "TestOnlyLastingTroubleIsReported",
	}, {
		name: "agent health: an unready agent is no finding",
		file: "cluster/health/findings_agents.go", old: "s.NotReady.add(", new: "s.Unknown.add(",
		pkg: "cluster/health", test: "TestAgentFindings",
	}, {
		name: "agent health: a report names every host",
		file: "cluster/health/findings_agents.go", old: "hosts[:min(len(hosts), maxNamedHosts)]", new: "hosts",
		pkg: "cluster/health", test: "TestAgentSummariesStaySmall",
	},
}
