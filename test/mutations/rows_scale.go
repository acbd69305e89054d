package main

// scaleMutations make a change of a StatefulSet's replicas stop or split the cluster.
var scaleMutations = []mutation{
	{
		name: "stop a scaled-away node without leaving",
		file: "cluster/node.go", old: "scaling{n}.leave()", new: "",
		pkg: "cluster", test: "TestScaleBothWays",
	}, {
		name: "remove members when scaled to zero",
		file: "cluster/internal/member/scale.go", old: "replicas >= MinReplicas && ", new: "",
		pkg: "cluster/internal/member", test: "TestExcludes",
	}, {
		name: "remove a scaled-away voter that the quorum needs",
		file: "cluster/member_scale.go", old: "return n.scale().CheckRemainder(n.askVoters(), id, replicas)", new: "return nil",
		pkg: "cluster", test: "TestScaleKeepsAQuorum",
	}, {
		name: "let scaled-up nodes found a cluster",
		file: "cluster/internal/member/formation.go", old: "case s.Extra:", new: "case false:",
		pkg: "cluster", test: "TestOnlyFirstReplicasFound",
	},
}
