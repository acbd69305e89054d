package main

var limitMutations = []mutation{
	{
		name: "a limit leaves half a transaction",
		file: "fsm/machine_transaction.go", old: "tx.rollback(before)", new: "_ = before; tx.m.rollback.end()",
		pkg: "fsm", test: "TestLimitUndoesTransaction",
	},
	{
		name: "a maxmemory above a node's memory raises the limit of scripts",
		file: "fsm/cost_limits.go", old: "keys = min(keys, node)", new: "keys = max(keys, node)",
		pkg: "fsm", test: "TestScriptMemoryFollowsMaxMemory",
	},
	{
		name: "entries of version 2 get the limits of version 3",
		file: "fsm/script_run.go", old: "if tx.since(Version3) && tx.m.requestLimits.forScripts {", new: "if true {",
		pkg: "fsm", test: "TestTransactionGoesOn",
	},
	{
		name: "a staged transaction runs without one of its parts",
		file: "fsm/machine_staging.go", old: "uint64(len(own)) != r.Stage.Parts", new: "false",
		pkg: "fsm", test: "TestStagedTransactionFails",
	},
	{
		name: "staged scripts may use every key",
		file: "fsm/machine_staging.go", old: "cmp.Or(r.User, part.User)", new: "cmp.Or(r.User)",
		pkg: "fsm", test: "TestStagedScriptsKeepTheirUser",
	},
}
