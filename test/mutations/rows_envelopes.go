package main

// envelopeMutations misplace the fencing token of a path with @data, or admit a form of version 8 too early.
var envelopeMutations = []mutation{
	{
		name: "envelopes: keep the fencing token at the top level",
		file: "fsm/session/scan/fencing_token.go", old: "first, wrapper = 0, stages[0].steps[:envelope]", new: "first = 0",
		pkg: "fsm", test: "TestMarksInEnvelopes",
	}, {
		name: "envelopes: count the top level's entries for an empty session",
		file: "fsm/session/scan/json.go", old: "if len(steps) == 1 {", new: "if true {",
		pkg: "fsm/session/scan", test: "TestFencingTokensInEnvelopes",
	}, {
		name: "envelopes: replay earlier entries in the latest dialect",
		file: "fsm/policy_commands.go", old: "session.CheckDialect(tx.dialect(), kind, value)", new: "session.CheckDialect(scan.Dialect{}, kind, value)",
		pkg: "fsm", test: "TestPolicyFormsOfVersion8InEarlierEntries",
	},
}
