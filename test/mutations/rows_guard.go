package main

// guardMutations break what keeps an upgrade or an installation from locking an application out, and backups from being plaintext.
var guardMutations = []mutation{
	{
		name: "backups: schedule them without a key",
		file: "cmd/node/settings_backup.go", old: "case s.lacksBackupKey():", new: "case false:",
		pkg: "test/backups", test: "TestScheduleNeedsADecisionOnItsKey",
	}, {
		name: "keygen: overwrite a key",
		file: "cmd/node/internal/tools/backups_keygen.go", old: "os.O_EXCL", new: "os.O_TRUNC",
		pkg: "test/backups", test: "TestKeygenNeverOverwrites",
	}, {
		name: "settings: take any line from the local file",
		file: "cmd/node/internal/cli/file_local.go", old: "!belongsInLocalFile(flag.Name, line.Words[0])", new: "false",
		pkg: "cmd/node", test: "TestLocalFileTakesNothingThatARollbackWouldMiss",
	}, {
		name: "settings: trust the local file of any account",
		file: "cmd/node/internal/cli/file_local.go", old: "!f.trusts(info)", new: "info == nil",
		pkg: "cmd/node", test: "TestLocalFileOfAnotherAccountIsRefused",
	}, {
		name: "package: upgrade an agent without accounts",
		file: "scripts/packaging/upgrade-guard.sh", old: "check_accounts agent agent_needs_accounts", new: "true",
		pkg: "test/setup", test: "TestGuardAgreesWithCheck",
	}, {
		name: "package: let the installed release restart after a refusal",
		file: "scripts/packaging/upgrade-guard.sh", old: `[ "$1" != upgrade ] || keep_services_running`, new: "",
		pkg: "test/setup", test: "TestGuardRefusesOnlyUpgradesOfConfiguredServices",
	}, {
		name: "check: ignore the variables of the unit",
		file: "cmd/node/check.go", old: "setEnvironment(r.start.variables)", new: "",
		pkg: "test/setup", test: "TestGuardAgreesWithCheck",
	}, {
		name: "installer: start an agent that admits no application",
		file: "cmd/node/check.go", old: "p.isAgent && r.lacksLocalUsers(p)", new: "false",
		pkg: "test/setup", test: "TestInstallerRefusesWrongAccounts",
	},
}
