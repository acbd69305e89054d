package main

// onceMutations make a command through an agent run twice or late, or make its reply untrue.
var onceMutations = []mutation{
	{
		name: "once: resend administrative commands without an id",
		file: "resp/upstream.go", old: "r.run = r.orCallNode(r.run)", new: "r.run, r.retry = r.callNode, repeatable",
		pkg: "test/sim", test: "TestEveryCommandRunsOnce",
	}, {
		name: "once: resend a command whose effect lies outside the keyspace",
		file: "resp/upstream.go", old: " || r.retry == sentOnce", new: "",
		pkg: "test/sim", test: "TestEveryCommandRunsOnce",
	}, {
		name: "once: send such a command to a node that has failed before",
		file: "cluster/agent/calls.go", old: "_, err := u.agent.open(c); err != nil", new: "false",
		pkg: "test/sim", test: "TestFailoverAtFrozenNode",
	}, {
		name: "once: refuse a resent request that may have run",
		file: "resp/agent_write.go", old: "isFinal := !sent.Again && ", new: "isFinal := ",
		more: []edit{{"resp/agent_write.go", "if w.Again {", "if false {"}},
		pkg:  "test/sim", test: "TestEveryCommandRunsOnce",
	}, {
		name: "once: leave the id of a refused request free",
		file: "resp/agent_write.go", old: "len(w.refusals) == len(sent.Requests)", new: "true",
		pkg: "test/sim", test: "TestRefusalKeepsItsPlace",
	}, {
		name: "once: let a blocked client wait on after its refusal",
		file: "cluster/outbox/blocking.go", old: "if waits && reply.IsError() {", new: "if false {",
		pkg: "test/sim", test: "TestRefusedWaiterTakesNothing",
	}, {
		name: "once: say that an unanswered failover did not run",
		file: "cluster/internal/leadership/transfer.go", old: "asked = true", new: "asked = false",
		pkg: "test/sim", test: "TestUnansweredFailoverIsUncertain",
	}, {
		name: "once: replay nothing from the positions of nodes",
		file: "resp/pubsub_resume.go", old: "at = m.via", new: "return false",
		pkg: "test/sim", test: "TestEventsInChangingFleet",
	}, {
		name: "once: resume past the broadcasts that a node has missed",
		file: "resp/pubsub_resume.go", old: " || from.isInGap(m.via)", new: "",
		pkg: "resp", test: "TestGapBetweenNodesIsReplayed",
	}, {
		name: "once: forget the last message of a quiet source",
		file: "resp/pubsub_replay.go", old: "r.retired[s.name] = s.last", new: "",
		pkg: "test/sim", test: "TestMessageAfterLongFreeze",
	}, {
		name: "once: keep the unsent writes of a client that has left",
		file: "resp/conn_wait.go", old: "w.kind == forWrite", new: "false",
		pkg: "test/sim", test: "TestUnsentWritesEndWithClient",
	}, {
		name: "once: run a command that its agent has abandoned",
		file: "resp/agent_call.go", old: "c.hasEnded()", new: "false",
		pkg: "resp", test: "TestAbandonedCallDoesNotRun",
	}, {
		name: "once: issue a ticket for a password that is gone",
		file: "resp/agent_login.go", old: "return l.refresh() && ", new: "return ",
		pkg: "resp", test: "TestLateTicketNeedsPresentPassword",
	},
}
