package main

// backupMutations lose good backups, trust bad ones, or restore at the wrong time.
var backupMutations = []mutation{
	{
		name: "backup: count one that was not read back",
		file: "cmd/node/internal/backups/schedule.go", old: "keys, err := fsm.CheckBackup(plain)", new: "keys, err := e.keys, error(nil)",
		pkg: "cmd/node/internal/backups", test: "TestFailedBackupsDoNotCount",
	}, {
		name: "backup: write among those of another cluster",
		file: "cmd/node/internal/backups/schedule.go", old: "foreign(entries, s.series()); found {", new: "foreign(entries, s.series()); found && false {",
		pkg: "cmd/node/internal/backups", test: "TestEmptyClusterDisplacesNothing",
	}, {
		name: "backup: let empty ones displace others",
		file: "cmd/node/internal/backups/name.go", old: "seen[e.keys == 0]++; seen[e.keys == 0] > keep", new: "seen[true]++; seen[true] > keep",
		pkg: "cmd/node/internal/backups", test: "TestEmptyClusterDisplacesNothing",
	}, {
		name: "backup: send users to whoever may SYNC",
		file: "resp/replication_commands.go", old: "if !c.replconf.full {", new: "if true {",
		pkg: "resp", test: "TestFullBackupNeedsAdministrator",
	}, {
		name: "backup: answer local reads during a restore",
		file: "cluster/read.go", old: "if n.awaitsSeed() {", new: "if false {",
		pkg: "cluster", test: "TestNobodyIsServedBeforeTheSeed",
	},
}
