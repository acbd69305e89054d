package main

// copyMutations let a copy of a state vote like an independent one.
var copyMutations = []mutation{
	{
		name: "count a copy of a state as a vote",
		file: "cluster/internal/repair/votes.go", old: "len(r.sources) > 0 && !overlap(r.sources, counted)", new: "true",
		pkg: "cluster", test: "TestWrongNodeNeverWins",
	}, {
		name: "count a state of unknown sources as a vote",
		file: "cluster/internal/repair/votes.go", old: "len(r.sources) > 0 && ", new: "",
		pkg: "cluster/internal/repair", test: "TestRightDigest",
	}, {
		name: "follow the majority of a leader that cannot tell a copy",
		file: "cluster/internal/repair/votes.go", old: " && silent == 0 && !v.differ():", new: ":",
		pkg: "cluster/internal/repair", test: "TestVerdictOfEarlierRelease",
	}, {
		name: "forget at a restart that a state is a copy",
		file: "cluster/internal/repair/quarantine.go", old: "q.Provenance.load()", new: "",
		pkg: "cluster", test: "TestCopyIsNoVote",
	}, {
		name: "wait for the periodic check of a copy",
		file: "cluster/internal/transport/send.go", old: "t.Provenance.NoteSent()", new: "",
		pkg: "cluster", test: "TestCopyIsNoVote",
	}, {
		name: "confirm a copy by a check of the state before it",
		file: "cluster/internal/repair/provenance.go", old: " && v.index > r.Index", new: "",
		pkg: "cluster/internal/repair", test: "TestSources",
	}, {
		name: "overwrite a disputed state with a copy of the other side",
		file: "cluster/internal/repair/provenance.go", old: "if overlap(union(sources, sender), p.Opponents()) {", new: "if false {",
		pkg: "cluster", test: "TestDisputedStateIsKept",
	},
}
