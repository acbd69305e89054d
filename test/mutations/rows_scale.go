package main

// scaleMutations make a change of a StatefulSet's replicas stop or split the cluster.
var scaleMutations = []mutation{
	{
		name: "stop a scaled-away node without leaving",
		file: "cluster/node.go", old: "scaling{n}.leave()", new: "",
		pkg: "cluster", test: "TestScaleBothWays",
	}, {
		name: "remove members when scaled to zero",
		file: "cluster/member_scale.go", old: "replicas >= minReplicas && ", new: "",
		pkg: "cluster", test: "TestExcludedReplicas",
	}, {
		name: "remove a scaled-away voter that the quorum needs",
		file: "cluster/member_scale.go", old: "return s.checkRemainder(id, replicas)", new: "return nil",
		pkg: "cluster", test: "TestScaleKeepsAQuorum",
	}, {
		name: "let scaled-up nodes found a cluster",
		file: "cluster/member_formation.go", old: "clear := !extra && ", new: "clear := ",
		pkg: "cluster", test: "TestOnlyFirstReplicasFound",
	},
}
