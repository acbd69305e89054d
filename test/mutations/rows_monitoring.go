package main

// monitoringMutations open the HTTP port to strangers, or mislead an operator.
var monitoringMutations = []mutation{
	{
		name: "let a made-up password past protected mode",
		file: "resp/acl_login.go", old: "if user.NoPass && s.isProtectedFrom(client) {", new: "if false {",
		pkg: "cmd/node/internal/web", test: "TestMetricsWithMadeUpPassword",
	}, {
		name: "keep the timeline from a restarted node",
		file: "cluster/node.go", old: "n.history.greet(l)", new: "",
		pkg: "cluster", test: "TestTimelineReachesARestartedNode",
	}, {
		name: "count a hung node as a spare, because its connection is open",
		file: "cluster/health_facts.go", old: "f.Members = append(f.Members, m)", new: "m.Answers, m.Stores, m.Unheard = m.Linked, true, nil\n\t\tf.Members = append(f.Members, m)",
		pkg: "test/sim", test: "TestStatus", slow: true,
	}, {
		name: "count a spare that could not elect a leader with the others",
		file: "cluster/health/quorum.go", old: "return haveClique(working, f.quorum())", new: "return true",
		pkg: "test/sim", test: "TestStatus", slow: true,
	}, {
		name: "count a spare without the test write that exposes its stalled disk",
		file: "cluster/health_check.go", old: "if n.testWrites.recent() {", new: "if true {",
		pkg: "test/sim", test: "TestStatus", slow: true,
	}, {
		name: "call a cluster healthy whose writes fail with OOM",
		file: "cluster/health_facts.go", old: "n.testWrites.refuses(s.Memory)", new: "false",
		pkg: "cluster", test: "TestHealthAtMemoryLimit",
	},
}
