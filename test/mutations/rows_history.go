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
		file: "fsm/internal/endings/log.go", old: "l.singles.bytes > limits.Bytes", new: "false",
		pkg: "fsm/internal/endings", test: "TestMassEndingDisplacesNothing",
	}, {
		name: "session history: let mass endings grow beyond their share",
		file: "fsm/internal/endings/waves.go", old: "excess > 0 && ", new: "false && ",
		pkg: "fsm", test: "TestHistoryTakesNoRoomFromKeys",
	}, {
		name: "session history: let a mass ending displace single ones",
		file: "fsm/internal/endings/waves.go", old: "l.census.bytes[of] >= threshold", new: "threshold < 0",
		pkg: "fsm", test: "TestHistoryClaimsOnlyWhatIsSo",
	}, {
		name: "session history: drop a mass ending without a trace",
		file: "fsm/internal/endings/waves.go", old: "l.leaveTraces(b, unixNow)", new: "",
		pkg: "fsm", test: "TestHistoryClaimsOnlyWhatIsSo",
	}, {
		name: "session history: claim the time before a policy",
		file: "fsm/session_history_commands.go", old: "since = max(since, tx.coveredSince(rules))", new: "",
		pkg: "fsm", test: "TestHistoryClaimsOnlyWhatIsSo",
	}, {
		name: "session history: claim the time in which sessions were being indexed",
		file: "fsm/session_history.go", old: " && !m.missesSessions()", new: "",
		pkg: "fsm", test: "TestHistoryBeginsWhenAllIsIndexed",
	}, {
		name: "session history: hide entries without saying so",
		file: "fsm/session_access.go", old: "return !rule.Exempt && ", new: "return rule.Exempt && ",
		pkg: "fsm", test: "TestHistoryClaimsOnlyWhatIsSo",
	}, {
		name: "session history: state a guessed change of id as a fact",
		file: "fsm/internal/endings/deletions.go", old: "d.explain(i, Logout, key, undo)", new: "d.explain(i, NewID, key, undo)",
		pkg: "fsm", test: "TestMarkTellsNewIDFromLogout",
	}, {
		name: "session history: let an import revive what a large REVOKEALL has ended",
		file: "fsm/session_import_guard.go", old: "return wasLost || mayHaveEnded", new: "return wasLost || mayHaveEnded && false",
		pkg: "fsm", test: "TestImportAfterMassRevoke",
	}, {
		name: "session history: keep it for ever in an idle cluster",
		file: "fsm/machine_reap.go", old: ", m.nextHistoryDeadline()}", new: "}",
		pkg: "fsm", test: "TestHistoryAges",
	},
}
