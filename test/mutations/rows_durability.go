package main

var (
	blindCopyDetector = edit{"cluster/internal/member/copy_detector.go", "func (m HighWaterMark) check(c Claim) error {", "func (m HighWaterMark) check(c Claim) error {\n\tm = HighWaterMark{}"}
	unguardedLog      = edit{"cluster/storage/log_committed.go", "if from > to {", "if true {"}
)

// durabilityMutations lose or damage acknowledged data: on a disk, among members, in a backup or in a migration.
var durabilityMutations = []mutation{
	{
		name: "acknowledge before fsync",
		file: "cluster/storage/log_writes.go", old: "func (f *segmentFile) Sync() error { return f.late.sync(f.File) }", new: "func (f *segmentFile) Sync() error { return nil }",
		pkg: "test/chaos", test: "TestPowerCut",
	}, {
		name: "sync without the direct write",
		file: "cluster/storage/fs_direct_linux.go", old: "return f.flushAnd(f.systemFile.Datasync)", new: "return f.systemFile.Datasync()",
		pkg: "cluster/storage", test: "TestDirectWrites",
	}, {
		name: "sync late at a follower",
		file: "cluster/storage/log_late_sync.go", old: "if !l.leading() {", new: "if l.leads == nil {",
		pkg: "cluster/storage", test: "TestSyncedLate",
	}, {
		name: "write the next batch during a late sync",
		file: "cluster/storage/log_late_sync.go", old: "\tl.writeLock <- struct{}{}\n\terr := l.wait(math.MaxUint64)", new: "\tselect {\n\tcase l.writeLock <- struct{}{}:\n\tdefault:\n\t}\n\terr := l.wait(min(0, math.MaxUint64))",
		pkg: "cluster/storage", test: "TestOneWriteAtATime",
	}, {
		name: "go on after a late sync has failed",
		file: "cluster/storage/log_late_sync.go", old: "l.health.fail(l.err)", new: "_ = l.err",
		pkg: "cluster/storage", test: "TestLateSyncFails",
	}, {
		name: "let Bolt allocate its pages when it needs them",
		file: "cluster/storage/bolt_store.go", old: "if size <= s.allocated.Load() {", new: "if true {",
		pkg: "test/disks", test: "TestDiskErrors/leader/chosen",
	}, {
		name: "let raft panic when it cannot store its term",
		file: "cluster/storage/stable_raft.go", old: "runtime.Goexit()", new: "return new(runtime.TypeAssertionError)",
		pkg: "test/disks", test: "TestDiskErrors/elections/chosen",
	}, {
		name: "keep the old keys beside those of a snapshot",
		file: "cluster/internal/apply/fsm.go", old: "a.Machine.DropKeys()", new: "",
		pkg: "cluster", test: "TestRejoinBySnapshot",
	}, {
		name: "take a snapshot before the log is as large",
		file: "cluster/internal/snapshot/scheduler.go", old: ">= times*s.nextSize()", new: ">= 0",
		pkg: "cluster/internal/snapshot", test: "TestSnapshotsWriteAboutAsMuchAsClients",
	}, {
		name: "take what a killed process has written for stored",
		file: "cluster/storage/log_segments.go", old: "err = f.Datasync()", new: "",
		pkg: "cluster/storage", test: "TestSyncedAtStart",
	}, {
		name: "trust the page cache after a failed sync",
		file: "cluster/storage/log_segments.go", old: "begin, data[begin:end])", new: "begin, nil)",
		pkg: "cluster/storage", test: "TestRestartAfterFailedSync",
	}, {
		name: "apply an entry before the late sync has ended",
		file: "cluster/internal/apply/fsm.go", old: " || a.Dir.Storage.WaitDurable(l.Index) != nil {", new: " {",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "tell followers of a commit before the late sync has ended",
		file: "cluster/internal/transport/send.go", old: "args.LeaderCommitIndex = min(args.LeaderCommitIndex, t.Dir.Storage.Durable())", new: "",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "give a snapshot its name before its checksum",
		file: "cluster/storage/snapshot_store.go", old: "if err := writeMetaSum(s.store.disk, s.dir, s.size, s.sum.bytes()); err != nil {", new: "if _ = writeMetaSum; err != nil {",
		pkg: "cluster/storage", test: "TestSnapshotAfterCrash",
	}, {
		name: "serve a damaged snapshot",
		file: "cluster/storage/snapshot_files.go", old: "case !bytes.Equal(sum.bytes(), meta.CRC):", new: "case false && !bytes.Equal(sum.bytes(), meta.CRC):",
		pkg: "cluster", test: "TestDamagedSnapshot",
	}, {
		name: "believe a damaged vote",
		file: "cluster/storage/stable.go", old: "binary.BigEndian.Uint32(stored[n:]) != valueSum(key, stored[:n])", new: "false",
		pkg: "cluster", test: "TestDamagedVote",
	}, {
		name: "take damage for the end of the log",
		file: "cluster/storage/log_segments.go", old: "later > 0 {", new: "later > 0 && false {",
		pkg: "cluster", test: "TestDamagedLog",
	}, {
		name: "take an unreadable directory for a new one",
		file: "cluster/storage/identity.go", old: "if err != nil && !errors.Is(err, fs.ErrNotExist) {\n\t\treturn Identity{}, err", new: "if false {\n\t\treturn Identity{}, err",
		pkg: "cluster/storage", test: "TestUnreadableDirectoryIsNotNew",
	}, {
		name: "let earlier releases open a newer directory",
		file: "cluster/storage/identity.go", old: "if version < firstRecordedVersion {", new: "if true {",
		pkg: "cluster/storage", test: "TestRecordVersion",
	}, {
		name: "resume a Bolt migration on a stale WAL",
		file: "cluster/storage/log_bolt.go", old: "if err := c.FS.RemoveAll(dir); err != nil {", new: "if found, err := exists(c.FS, dir); found {",
		pkg: "cluster/storage", test: "TestInterruptedBoltMigration",
	}, {
		name: "run old scripts on the present interpreter",
		file: "fsm/script_run.go", old: "if !tx.since(ownInterpreter) {", new: "if false {",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "dice: give every script the same numbers",
		file: "fsm/script_run.go", old: "run.seed = tx.Rand().Uint64()", new: "run.seed = tx.Rand().state",
		pkg: "fsm", test: "TestScriptsSeedEachRun",
	}, {
		name: "dice: seed the scripts of old entries",
		file: "fsm/script_run.go", old: "tx.since(seededScripts) && ", new: "",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "dice: seed the scripts of an append-only file",
		file: "fsm/script_run.go", old: " && !tx.replaying", new: "",
		pkg: "fsm", test: "TestReplaySeedsAsOldRedis",
	}, {
		name: "bits: report no change in the SETBIT of an old entry",
		file: "fsm/bitmap_commands.go", old: " || !tx.since(unchangedBits)", new: "",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "bits: report no change in the BITFIELD of an old entry",
		file: "fsm/bitmap_bitfield.go", old: " || !tx.since(unchangedBits)", new: "",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "forget a part of the state in a repair",
		file: "fsm/state.go", old: "to.clusterID = from.clusterID", new: "_ = from",
		pkg: "fsm", test: "TestParts",
	}, {
		name: "ignore an unknown field of a snapshot",
		file: "fsm/snapshot_restore.go", old: "err = ErrUnsupported", new: "err = nil",
		pkg: "fsm", test: "TestSnapshotOfLaterRelease",
	}, {
		name: "install a snapshot that arrives late",
		file: "cluster/internal/transport/filter.go", old: "if f.hasSnapshot(request) {", new: "if false {",
		pkg: "cluster", test: "TestLateSnapshot",
	}, {
		name: "commit what nobody has shown to be the leader's",
		file: "cluster/internal/transport/filter.go", old: "boundCommit(request)\n", new: "\n",
		pkg: "cluster", test: "TestUncommittedSuffix",
	}, {
		name: "count the vote of a voter whose disk was emptied",
		file: "cluster/internal/membership/admit.go", old: "if known && server.Suffrage == raft.Voter {", new: "if known && server.Suffrage == raft.Voter && false {",
		pkg: "test/e2e", test: "TestEmptiedNodeDoesNotVote",
	}, {
		name: "let raft talk to whoever has the address",
		file: "cluster/internal/transport/streams.go", old: "if process := s.Peers.Verified(id); process != nil && s.Group.IsRecorded(&process.Hello) {", new: "if process := (&bus.Process{Hello: bus.Hello{Bus: s.Peers.Address(id)}, Current: context.Background()}); true {",
		more: []edit{
			{"cluster/internal/bus/dial.go", "b.connect(to.address,", "b.connect(to.Bus,"},
			{"cluster/internal/transport/streams.go", "if theirs.Boot == s.Boot {", "if false {"},
			{"cluster/node_parts.go", "n.peerStatus.Start()", ""},
			blindCopyDetector,
		},
		pkg: "test/sim", test: "TestSimWithReusedAddresses",
	}, {
		name: "count a superseded directory",
		file: "cluster/internal/consensus/members.go", old: "return AllowsDirectory(server, h.Directory)", new: "return AllowsDirectory(server, h.Directory) || true",
		more: []edit{blindCopyDetector},
		pkg:  "test/sim", test: "TestVolumeMountedLate",
	}, {
		name: "count an old copy",
		file: blindCopyDetector.file, old: blindCopyDetector.old, new: blindCopyDetector.new,
		pkg: "test/sim", test: "TestOldCopy",
	}, {
		name: "found a cluster beside one that hangs",
		file: "cluster/internal/bootstrap/discovery.go", old: "if !force && ", new: "if false && ",
		pkg: "test/sim", test: "TestNoClusterWhileAnAddressHangs",
	}, {
		name: "recover beside a living majority",
		file: "cmd/node/internal/tools/recover.go", old: "r.checkLost(node)\n\t\tif err != nil {", new: "r.checkLost(node)\n\t\tif false {",
		pkg: "test/e2e", test: "TestRecoverAsksTheMembers",
	}, {
		name: "delete committed entries",
		file: unguardedLog.file, old: unguardedLog.old, new: unguardedLog.new,
		pkg: "cluster/storage", test: "TestCommittedEntriesStay",
	}, {
		name: "follow a leader of another history",
		file: "cluster/internal/forkguard/guard.go", old: "case conflict == nil:", new: "case true:",
		more: []edit{unguardedLog},
		pkg:  "test/sim", test: "TestUnrecognisedCopies",
	}, {
		name: "backup: count one that was not read back",
		file: "cmd/node/backups/term_backup.go", old: "keys, err := fsm.CheckBackup(plain)", new: "keys, err := e.keys, error(nil)",
		pkg: "cmd/node/backups", test: "TestFailedBackupsDoNotCount",
	}, {
		name: "backup: write among those of another cluster",
		file: "cmd/node/backups/term.go", old: "foreign(backups, t.series); found {", new: "foreign(backups, t.series); found && false {",
		pkg: "cmd/node/backups", test: "TestEmptyClusterDisplacesNothing",
	}, {
		name: "backup: overlook that the last segment is gone",
		file: "cmd/node/backups/catalog.go", old: "{c.segments[logChain], c.ends}", new: "{c.segments[logChain]}",
		pkg: "cmd/node/backups", test: "TestNoSilentOlderState",
	}, {
		name: "backup: replay without the request ids",
		file: "fsm/backup.go", old: "} else if isBase {", new: "} else if isBase && parts[i].aux != \"holdfast-once\" {",
		pkg: "cmd/node/backups", test: "TestRestoreToATimeAndToAnIndex",
	}, {
		name: "backup: compact the log that is not archived",
		file: "cluster/internal/snapshot/trailing.go", old: "kept > 0 {", new: "false {",
		pkg: "cluster", test: "TestKeepLog",
	}, {
		name: "migrate without the second copy",
		file: "cmd/node/internal/migrate/migrator_source.go", old: "err = m.copying.copyMembers(ctx, members)", new: "err = m.copying.copyMembers(ctx, nil)",
		pkg: "test/migrate", test: "TestMigrateSecondCopy",
	}, {
		name: "delete the copy of a source that has lost its data",
		file: "cmd/node/internal/migrate/migrator_loss.go", old: `if err != nil || lossReason == "" {`, new: `if err != nil || lossReason == lossReason {`,
		pkg: "test/migrate", test: "TestLostSource",
	},
}
