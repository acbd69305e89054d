package main

// quickRestartMutations make a restart or a follower's catching up slow, or break what makes them quick.
var quickRestartMutations = []mutation{
	{
		name: "quick restart: read the disk for each entry",
		file: "cluster/storage/log_reads.go", old: "if !run.has(r, index) {", new: "if true {",
		pkg: "cluster/storage", test: "TestSequentialReadsOfTheLog",
	}, {
		name: "quick restart: serve a truncated entry that was read ahead",
		file: "cluster/storage/log_reads.go", old: "r.reader == reader.id && ", new: "",
		pkg: "cluster/storage", test: "TestReadsAgainstModel",
	}, {
		name: "quick restart: take the entry after a damaged length for the next",
		file: "cluster/storage/log_reads.go", old: "stored != index {", new: "stored != index && false {",
		pkg: "cluster/storage", test: "TestDamagedFrameAfterTheStart",
	}, {
		name: "quick restart: keep the scanned terms of truncated entries",
		file: "cluster/storage/log_cache.go", old: "c.scanned = nil", new: "",
		pkg: "cluster/storage", test: "TestRaftAfterScan",
	}, {
		name: "quick restart: let short entries pile up",
		file: "cluster/internal/snapshot/scheduler.go", old: "entries*minEntryBytes", new: "entries",
		pkg: "cluster/internal/snapshot", test: "TestShortEntriesDoNotPileUp",
	}, {
		name: "quick restart: trust the order of a snapshot's records",
		file: "fsm/session/set.go", old: " && k.items[n-1].compare(item) < 0", new: "",
		pkg: "fsm/session", test: "TestLoaderAgainstDecode",
	}, {
		name: "quick restart: send a follower its backlog in short requests",
		file: "cluster/internal/transport/send.go", old: "t.extend(args)", new: "",
		pkg: "cluster", test: "TestFollowerWithBacklog",
	}, {
		name: "quick restart: let a follower wait for raft to repeat its commit index",
		file: "cluster/internal/transport/send.go", old: "t.awaitRepeat(string(id), args)", new: "false",
		pkg: "cluster", test: "TestFollowerWithBacklog",
	},
}
