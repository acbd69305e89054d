package main

// adviceMutations make a printed command or step unsafe, or keep Holdfast from noticing that it drops logins.
var adviceMutations = []mutation{
	{
		name: "advice: count no login after a dropped write",
		file: "fsm/session_writes.go", old: "m.noteLogin(k, k.found.User)", new: "",
		pkg: "fsm", test: "TestDroppedLoginsAreNoticed",
	}, {
		name: "advice: take any late write for a dropped login",
		file: "fsm/session/history_retries.go", old: " || 2*len(retried) < len(suspected)", new: "",
		pkg: "fsm", test: "TestEvidenceOfDroppedLogins",
	}, {
		name: "advice: take a provider's logout for a session",
		file: "internal/detect/frameworks.go", old: `!strings.Contains(afterScheme, "|")`, new: `afterScheme != "|"`,
		pkg: "cmd/node/internal/tools", test: "TestDetectIgnoresProviderLogouts",
	}, {
		name: "advice: keep a fence for logins that SESSION SETUSER reports",
		file: "internal/detect/issues.go", old: `rule.Fence != 0 && rule.User == ""`, new: "false",
		pkg: "fsm", test: "TestRemedyAdmitsLoginsOnReusedIDs",
	}, {
		name: "advice: print a preset that has no SHAPE",
		file: "internal/detect/issues.go", old: `"no-shape", effect: withdraws`, new: `"no-shape", effect: doubts`,
		pkg: "cmd/node/internal/tools", test: "TestDetectPrintsNoPresetWithoutShape",
	}, {
		name: "advice: print no step for a regenerated password",
		file: "cmd/node/internal/setup/rebuild.go", old: "passwordFile(name))] = checksum(nil)", new: `passwordFile(name))] = ""`,
		pkg: "cmd/node/internal/setup", test: "TestRebuildFromHosts",
	},
}
