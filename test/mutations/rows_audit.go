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
		file: "resp/audit.go", old: "e.MayHaveRun() && r.Accepts", new: "r.Accepts",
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
		file: "internal/audit/trail.go", old: "if e.Class != Revoke {", new: "if e.Class == Poll {",
		pkg: "internal/audit", test: "TestFloods",
	}, {
		name: "audit: give every host of a flood its own lines",
		file: "internal/audit/trail.go", old: "t.refusals >= maxRefusalGroups", new: "t.refusals < 0",
		pkg: "internal/audit", test: "TestFloods",
	},
}
