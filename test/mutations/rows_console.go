package main

// consoleMutations let the console hide a slow period, invent figures, or show what its user may not see.
var consoleMutations = []mutation{
	{
		name: "console: keep only the latency of a minute's last round",
		file: "cmd/node/internal/console/history.go", old: "m.WriteP99 = max(m.WriteP99, ", new: "m.WriteP99 = max(0, ",
		pkg: "cmd/node/internal/console", test: "TestHistoryShowsSlowWritesAmongFastReads",
	}, {
		name: "console: count what a stopped node catches up on as one minute's logins",
		file: "cmd/node/internal/console/history.go", old: " && at-h.last.sessions.At < maxSampleGap", new: "",
		pkg: "cmd/node/internal/console", test: "TestHistoryLeavesOutWhatItDoesNotKnow",
	}, {
		name: "console: adopt a minute that another node knows less well",
		file: "cmd/node/internal/console/history.go", old: "theirs.Samples > ours.Samples", new: "theirs.Samples > 0",
		pkg: "cmd/node/internal/console", test: "TestRestartedNodeAdoptsHistory",
	}, {
		name: "console: show all prefixes to a confined user",
		file: "cmd/node/internal/console/memory.go", old: "user.Confined() || ", new: "",
		pkg: "test/browser", test: "TestMemoryByPrefix",
	}, {
		name: "console: take an id without digits for a prefix",
		file: "internal/keytext/names.go", old: "len(run) <= maxWordBytes && looksChosen(run)", new: "looksChosen(run)",
		pkg: "fsm", test: "TestSessionIDIsNoNamespace",
	},
}
