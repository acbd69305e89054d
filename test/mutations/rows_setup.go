package main

// setupMutations break init and its installer.
var setupMutations = []mutation{
	{
		name: "installer: look for data only in the usual directory",
		file: "cmd/node/internal/install/settings.go", old: `return filepath.Clean(s.values["dir"])`, new: "return precheck.StateDir",
		pkg: "test/setup", test: "TestCarelessOperator",
	}, {
		name: "init: let new keys replace all settings for S3",
		file: "cmd/node/internal/setup/backups.go", old: "!slices.Contains(c.named, name)", new: `c.BackupS3KeysFile == ""`,
		pkg: "test/setup", test: "TestCarelessOperator",
	}, {
		name: "installer: take an outdated folder",
		file: "cmd/node/internal/install/identity.go", old: "!theirs.Includes(ours)", new: "false",
		pkg: "test/setup", test: "TestWrongFolders",
	}, {
		name: "installer: drop the old key before the certificate is replaced",
		file: "cmd/node/internal/install/files.go", old: "slices.Concat(asUTF8(f.present), ", new: "slices.Concat(",
		pkg: "test/setup", test: "TestFailureAtEachFile",
	},
}
