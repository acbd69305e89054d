package main

// distanceMutations break the overlap of messages between distant nodes, and the turns of large snapshots.
var distanceMutations = []mutation{
	{
		name: "distance: send entries to a follower one request at a time",
		file: "cluster/raft_pipeline.go", old: "if n.entryOverlap() == 1 {", new: "if true {",
		pkg: "cluster", test: "TestRoundTripsAcrossZones",
	}, {
		name: "distance: let raft give an entry to a pipeline that has ended",
		file: "cluster/raft_pipeline.go", old: "if last || p.ended.Load() {", new: "if p.ended.Store(last); false {",
		pkg: "cluster", test: "TestNoPauseWhenOverlapEnds",
	}, {
		name: "distance: let a follower that is behind ask twice",
		file: "cluster/read_follower.go", old: "case n.overlap() > 1:", new: "case false:",
		pkg: "cluster", test: "TestRoundTripsAcrossZones",
	}, {
		name: "distance: let a read wait for the round before it",
		file: "cluster/read_batch.go", old: "i < l.overlap()", new: "false",
		pkg: "cluster", test: "TestRoundTripsAcrossZones",
	}, {
		name: "distance: let an agent send one batch at a time",
		file: "cluster/agent/writes_send.go", old: "room > 0 {", new: "room > 99 {",
		pkg: "test/sim", test: "TestAgentOverlaps",
	}, {
		name: "distance: queue entries at slow disks",
		file: "cluster/leader_disk.go", old: "n.updateQuorumWrite(need, reports)", new: "",
		pkg: "cluster", test: "TestSlowDisksAcrossZones",
	}, {
		name: "distance: forget what a node has left out of an overlapping batch",
		file: "cluster/agent/writes_send.go", old: "notify(w.wake) //", new: "//",
		pkg: "test/sim", test: "TestAgentOverlaps",
	}, {
		name: "distance: propose entries behind a script",
		file: "cluster/outbox/overlap.go", old: " || !b.IsQuick()", new: "",
		pkg: "cluster", test: "TestScriptsDoNotOverlap",
	}, {
		name: "distance: take large snapshots at the same time",
		file: "cluster/raft_snapshots.go", old: "s.needsTurn() && ", new: "false && ",
		pkg: "cluster", test: "TestLargeSnapshots",
	}, {
		name: "distance: write a large snapshot without pauses",
		file: "cluster/raft_fsm.go", old: "storage.Pace(sink, s.n.pace)", new: "storage.Pace(sink, nil)",
		pkg: "cluster", test: "TestLargeSnapshots",
	},
}
