package main

// nearestMutations break how an agent chooses its node, and how it moves there.
var nearestMutations = []mutation{
	{
		name: "nearest: take a busy node for a far one",
		file: "cluster/agent/nearest.go", old: "here.distance-here.doubt", new: "here.distance",
		pkg: "cluster/agent", test: "TestBusyNodeIsNotFar",
	}, {
		name: "nearest: return at once to a node that keeps failing",
		file: "cluster/agent/nearest.go", old: " || s.isShunned(address)", new: "",
		pkg: "cluster/agent", test: "TestNearNodeKeepsFailing",
	}, {
		name: "nearest: move to a node that is not ready",
		file: "cluster/agent/nearest.go", old: " || !isReady(r.node.monitor)", new: "",
		pkg: "test/sim", test: "TestAgentAvoidsUnfitNode",
	}, {
		name: "nearest: close the old connections at a move",
		file: "cluster/agent/move.go", old: "!n.hasConns() ||", new: "n.hasConns() ||",
		pkg: "test/sim", test: "TestMovesUnderLoad",
	},
}
