package main

// degradationMutations let a node that fails by halves keep its work.
var degradationMutations = []mutation{
	{
		name: "degradation: an agent stays at a stranded follower",
		file: "cluster/agent/path.go", old: "return s.accepted.Load() &&", new: "return false &&",
		more: []edit{{"resp/agent_commands.go", "followsLeader(&now)", `now.LeaderID != ""`}},
		pkg:  "test/sim", test: "TestDegradation/firewall-link",
	}, {
		name: "degradation: a frozen follower vouches",
		file: "cluster/status.go", old: "n.peerStatus.LeftBehind()", new: "false",
		pkg: "test/sim", test: "TestDegradation/hung-disk-follower",
	}, {
		name: "degradation: a frozen follower keeps its old users",
		file: "resp/acl_confirm.go", old: "\thasLeader := ", new: "\tcluster = &Status{LeaderID: cluster.LeaderID}\n\thasLeader := ",
		pkg: "test/sim", test: "TestDegradation/hung-disk-follower",
	}, {
		name: "degradation: a leader that cannot replicate stays",
		file: "cluster/internal/leadership/degraded.go", old: "write == 0 && !stalled && !slow", new: "write == 0 && !slowdown.Disk",
		pkg: "test/sim", test: "TestDegradation/mtu-leader",
	}, {
		name: "degradation: a slow leader stays",
		file: "cluster/internal/leadership/degraded.go", old: "case !slow ||", new: "case !slow || !slowdown.Disk ||",
		pkg: "test/sim", test: "TestDegradation/far-leader",
	},
}
