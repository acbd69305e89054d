package main

// auditMutations break the audit trail.
var auditMutations = []mutation{
	{
		name: "audit: leave a transaction out",
		file: "resp/transaction_exec.go", old: "c.auditTransaction(t, calls, reply, err)", new: "",
		pkg: "test/e2e", test: "TestEveryCommandIsAudited",
	}, {
		name: "audit: leave an agent's writes out",
		file: "resp/agent_write.go", old: "c.auditWrites(w, answer.Replies, nil)", new: "",
		pkg: "test/e2e", test: "TestEveryCommandIsAudited",
	}, {
		name: "audit: show the arguments of a refused command",
		file: "resp/audit.go", old: "e.MayHaveRun() && a.row.Accepts", new: "a.row.Accepts",
		pkg: "test/e2e", test: "TestEveryCommandIsAudited",
	}, {
		name: "audit: forget the client of a script",
		file: "fsm/script_observer.go", old: "r.tx.author, r.tx.client", new: `r.tx.author, ""`,
		pkg: "test/e2e", test: "TestAuditOfUnusualClients",
	}, {
		name: "audit: show a password that was typed as the name",
		file: "resp/audit.go", old: "if s.accounts.isPlainName(name) {", new: "if name != \"\" {",
		pkg: "test/e2e", test: "TestFailedLoginsAreAudited",
	}, {
		name: "audit: summarize distinct changes",
		file: "internal/audit/trail.go", old: "if t.last[subject] == identity {", new: "if t.last[subject] != 0 {",
		pkg: "internal/audit", test: "TestFloods",
	}, {
		name: "audit: give every host of a flood its own lines",
		file: "internal/audit/trail.go", old: "t.open[as] >= maxRefusalGroups", new: "t.open[as] < 0",
		pkg: "internal/audit", test: "TestFloods",
	}, {
		name: "audit: merge changes that differ only in what is hidden",
		file: "internal/audit/event.go", old: ".String(), e.Arguments}", new: ".String(), 0}",
		pkg: "internal/audit", test: "TestDistinctChanges",
	}, {
		name: "audit: take a command's arguments for equal",
		file: "resp/audit.go", old: "audit.FingerprintOf(args...)", new: "audit.FingerprintOf()",
		pkg: "test/e2e", test: "TestAuditTrailIsComplete",
	}, {
		name: "audit: count a mass of revokes without naming them",
		file: "internal/audit/trail.go", old: "reserveLists = 2000, 1000", new: "reserveLists = 2000, 0",
		pkg: "internal/audit", test: "TestManyRevokes",
	}, {
		name: "audit: let a summary show the details of its first event",
		file: "internal/audit/summary.go", old: "return !slices.ContainsFunc(e.Details, a.Equal)", new: "return false",
		pkg: "internal/audit", test: "TestSummarySaysOnlyWhatHoldsForAll",
	}, {
		name: "audit: take a command without effect for a change",
		file: "resp/audit_rules.go", old: "isCounted && count == 0 &&", new: "isCounted && count < 0 &&",
		pkg: "resp", test: "TestAuditOfCommandsWithoutEffect",
	}, {
		name: "audit: confirm what a rollback has undone",
		file: "fsm/command_run.go", old: "tx.settle(RolledBack)", new: "tx.settle(Kept)",
		pkg: "resp", test: "TestAuditOfScripts",
	}, {
		name: "audit: confirm a script before its transaction has ended",
		file: "fsm/command_run.go", old: "tx.m.rollback.settle()", new: "tx.m.rollback.settle(); tx.settle(Kept)",
		pkg: "resp", test: "TestAuditOfScripts",
	}, {
		name: "audit: record both runs of a script that publishes",
		file: "fsm/script_observer.go", old: "how = ToBeRepeated", new: "how = Kept",
		pkg: "test/e2e", test: "TestAuditTrailIsComplete",
	}, {
		name: "audit: record a script at both nodes of an agent",
		file: "resp/audit_senders.go", old: "time.Since(s.resent) < senderMemory", new: "true",
		pkg: "resp", test: "TestAuditOfScriptAtAnotherNode",
	}, {
		name: "audit: leave a staged transaction out",
		file: "fsm/machine_apply.go", old: "endsStaged = reply == nil", new: "endsStaged = false",
		pkg: "resp", test: "TestAuditOfStagedTransaction",
	}, {
		name: "audit: confirm a large revoke at its start",
		file: "resp/audit.go", old: "== \"SESSION\" && startsJob", new: "== \"\" && startsJob",
		pkg: "resp", test: "TestAuditOfLargeRevoke",
	}, {
		name: "audit: give up an outcome with its connection",
		file: "resp/audit.go", old: "running: !c.server.isAgent()", new: "running: false",
		pkg: "resp", test: "TestAuditOutlastsConnection",
	}, {
		name: "audit: call a committed change uncertain",
		file: "resp/administration.go", old: "c.auditing.committed = reply", new: "",
		pkg: "resp", test: "TestAuditOfChangeThatHasNotSettled",
	}, {
		name: "audit: stop before a script is applied",
		file: "resp/server.go", old: "s.awaitScripts(ctx)", new: "",
		pkg: "resp", test: "TestAuditOfScriptBeforeStop",
	}, {
		name: "audit: leave a change of members out",
		file: "cluster/internal/membership/change.go", old: "m.audit(e, err)\n\tif err == nil &&", new: "if err == nil &&",
		pkg: "cluster", test: "TestMemberChangesAreAudited",
	}, {
		name: "audit: leave an earlier leader's change out",
		file: "cluster/internal/apply/audit.go", old: "l.Term >= r.CurrentTerm()", new: "l.Term >= 0",
		pkg: "cluster", test: "TestInheritedChangeIsAudited",
	}, {
		name: "audit: let a flood displace all lines of a bug report",
		file: "cmd/node/internal/bugreport/recent.go", old: "\tif l.shares[kind] == nil {", new: "\tkind = lineKind{}\n\tif l.shares[kind] == nil {",
		pkg: "cmd/node/internal/bugreport", test: "TestFloodLeavesOtherLines",
	}, {
		name: "audit: let a flood fill the whole queue of the log",
		file: "cmd/node/log.go", old: "to(queue.Reserved())", new: "to(queue)",
		pkg: "cmd/node", test: "TestFloodLeavesRoomForChanges",
	},
}
