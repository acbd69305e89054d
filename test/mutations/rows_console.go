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
	}, {
		name: "console: give the page only the text of a name",
		file: "cmd/node/internal/console/names.go", old: "if text != name {", new: "if false {",
		pkg: "test/browser", test: "TestExactNames",
	}, {
		name: "console: run an action again that the browser repeats",
		file: "cmd/node/internal/console/repeats.go", old: "return errRepeated", new: "return nil",
		pkg: "test/browser", test: "TestRepeatedAction",
	}, {
		name: "console: set another preset than the user has agreed to",
		file: "cmd/node/internal/console/presets.go", old: "r.Form.Get(name) != value", new: "r.Form.Get(name) != value && false",
		pkg: "test/browser", test: "TestPlannedPresetIsTheTools",
	}, {
		name: "console: forget a download with the node that has sent it",
		file: "cmd/node/internal/console/history_rounds.go", old: "c.downloads.adopt(s.Download)", new: "_ = s",
		pkg: "test/browser", test: "TestDownloadOutlastsItsNode",
	}, {
		name: "console: count time without a session policy as time without logins",
		file: "cmd/node/internal/console/history.go", old: "before.hasPolicy && after.hasPolicy", new: "true",
		pkg: "cmd/node/internal/console", test: "TestHistorySaysHowLongSessionsWereCounted",
	}, {
		name: "console: miss a key that grows large in place",
		file: "fsm/value_memory.go", old: "k.account(o, before, o.countMemory())", new: "k.bytes += o.countMemory() - before",
		pkg: "fsm", test: "TestLargeKeysAreNamed",
	},
}
