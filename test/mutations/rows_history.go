package main

// historyMutations break the history of how sessions have ended.
var historyMutations = []mutation{
	{
		name: "session history: record no eviction",
		file: "fsm/eviction.go", old: "m.sessionLost(db, s, endings.Eviction)",
		new: "m.dbs[db].sessions.Delete(idOf(&s), m.rollback.add)\n_ = endings.Eviction",
		pkg: "fsm", test: "TestEveryEndingHasItsCause",
	}, {
		name: "session history: let a command remove a key behind its back",
		file: "fsm/session_dispatch.go", old: `c.Group == "scripting" ||`, new: `c.Group == "scripting" || c.Name == "GETDEL" ||`,
		pkg: "fsm", test: "TestEveryEndingHasItsCause",
	}, {
		name: "session history: lose it in a snapshot",
		file: "fsm/session_state.go", old: "to.sessions.endings = from.sessions.endings", new: "",
		pkg: "test/sim", test: "TestSessionHistoryThroughFailures",
	}, {
		name: "session history: name no ACL user behind an agent",
		file: "resp/agent_write.go", old: "cmp.Or(request.Author, a.login.authorOf(row))", new: `cmp.Or(request.Author, "")`,
		pkg: "test/sim", test: "TestSessionHistoryThroughFailures",
	}, {
		name: "session history: show it to a user of other keys",
		file: "fsm/session_history_commands.go", old: "readsAllUnder(&s, e.Prefix) && ", new: "",
		pkg: "fsm", test: "TestHistoryRespectsACL",
	}, {
		name: "session history: let it grow beyond its share",
		file: "fsm/internal/endings/log.go", old: "l.bytes > limits.Bytes || ", new: "",
		pkg: "fsm", test: "TestHistoryTakesNoRoomFromKeys",
	}, {
		name: "session history: keep it for ever in an idle cluster",
		file: "fsm/machine_reap.go", old: ", m.nextHistoryDeadline()}", new: "}",
		pkg: "fsm", test: "TestHistoryAges",
	},
}
