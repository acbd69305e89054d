package main

// storageMutations break the files of a node.
var storageMutations = []mutation{
	{
		name: "sync without the direct write",
		file: "cluster/storage/fs_direct_linux.go", old: "return f.flushAnd(f.systemFile.Datasync)", new: "return f.systemFile.Datasync()",
		pkg: "cluster/storage", test: "TestDirectWrites",
	}, {
		name: "leave old bytes behind a direct write",
		file: "cluster/storage/fs_direct_linux.go", old: "clear(blocks[len(f.tail):])", new: "",
		pkg: "cluster/storage", test: "TestDirectWrites",
	}, {
		name: "keep deleted entries in the cache",
		file: "cluster/storage/log_cache.go", old: "return first <= l.Index && l.Index <= last", new: "return false",
		pkg: "cluster/storage", test: "TestCachedLog",
	}, {
		name: "acknowledge before fsync",
		file: "cluster/storage/log_writes.go", old: "func (f *segmentFile) Sync() error { return f.late.sync(f.File) }", new: "func (f *segmentFile) Sync() error { return nil }",
		pkg: "test/chaos", test: "TestPowerCut",
	}, {
		name: "sync a leader's configuration late",
		file: "cluster/storage/log_late_sync.go", old: "if entry.Type != raft.LogCommand {", new: "if entry == nil {",
		pkg: "cluster/storage", test: "TestSyncedLate",
	}, {
		name: "sync late at a follower",
		file: "cluster/storage/log_late_sync.go", old: "if !l.leading() {", new: "if l.leads == nil {",
		pkg: "cluster/storage", test: "TestSyncedLate",
	}, {
		name: "write the next batch during a late sync",
		file: "cluster/storage/log_late_sync.go", old: "\tl.turn <- struct{}{}\n\terr := l.wait(math.MaxUint64)", new: "\tselect {\n\tcase l.turn <- struct{}{}:\n\tdefault:\n\t}\n\terr := l.wait(min(0, math.MaxUint64))",
		pkg: "cluster/storage", test: "TestOneWriteAtATime",
	}, {
		name: "list a full segment during its late sync",
		file: "cluster/storage/log_rotation.go", old: "if err := r.late.wait(math.MaxUint64); err != nil {", new: "if err := r.late.wait(min(0, math.MaxUint64)); err != nil {",
		pkg: "cluster/storage", test: "TestOneWriteAtATime",
	}, {
		name: "cut off the log's end during a late sync",
		file: "cluster/storage/log_watched.go", old: "if err := l.lock(); err != nil {\n\t\treturn err\n\t}\n\tdefer l.late.unlock()\n", new: "",
		pkg: "cluster/storage", test: "TestOneWriteAtATime",
	}, {
		name: "go on after a late sync has failed",
		file: "cluster/storage/log_late_sync.go", old: "l.health.Fatal(l.err)", new: "_ = l.err",
		pkg: "cluster/storage", test: "TestLateSyncFails",
	}, {
		name: "take what a killed process has written for stored",
		file: "cluster/storage/log_segments.go", old: "err = f.Datasync()", new: "",
		pkg: "cluster/storage", test: "TestSyncedAtStart",
	}, {
		name: "leave a full segment the last one",
		file: "cluster/storage/log_rotation.go", old: "if err == nil && !sealed {", new: "if true || !sealed {",
		pkg: "cluster/storage", test: "TestUnfinishedRotation",
	}, {
		name: "believe a damaged list of members",
		file: "cluster/storage/snapshot_files.go", old: "case string(sum) != hexChecksum(data):", new: "case len(sum) == 0:",
		pkg: "cluster", test: "TestDamagedSnapshot", slow: true,
	}, {
		name: "take an older snapshot than the newest",
		file: "cluster/storage/snapshot_files.go", old: "cmp.Compare(b.index, a.index)", new: "cmp.Compare(a.index, b.index)",
		pkg: "cluster", test: "TestDamagedSnapshot",
	}, {
		name: "give a snapshot its name before its checksum",
		file: "cluster/storage/snapshot_store.go", old: "if err := writeMetaSum(s.store.disk, s.dir, s.size, s.sum.bytes()); err != nil {", new: "if _ = writeMetaSum; err != nil {",
		pkg: "cluster/storage", test: "TestSnapshotAfterCrash",
	}, {
		name: "send a damaged list of members to others",
		file: "cluster/storage/snapshot_store.go", old: "meta, err := all[0].meta(s.disk)\n\tif err != nil {", new: "meta, err := all[0].meta(s.disk)\n\tif false {",
		pkg: "cluster", test: "TestSnapshotDamagedBeforeItIsSent", slow: true,
	}, {
		name: "keep an older snapshot that passes for the newest",
		file: "cluster/storage/snapshot_files.go", old: "return max(good, last), dropDamaged(disk, older, logger)", new: "return max(good, last), nil",
		pkg: "cluster", test: "TestDamagedSnapshot",
	}, {
		name: "believe a damaged identity",
		file: "cluster/storage/identity_file.go", old: "f.Sum == id.encode().Sum", new: "true",
		pkg: "cluster/storage", test: "TestDamagedIdentity",
	}, {
		name: "say nothing of a disk without room for a snapshot",
		file: "cluster/storage/storage.go", old: "if !s.snapshotHadNoRoom.Swap(false) && !s.health.IsFull() {", new: "if !s.health.IsFull() {",
		pkg: "cluster", test: "TestNoRoomForSnapshot", slow: true,
	}, {
		name: "serve a damaged snapshot",
		file: "cluster/storage/snapshot_files.go", old: "case bytes.Equal(sum.bytes(), meta.CRC):", new: "case true || bytes.Equal(sum.bytes(), meta.CRC):",
		pkg: "cluster", test: "TestDamagedSnapshot",
	}, {
		name: "believe a damaged vote",
		file: "cluster/storage/stable.go", old: "binary.BigEndian.Uint32(stored[n:]) != valueSum(key, stored[:n])", new: "false",
		pkg: "cluster", test: "TestDamagedVote",
	}, {
		name: "go on from the last transaction but one",
		file: "cluster/storage/bolt_check.go", old: "binary.LittleEndian.Uint64(meta[56:]) != sum.Sum64()", new: "false",
		pkg: "cluster/storage", test: "TestDamagedBoltFiles",
	}, {
		name: "do not find a key with a flipped bit",
		file: "cluster/storage/bolt_check.go", old: "case !in.known(key):", new: "case false && !in.known(key):",
		pkg: "cluster", test: "TestDamagedVote",
	}, {
		name: "take damage for the end of the log",
		file: "cluster/storage/log_segments.go", old: "later > 0 {", new: "later > 0 && false {",
		pkg: "cluster", test: "TestDamagedLog",
	}, {
		name: "lead on with a disk that has stalled",
		file: "cluster/leader_disk.go", old: "err = n.electSuccessor(r, others, need, number, stalledFor)", new: "_ = stalledFor",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "hand over although all disks have stalled",
		file: "cluster/leader_disk.go", old: "if err := n.storage.Probe(); err != nil {", new: "if err := error(nil); err != nil {",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "lead on with a slow disk",
		file: "cluster/leader_disk.go", old: "case n.diskMonitor.slowRounds >= slowFor:", new: "case false:",
		pkg: "test/sim", test: "TestSlowDisk",
	}, {
		name: "hand over although other disks are as slow",
		file: "cluster/leader_disk.go", old: "if typical < slowAtLeast || len(ids) <= need {", new: "if typical < slowAtLeast {",
		pkg: "test/sim", test: "TestSlowDisk",
	}, {
		name: "lead on with a full disk",
		file: "cluster/leader_disk.go", old: "case full && room > need:", new: "case false:",
		pkg: "test/sim", test: "TestFullDisk",
	}, {
		name: "keep writes waiting that no majority has room for",
		file: "cluster/leader_disk.go", old: "n.setNoMajorityHasRoom(anyFull && room <= need)", new: "n.setNoMajorityHasRoom(false)",
		pkg: "test/sim", test: "TestFullDisk",
	}, {
		name: "keep a read waiting for an expiry that no disk can store",
		file: "cluster/read.go", old: "if n.diskMonitor.noMajorityHasRoom.Load() {", new: "if false {",
		pkg: "test/sim", test: "TestFullDisksAndExpiredKeys",
	}, {
		name: "write where there is no room for the next segment",
		file: "cluster/storage/log_files.go", old: "f.reportRoom(f.prepare())", new: "f.prepare()",
		pkg: "test/sim", test: "TestFullDisk",
	}, {
		name: "start a node that is recovered by half",
		file: "cluster/storage/identity.go", old: "case id.Replaces != \"\":", new: "case false:",
		pkg: "cluster", test: "TestInterruptedRecover",
	}, {
		name: "remove new files that the node may need already",
		file: "cluster/storage/recovery.go", old: "if r.Identity.Replaces == \"\" {\n\t\terr = r.dropWork()", new: "if true {\n\t\terr = r.dropWork()",
		pkg: "cluster", test: "TestUncertainRecover",
	}, {
		name: "let earlier releases open a newer directory",
		file: "cluster/storage/identity.go", old: "if version < firstRecordedVersion {", new: "if true {",
		pkg: "cluster/storage", test: "TestRecordVersion",
	}, {
		name: "lower the recorded version from a stale identity",
		file: "cluster/storage/identity.go", old: "max(id.ClusterVersion, stored.ClusterVersion)", new: "id.ClusterVersion + 0",
		pkg: "cluster/storage", test: "TestRecordVersion",
	}, {
		name: "call a newer directory damaged",
		file: "cluster/storage/identity_file.go", old: "if f.ClusterVersion > LatestVersion {", new: "if false {",
		pkg: "cluster/storage", test: "TestUnknownVersionOrFormat",
	}, {
		name: "resume a Bolt migration on a stale WAL",
		file: "cluster/storage/log_bolt.go", old: "if err := c.FS.RemoveAll(dir); err != nil {", new: "if found, err := exists(c.FS, dir); found {",
		pkg: "cluster/storage", test: "TestInterruptedBoltMigration",
	}, {
		name: "migrate a damaged Bolt entry",
		file: "cluster/storage/log_bolt.go", old: "!bytes.Equal(entry.Extensions, boltEntrySum(entry))", new: "bytes.Equal(nil, boltEntrySum(entry))",
		pkg: "cluster/storage", test: "TestDamagedBoltLogIsKept",
	}, {
		name: "remove an unreadable snapshot",
		file: "cluster/storage/snapshot_files.go", old: "if !isDamage(err) {", new: "if false {",
		pkg: "cluster/storage", test: "TestIOErrorIsNotDamage",
	}, {
		name: "take an unreadable directory for a new one",
		file: "cluster/storage/identity.go", old: "if err != nil && !errors.Is(err, fs.ErrNotExist) {\n\t\treturn Identity{}, err", new: "if false {\n\t\treturn Identity{}, err",
		pkg: "cluster/storage", test: "TestUnreadableDirectoryIsNotNew",
	}, {
		name: "retry a failed truncation",
		file: "cluster/storage/log_watched.go", old: "return l.fail(fmt.Errorf(\"the log could not remove", new: "return (fmt.Errorf(\"the log could not remove",
		pkg: "cluster/storage", test: "TestFailedTruncation",
	}, {
		name: "go on without the entries that replace a truncation",
		file: "cluster/storage/log_watched.go", old: "case err != nil && replaces:", new: "case err != nil && replaces && false:",
		pkg: "cluster/storage", test: "TestFailedTruncation",
	}, {
		name: "trust the page cache after a failed sync",
		file: "cluster/storage/log_segments.go", old: "begin, data[begin:end])", new: "begin, nil)",
		pkg: "cluster/storage", test: "TestRestartAfterFailedSync",
	}, {
		name: "overlook a deleted directory",
		file: "cluster/leader_disk.go", old: "go n.watchPresence()", new: "",
		pkg: "test/e2e", test: "TestDeletedDirectories",
	}, {
		name: "overlook a replaced directory",
		file: "cluster/storage/presence.go", old: "!os.SameFile(info, f.info)", new: "os.SameFile(info, nil)",
		pkg: "cluster/storage", test: "TestDirectoryGone",
	}, {
		name: "vote from a deleted directory",
		file: "cluster/storage/stable.go", old: "if s.health != nil && (", new: "if false && (",
		pkg: "cluster/storage", test: "TestDirectoryGone",
	}, {
		name: "say nothing of tmpfs",
		file: "cluster/storage/storage.go", old: "name != \"\" {", new: "name == \"?\" {",
		pkg: "cluster/storage", test: "TestUnsupportedFileSystem",
	},
}
