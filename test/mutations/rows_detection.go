package main

// detectionMutations break the plans of session detection and the check of coverage.
var detectionMutations = []mutation{
	{
		name: "detect: set a preset without a shape",
		file: "internal/detect/steps.go", old: `, {"SHAPE", d.Shape, want.Shape.String()}`, new: "",
		pkg: "test/frameworks", test: "TestApply",
	}, {
		name: "detect: change a mark that the operator has set",
		file: "internal/detect/marks.go", old: "if d.isByHand(\"mark\") {", new: "if false {",
		pkg: "internal/detect", test: "TestOptionsByHandStay",
	}, {
		name: "detect: run a command that an issue blocks",
		file: "cmd/node/internal/tools/sessions.go", old: "case a.Blocks():", new: "case false:",
		pkg: "test/frameworks", test: "TestApply",
	}, {
		name: "detect: put the mark outside an unknown envelope",
		file: "internal/detect/survey.go", old: "if envelope.Path.HasEnvelope() && ", new: "if false && ",
		pkg: "internal/detect", test: "TestNamedLogins",
	}, {
		name: "detect: take the first entry that holds a named id",
		file: "internal/detect/path.go", old: "if len(rivals) == 0 && ", new: "if len(rivals) >= 0 && ",
		pkg: "internal/detect", test: "TestNamedLogins",
	}, {
		name: "detect: take orders that hold a named id for sessions",
		file: "internal/detect/checks.go", old: "isRecord := d.isFound && ", new: "isRecord := false && ",
		pkg: "internal/detect", test: "TestNamedLogins",
	}, {
		name: "detect: take a session's id for its user",
		file: "internal/detect/entries.go", old: "!a.areSessionIDs(e.column) && ", new: "",
		pkg: "internal/detect", test: "TestNamedLogins",
	}, {
		name: "detect: accept a prefix that is cut short",
		file: "internal/detect/keys.go", old: "* (len(members) - 1)", new: "* 0",
		pkg: "internal/detect", test: "TestPrefixIsExact",
	}, {
		name: "detect: search only the sample for a named id",
		file: "cmd/node/transfer/sample.go", old: "if isFull && !searches {", new: "if isFull {",
		pkg: "test/frameworks", test: "TestNamedLoginIsSearched",
	}, {
		name: "coverage: sample only the sessions with a user",
		file: "fsm/session_sample.go", old: "if !r.Named {", new: "if r.User != session.Nobody {",
		pkg: "fsm", test: "TestAuditFindsRareSessions",
	}, {
		name: "coverage: give each database an equal share of the sample",
		file: "fsm/session_sample.go", old: "(auditedKeys-read)/(len(used)-i)", new: "auditedKeys/len(used)+0*i",
		pkg: "fsm", test: "TestAuditReadsWholeSample",
	},
}
