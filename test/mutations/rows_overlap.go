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
	}, {
		name: "scripts: do not mark the entries behind them",
		file: "cluster/internal/propose/entry.go", old: "return e.scripts }", new: "return false }",
		pkg: "cluster", test: "TestSlowScriptsDoNotQueue",
	}, {
		name: "scripts: keep overlapping them after a slow one",
		file: "cluster/internal/propose/entry.go", old: "p.slowScriptsAt = time.Now()", new: "",
		pkg: "cluster", test: "TestSlowScriptsDoNotQueue",
	}, {
		name: "scripts: never let a sender overlap them",
		file: "cluster/outbox/batch.go", old: "time.Since(o.deferredAt) > SlowScriptPeriod", new: "time.Since(o.deferredAt) < 0",
		pkg: "cluster", test: "TestShortScriptsOverlap",
	}, {
		name: "scripts: defer them for only one entry after a slow one",
		file: "fsm/entry_quick.go", old: "case !tx.defersScripts:", new: "default:",
		pkg: "fsm", test: "TestScriptsBehindSlowOnes",
	}, {
		name: "park a connection that holds part of a command",
		file: "resp/conn_idle.go", old: "c.in.buffered() > 0 || ", new: "",
		pkg: "resp", test: "TestParkingChangesNothing",
	},
}
