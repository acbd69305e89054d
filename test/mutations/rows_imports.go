package main

// importMutations make an import lose or resurrect keys.
var importMutations = []mutation{
	{
		name: "import an AOF without the commands behind its preamble",
		file: "cmd/node/transfer/source_rdb.go", old: "return true, unsupported.err()", new: "return at == 0, unsupported.err()",
		pkg: "cmd/node/transfer", test: "TestRedisFiles",
	}, {
		name: "let keys expire while an AOF is replayed",
		file: "fsm/replay.go", old: "replaying: true", new: "replaying: false",
		pkg: "cmd/node/transfer", test: "TestAOFKeepsExtendedKeys",
	}, {
		name: "replay an AOF's transaction that has no EXEC",
		file: "cmd/node/transfer/aof.go", old: "run, queued = nil, append(queued, run...)", new: "run, queued = run[:min(len(queued), 1)], append(queued, run[:1-min(len(queued), 1)]...)",
		pkg: "cmd/node/transfer", test: "TestAOFCutAnywhere",
	}, {
		name: "restore payloads of Valkey and current Redis in entries before version 3",
		file: "fsm/key_dump.go", old: "!(current && isCurrentDump(version))", new: "!isCurrentDump(version)",
		pkg: "fsm", test: "TestRestoreCurrentPayloads",
	}, {
		name: "retry a value of a file that has expired under a policy",
		file: "cmd/node/internal/keycopy/write.go", old: "&& it.exact && !it.deadline.IsZero()", new: "&& false && !it.deadline.IsZero()",
		pkg: "test/migrate", test: "TestImportUnderPolicies",
	},
}
