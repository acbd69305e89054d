package main

// replayMutations let a node that restarts or catches up show its past.
var replayMutations = []mutation{
	{
		name: "replay: subscribe without catching up",
		file: "resp/pubsub_commands.go", old: "c.catchUpForSubscriber(added)", new: "error(nil)",
		pkg: "test/sim", test: "TestRestartShowsNoPast",
	}, {
		name: "replay: track keys without catching up",
		file: "resp/catch_up.go", old: "if !options.bcast && s.accounts.mayReadStale() {", new: "if true {",
		pkg: "test/sim", test: "TestRestartShowsNoPast",
	}, {
		name: "replay: confirm an agent's subscription without catching up",
		file: "resp/catch_up.go", old: "if !slices.ContainsFunc(m.changes, addsClients) ||", new: "if true || !slices.ContainsFunc(m.changes, addsClients) ||",
		pkg: "test/sim", test: "TestAgentSubscribesAtLaggingNode",
	}, {
		name: "replay: answer stale reads from a copy that is loading",
		file: "cluster/internal/read/stale.go", old: " && !r.Replica.Loading() && r.awaitShown(ctx)", new: "",
		pkg: "test/sim", test: "TestRestartShowsNoPast",
	}, {
		name: "replay: return to a copy that is older than the leader's answers",
		file: "cluster/internal/read/stale.go", old: " && r.awaitShown(ctx)", new: "",
		pkg: "test/sim", test: "TestRestartShowsNoPast",
	}, {
		name: "replay: check a password against the users of the snapshot",
		file: "resp/acl_confirm.go", old: "if a.known.Load() || !followsLog", new: "if true || !followsLog",
		pkg: "test/sim", test: "TestRestartRevivesNoPassword",
	}, {
		name: "replay: show an empty keyspace without saying loading",
		file: "resp/info.go", old: `if has("Keyspace") && !has("Persistence") {`, new: `if has("") {`,
		pkg: "test/sim", test: "TestRestartWithoutMajorityIsLoading",
	}, {
		name: "replay: keep clients waiting although the leader could answer",
		file: "cluster/internal/read/users.go", old: "if wantsSummary {", new: "if !wantsSummary {",
		pkg: "test/sim", test: "TestRestartWithFullDiskServesClients",
	},
}
