package main

// checkMutations let a safety check pass when it cannot tell.
var checkMutations = []mutation{
	{
		name: "pass unchecked when Kubernetes denies access",
		file: "cmd/node/internal/statefulset/statefulset.go",
		old:  "if status == http.StatusNotFound {", new: "if status == http.StatusNotFound || status == http.StatusForbidden {",
		pkg: "cmd/node/internal/statefulset", test: "TestSet",
	}, {
		name: "hold an uninstalled pod unchecked for its whole grace period",
		file: "cmd/node/internal/statefulset/hold.go", old: "if !errors.Is(podsErr, errNoAccount) {", new: "if true {",
		pkg: "cmd/node/internal/statefulset", test: "TestHold",
	}, {
		name: "stop a pod unchecked when its node refuses the login",
		file: "cmd/node/internal/statefulset/hold.go", old: "mayStop = podsErr == nil && othersAreReady(own, pods)", new: "mayStop = true",
		pkg: "cmd/node/internal/statefulset", test: "TestHold",
	}, {
		name: "recover unchecked beside a member that sends no hello",
		file: "cluster/member_survey.go", old: "refusals = append(refusals, explainNoHello(address, err))", new: "",
		pkg: "cluster", test: "TestSurveyWithoutAnswer",
	}, {
		name: "import unchecked from a source that hides its gate",
		file: "cmd/node/internal/migrate/imports.go", old: "case from.hidesGate && ", new: "case false && ",
		pkg: "cmd/node/internal/migrate", test: "TestImportThatCannotTell",
	}, {
		name: "abort a migration with the agents of a node unchecked",
		file: "cmd/node/internal/migrate/abort.go", old: "if unreachable != nil {", new: "if false {",
		pkg: "cmd/node/internal/migrate", test: "TestClientsThatCannotBeListed",
	}, {
		name: "take an unchecked directory for an empty one",
		file: "cmd/node/internal/cli/upgrade.go", old: `mayExist(dir, "node.json")`, new: `exists(dir, "node.json")`,
		pkg: "cmd/node/internal/cli", test: "TestUnreadableDirectoryHoldsMember",
	},
}
