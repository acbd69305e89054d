package main

// readMutations let a read hold up the writes of all nodes, or break what keeps it out of the log.
var readMutations = []mutation{
	{
		name: "large read: record all sessions in one entry",
		file: "fsm/session_reads.go", old: "count == maxSeen", new: "false",
		pkg: "test/sim", test: "TestLargeReadIsRecordedInPieces",
	}, {
		name: "large read: undercharge first reads",
		file: "fsm/session_writes.go", old: "\t\ttx.chargeRecordedRead()\n", new: "",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "large read: log it between writes",
		file: "fsm/machine_logged_reads.go", old: "!cmd.IsBrief(call.Args)", new: "cmd.Flags&Fast == 0",
		pkg: "test/sim", test: "TestReadsMakeBoundedEntries",
	}, {
		name: "large read: log it in a chain",
		file: "resp/batch.go", old: " || b.group[i].Read && !r.MayChainRead(b.calls[i].Args)", new: " || i < 0",
		pkg: "test/sim", test: "TestLargeReadsStayOutOfChains",
	}, {
		name: "large read: log it for a restricted user",
		file: "resp/batch.go", old: "r.Writes(call.Args) || !c.hasUserReads()", new: "true",
		pkg: "test/sim", test: "TestReadsMakeBoundedEntries",
	}, {
		name: "large read: log a watched transaction",
		file: "resp/transaction_exec.go", old: "!write && len(request.Calls) > 0", new: "!write && request.Watch == 0",
		pkg: "test/sim", test: "TestReadsMakeBoundedEntries",
	}, {
		name: "large read: ignore its WATCH",
		file: "resp/transaction_exec.go", old: " || string(check) != string(fsm.EmptyArray)", new: "",
		pkg: "test/sim", test: "TestWatchedReadAborts",
	}, {
		name: "large read: forward it without its user",
		file: "cluster/internal/read/follower.go", old: "fsm.AppendReaders(", new: "fsm.AppendNoTouch(",
		pkg: "cluster/internal/read", test: "TestForwardedReadNamesUser",
	}, {
		name: "large read: pass it to the leader",
		file: "cluster/internal/read/follower.go", old: "fsm.IsLargeRead(calls) || ", new: "",
		pkg: "cluster/internal/read", test: "TestFollowerKeepsLargeRead",
	}, {
		name: "large read: chase expiring keys",
		file: "cluster/internal/read/reader.go", old: "r.readCopy(ctx, point.Now, calls, scope)", new: "r.readCopy(ctx, r.Clocks.Now(), calls, scope)",
		pkg: "test/sim", test: "TestReadAmongExpiringKeys",
	},
}

// refusalMutations give a script or a function a wrong answer in place of Redis's or an error.
var refusalMutations = []mutation{
	{
		name: "library state: miss assignments to tables",
		file: "fsm/lua/fields.go", old: "t.id <= vm.lastLibraryID", new: "false",
		pkg: "test/compat", test: "TestFunctionStateAgainstRedis",
	}, {
		name: "library state: accept a hidden counter",
		file: "fsm/function_state.go", old: "!again.ended || vm.Digest(used.callbacks...) != used.state.Digest", new: "!again.ended",
		pkg: "test/compat", test: "TestFunctionStateAgainstRedis",
	}, {
		name: "library state: try no other function",
		file: "fsm/function_state.go", old: "i != own.function && ", new: "i < 0 && ",
		pkg: "test/compat", test: "TestFunctionStateAgainstRedis",
	}, {
		name: "library state: try no other arguments",
		file: "fsm/function_state.go", old: ", own.similar(0))", new: ")",
		pkg: "test/compat", test: "TestFunctionStateAgainstRedis",
	}, {
		name: "library state: refuse a cache",
		file: "fsm/function_state.go", old: "fresh.state.Digest == used.state.Digest {\n\t\treturn false", new: "fresh.state.Digest != used.state.Digest {\n\t\treturn true",
		pkg: "test/compat", test: "TestFunctionStateAgainstRedis",
	}, {
		name: "script time: repeat a microsecond",
		file: "fsm/script_only_commands.go", old: "min(last+1, first+999)", new: "last",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	},
}
