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
	},
}
