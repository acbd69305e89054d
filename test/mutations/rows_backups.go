package main

// backupMutations lose good backups, trust bad ones, or restore at the wrong time.
var backupMutations = []mutation{
	{
		name: "make a backup that nobody records while shutting down",
		file: "cmd/node/backups/term_backup.go", old: "errors.Is(err, outbox.ErrClosed)", new: "errors.Is(err, outbox.ErrUncertain)",
		pkg: "cmd/node/backups", test: "TestLeaderThatShutsDownLeavesTheBackupToTheNext",
	}, {
		name: "backup: count one that was not read back",
		file: "cmd/node/backups/term_backup.go", old: "keys, err := fsm.CheckBackup(plain)", new: "keys, err := e.keys, error(nil)",
		pkg: "cmd/node/backups", test: "TestFailedBackupsDoNotCount",
	}, {
		name: "backup: write among those of another cluster",
		file: "cmd/node/backups/term.go", old: "foreign(entries, t.series); found {", new: "foreign(entries, t.series); found && false {",
		pkg: "cmd/node/backups", test: "TestEmptyClusterDisplacesNothing",
	}, {
		name: "backup: let extra ones shorten the history",
		file: "cmd/node/backups/retention.go", old: "e.keys > 0 && len(intervals) < keep && !intervals[interval]", new: "false",
		pkg: "cmd/node/backups", test: "TestExtraBackupsDoNotShortenTheHistory",
	}, {
		name: "backup: send users to whoever may SYNC",
		file: "resp/replication_commands.go", old: "if !c.replconf.full {", new: "if true {",
		pkg: "resp", test: "TestFullBackupNeedsAdministrator",
	}, {
		name: "backup: answer local reads during a restore",
		file: "cluster/read.go", old: "if n.awaitsSeed() {", new: "if false {",
		pkg: "cluster", test: "TestNobodyIsServedBeforeTheSeed",
	}, {
		name: "backup: write beside a cluster that lives",
		file: "cmd/node/backups/term_claim.go", old: "return true, nil", new: "return false, nil",
		pkg: "cmd/node/backups", test: "TestCopyCannotWriteWhileTheOriginalLives",
	}, {
		name: "backup: go on in plain text",
		file: "cmd/node/backups/term.go", old: "recipient == nil && t.isEncrypted(entries)", new: "false",
		pkg: "cmd/node/backups", test: "TestEncryptedSeriesNeverGoesOnInPlainText",
	}, {
		name: "backup: let nearly empty ones displace the last before a flush",
		file: "cmd/node/backups/retention.go", old: "2*newer.keys > e.keys", new: "true",
		pkg: "cmd/node/backups", test: "TestRetentionKeepsTheLastBackupBeforeAFlush",
	}, {
		name: "backup: remove the last one of a predecessor that was ahead",
		file: "cmd/node/backups/term_backup.go", old: "first: before.Lacks", new: "first: false",
		pkg: "cmd/node/backups", test: "TestRecoveredClusterKeepsTheNewerBackup",
	}, {
		name: "backup: stop retention at a locked file",
		file: "cmd/node/backups/retention.go", old: "const maxRefusals = 100", new: "const maxRefusals = 1",
		pkg: "cmd/node/backups", test: "TestRetentionGoesOnPastLockedFiles",
	}, {
		name: "backup: overlook that the last segment is gone",
		file: "cmd/node/backups/catalog.go", old: "{c.segments[chain], c.ends}", new: "{c.segments[chain]}",
		pkg: "cmd/node/backups", test: "TestNoSilentOlderState",
	}, {
		name: "backup: archive the probes of an idle cluster",
		file: "cmd/node/backups/segment.go", old: "!fsm.IsHousekeeping(entry)", new: "true",
		pkg: "cmd/node/backups", test: "TestIdleClusterArchivesNothing",
	}, {
		name: "backup: continue the chain of a clone",
		file: "cmd/node/backups/term_archive.go", old: "t.checkHistory(c.segments[chain.ID])", new: "error(nil)",
		pkg: "cmd/node/backups", test: "TestClonesDoNotMixTheirHistories",
	}, {
		name: "backup: replay without the request ids",
		file: "fsm/backup.go", old: "} else if isBase {", new: "} else if isBase && parts[i].aux != \"holdfast-once\" {",
		pkg: "cmd/node/backups", test: "TestRestoreToATimeAndToAnIndex",
	}, {
		name: "backup: compact the log that is not archived",
		file: "cluster/raft_snapshots.go", old: "kept > 0 {", new: "false {",
		pkg: "cluster", test: "TestKeepLog",
	},
}
