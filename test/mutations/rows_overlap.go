package main

// overlapMutations make the overlap rule oscillate, or overload a disk or the processors.
var overlapMutations = []mutation{
	{
		name: "overlap: no hysteresis for the distance",
		file: "internal/overlap/rule.go", old: "message * 2 / 3", new: "message * 1",
		pkg: "internal/overlap", test: "TestRuleDoesNotOscillate",
	}, {
		name: "overlap: no hysteresis for the load",
		file: "internal/overlap/rule.go", old: "entry /= 2", new: "",
		pkg: "internal/overlap", test: "TestModeFollowsLoad",
	}, {
		name: "overlap: ignore the load",
		file: "cluster/internal/write/writer.go", old: "NoteApplied(len(results))", new: "NoteApplied(0)",
		pkg: "test/sim", test: "TestBusyRegionBatches",
	}, {
		name: "overlap: let a slower follower fall behind",
		file: "cluster/internal/transport/pipeline.go", old: "p.awaitRoom()", new: "",
		pkg: "test/sim", test: "TestSlowerFollowerKeepsUp",
	},
}
