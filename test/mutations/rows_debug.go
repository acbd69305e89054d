package main

// debugMutations let the archive of holdfast debug leak data, or harm its user.
var debugMutations = []mutation{
	{
		name: "debug archive: every flag is shown",
		file: "cmd/node/internal/bugreport/settings.go", old: "case isChoice, safeFlags[flag.Name]:", new: "case isChoice, true:",
		pkg: "test/e2e", test: "TestDebugArchiveHasNoSecrets",
	}, {
		name: "debug archive: every package's errors are shown",
		file: "cmd/node/internal/bugreport/log.go", old: "clusterPackages[origin] && clusterAttributes[key]", new: "clusterAttributes[key]",
		pkg: "test/e2e", test: "TestDebugArchiveHasNoSecrets",
	}, {
		name: "debug archive: every finding is shown",
		file: "cmd/node/internal/bugreport/status.go", old: "if safeCauses[string(f.Cause)] {", new: "if true {",
		pkg: "cmd/node/internal/bugreport", test: "TestFindingsKeepOnlyAllowedSummaries",
	}, {
		name: "debug archive: an application's user may collect it",
		file: "cmd/node/internal/console/debug.go", old: `r.may("debug")`, new: `r.may("info")`,
		pkg: "test/e2e", test: "TestDebugRefusals",
	}, {
		name: "debug archive: an existing file is replaced",
		file: "cmd/node/internal/tools/debug.go", old: "os.O_EXCL", new: "os.O_TRUNC",
		pkg: "test/e2e", test: "TestDebugRefusals",
	},
}
