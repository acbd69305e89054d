package main

// detectionMutations break `sessions detect --apply` and the check of coverage.
var detectionMutations = []mutation{
	{
		name: "detect: set a preset without a shape",
		file: "fsm/session/preset/commands.go", old: `f.Prefix, "shape", f.Shape}`, new: "f.Prefix}",
		pkg: "test/frameworks", test: "TestGeneratedApplications",
	}, {
		name: "detect: set the touch policy under any prefix",
		file: "fsm/session/preset/touch.go", old: `f.Doubt == "") && speaksOfSessions(f.Prefix)`, new: `f.Doubt == "")`,
		pkg: "test/frameworks", test: "TestApplyToOneDatabase",
	}, {
		name: "detect: take the first of two readings",
		file: "fsm/session/preset/doubt.go", old: "len(others) == 0 && isEstablished", new: "isEstablished",
		pkg: "test/frameworks", test: "TestApply",
	}, {
		name: "coverage: sample only the sessions with a user",
		file: "fsm/session_sample.go", old: "if !r.Named && ", new: "if kind.hasUser && ",
		pkg: "fsm", test: "TestAuditFindsRareSessions",
	},
}
