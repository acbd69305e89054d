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
}
