package main

// setupMutations break init, its installer and the Helm chart.
var setupMutations = []mutation{
	{
		name: "chart: print a sidecar without a CPU request",
		file: "scripts/chart/templates/NOTES.txt", old: "cpu: 50m, ", new: "",
		pkg: "test/kubernetes", test: "TestEveryContainerHasResources",
	}, {
		name: "chart: fix the ids on OpenShift too",
		file: "scripts/chart/templates/_helpers.tpl", old: "{{- if not $openShift }}65532{{ end }}", new: "65532",
		pkg: "test/kubernetes", test: "TestEveryPodIsRestricted",
	}, {
		name: "chart: print the nodes' security context for the sidecar on OpenShift",
		file: "scripts/chart/templates/NOTES.txt", old: "holdfast.sidecarSecurityContext", new: "holdfast.securityContext",
		pkg: "test/kubernetes", test: "TestSidecarKeepsAdmission",
	}, {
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
	}, {
		name: "lock-out: keep the backup key",
		file: "cmd/node/internal/setup/lockout.go", old: "l.BackupKey = true", new: "",
		pkg: "cmd/node/internal/setup", test: "TestLockOutReplacesAllThatAFolderHas",
	}, {
		name: "lock-out: keep the keys of the nodes",
		file: "cmd/node/internal/setup/lockout.go", old: "append(keys, caKeyFile)", new: "append(keys[:0], caKeyFile)",
		pkg: "cmd/node/internal/setup", test: "TestLockOutOfDroppedNode",
	}, {
		name: "lock-out: let the installer skip a step",
		file: "cmd/node/internal/install/steps.go", old: "len(earlier.of(files).changed()) > 0", new: "false",
		pkg: "test/setup", test: "TestStepsOfLockOut",
	}, {
		name: "lock-out: restore the backup's logins",
		file: "cmd/node/acl_restore.go", old: "m.ReplaceUsers(users, removed)", new: "_ = users",
		pkg: "test/setup", test: "TestRestoreAfterLockOut",
	}, {
		name: "restore: leave the cluster without an administrator",
		file: "cmd/node/acl_restore.go", old: "r.enableAdministrators(r.stillOff)", new: "",
		pkg: "cmd/node", test: "TestRestoreUsers",
	}, {
		name: "lock-out: rely on a node that may not be installed",
		file: "cmd/node/internal/setup/lockout.go", old: "l.MayRun = without(kept, members)", new: "",
		pkg: "cmd/node/internal/setup", test: "TestRepeatedLockOut",
	},
}
