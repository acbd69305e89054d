package main

// mutation is a change that breaks a promise, and the test that has to notice.
type mutation struct {
	name     string
	file     string
	old, new string
	pkg      string
	test     string
	slow     bool // the test needs more than 40 seconds to notice it
}

var mutations = []mutation{
	{
		name: "let an agent send requests with new ids to the next node",
		file: "cluster/agent/writes.go", old: "u.agent.drop(c, err)\n", new: "u.agent.drop(c, err)\n\t\tu.outbox.NotRun(b.ID, nil)\n\t\tu.outbox.Register(0)\n",
		pkg: "test/sim", test: "TestPipelinesOfAgent",
	}, {
		name: "let an agent run slow reads of a pipeline behind its writes",
		file: "cluster/agent/writes.go", old: "break // all nodes would have to run it", new: "continue",
		pkg: "test/sim", test: "TestPipelinesOfAgent",
	}, {
		name: "run requests of an agent that was forgotten",
		file: "fsm/machine.go", old: "return ErrorReply(errReplaced)", new: "session = &clientSession{total: new(int)}",
		pkg: "cluster", test: "TestForgottenAgent",
	}, {
		name: "give an agent another number at each node",
		file: "cluster/write_agent.go", old: "nonce := agentNonce(user)", new: "nonce := uint64(time.Now().UnixNano())",
		pkg: "cluster", test: "TestAgentRegistersTwice",
	}, {
		name: "let a command that panics leave its changes behind",
		file: "fsm/machine_panic.go", old: "m.undo.rollback()", new: "m.undo.end()",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "do not undo the changes of a large list",
		file: "fsm/database_undo.go", old: "u.watch(v.owner)", new: "_ = v",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "charge nothing for the steps of a pattern",
		file: "fsm/lua/pattern.go", old: "m.vm.Charge(m.steps)", new: "m.vm.Charge(m.steps / 20)",
		pkg: "fsm/lua", test: "TestLimitsBoundTime",
	}, {
		name: "let scripts write to the libraries",
		file: "fsm/lua/fields.go", old: "if t.readOnly {", new: "if false {",
		pkg: "fsm/lua", test: "TestEnvironmentNeverChanges",
	}, {
		name: "charge a script nothing for the values that its commands visit",
		file: "fsm/work.go", old: "elementWork  = 60", new: "elementWork  = 1",
		pkg: "fsm", test: "TestScriptWork",
	}, {
		name: "charge a script nothing for its reply",
		file: "fsm/script_value.go", old: "{ b.buf = r.vm.Grow(b.buf, length+64) }", new: "{}",
		pkg: "fsm", test: "TestScriptLimits",
	}, {
		name: "replicate scripts that cannot be compiled",
		file: "resp/dispatch.go", old: "err := c.store.CheckScript(args)", new: "var err error",
		pkg: "resp", test: "TestScriptIsChecked",
	}, {
		name: "let the requests of clients that have gone fill a batch",
		file: "cluster/outbox/outbox.go", old: "o.waiting = slices.DeleteFunc(o.waiting, func(g *group) bool { return g.ended })", new: "",
		pkg: "cluster/outbox", test: "TestGoneClients",
	}, {
		name: "charge nothing for the names of variables that a parser compares",
		file: "fsm/lua/expressions.go", old: "if p.visible[name] == 0 {", new: "if false {",
		pkg: "fsm/lua", test: "TestLimitsBoundTime",
	}, {
		name: "compute with what the processor has for exp",
		file: "fsm/lua/math.go", old: "mathFunction(exp)", new: "mathFunction(math.Exp)",
		pkg: "fsm/lua", test: "TestSameOnEveryProcessor",
	}, {
		name: "let one entry do any amount of work",
		file: "fsm/machine.go", old: "tx.limited && tx.work > maxEntryWork", new: "false",
		pkg: "fsm", test: "TestWorkOfEntry",
	}, {
		name: "keep watches for ever if there is a policy",
		file: "fsm/policy_touch.go", old: "(i == 0 || limit > 0)", new: "limit > 0",
		pkg: "fsm", test: "TestCommandsBesideTouches",
	}, {
		name: "keep the input of idle connections in memory",
		file: "resp/conn.go", old: "clear(c.args)", new: "",
		pkg: "resp", test: "TestIdleConnectionsAreSmall",
	}, {
		name: "let clients of other machines in without a password",
		file: "resp/conn_open.go", old: "return !isLocal(client) && s.isOpen()", new: "return false && !isLocal(client) && s.isOpen()",
		pkg: "resp", test: "TestProtectedMode",
	}, {
		name: "count strangers as clients",
		file: "resp/conn_unauthenticated.go", old: "len(s.conns)-s.unauthenticated.Len() >= set.maxClients", new: "len(s.conns) >= set.maxClients",
		pkg: "resp", test: "TestStrangersHoldNoPlaces",
	}, {
		name: "let strangers stay",
		file: "resp/conn_unauthenticated.go", old: "time.AfterFunc(s.cfg.AuthTimeout, c.kill)", new: "time.AfterFunc(time.Hour, c.kill)",
		pkg: "resp", test: "TestStrangersAreCutOff", slow: true,
	}, {
		name: "give strangers memory for long commands",
		file: "resp/conn_read.go", old: "case !c.authenticated && c.w >= maxUnauthenticatedBytes:", new: "case false:",
		pkg: "resp", test: "TestStrangersHoldNoMemory",
	}, {
		name: "answer wrong passwords at once",
		file: "resp/acl_guesses.go", old: "sleep(ctx, g.wrong(address, user, time.Now()))", new: "g.wrong(address, user, time.Now())",
		pkg: "resp", test: "TestWrongPasswordsAreSlow",
	}, {
		name: "check the passwords of clients that do not wait",
		file: "resp/acl_guesses.go", old: "if wait == 0 {", new: "if wait < time.Hour {",
		pkg: "resp", test: "TestParallelGuesses", slow: true,
	}, {
		name: "believe old users after a start",
		file: "resp/conn_open.go", old: "!c.server.userState.current.Load(), \"\"", new: "false, \"\"",
		pkg: "resp", test: "TestProvisionalLogins",
	}, {
		name: "run what was forbidden since MULTI",
		file: "resp/transaction_commands.go", old: "c.dropForbidden(t)\n", new: "\n",
		pkg: "resp", test: "TestExecAfterWithdrawal",
	}, {
		name: "take the key of SORT STORE for an option",
		file: "fsm/command_keys.go", old: "i++ // the key can have the name of an option\n\t\t\tat = i", new: "at = i + 1",
		pkg: "fsm", test: "TestSortStoreKey",
	}, {
		name: "show /metrics to strangers",
		file: "cmd/node/http_access.go", old: "name, pass, command); err != nil {", new: "name, pass, command); err != nil && false {",
		pkg: "cmd/node", test: "TestHTTPUsers",
	}, {
		name: "keep a certificate that was replaced",
		file: "cmd/node/reload.go", old: "if failure == \"\" && slices", new: "if true || slices",
		pkg: "cmd/node", test: "TestReloaded",
	}, {
		name: "skip the client sessions",
		file: "fsm/client_sessions.go", old: "if i, found := s.find(seq); found {", new: "if i, found := s.find(seq); found && false {",
		pkg: "cluster", test: "TestAppliedAfterLeadershipWasLost",
	}, {
		name: "run the reads of a group that was applied before",
		file: "fsm/machine_group_reads.go", old: "if _, answered := session.answered(seq); answered {", new: "if _, answered := session.answered(seq); answered && false {",
		pkg: "cluster", test: "TestAppliedAfterLeadershipWasLost",
	}, {
		name: "give up reads that this node can still run",
		file: "cluster/outbox/group.go", old: "g.appliedBy <= index", new: "true",
		pkg: "cluster", test: "TestRepliesToGroupReads",
	}, {
		name: "send a pipeline at once, however long the replies are",
		file: "fsm/machine_group.go", old: "if replyBytes >= limit {", new: "if false {",
		pkg: "resp", test: "TestLongMixedReplies",
	}, {
		name: "keep every long reply",
		file: "fsm/client_sessions.go", old: "if s.bytes >= maxSavedBytes {", new: "if false {",
		pkg: "fsm", test: "TestTooManyLongReplies",
	}, {
		name: "make reads wait in a pause for writes",
		file: "resp/batch.go", old: "if !c.server.pause.on.Load() {", new: "if true {",
		pkg: "resp", test: "TestPauseBetweenReadsAndWrites",
	}, {
		name: "skip the client sessions, while everything breaks",
		file: "fsm/client_sessions.go", old: "if i, found := s.find(seq); found {", new: "if i, found := s.find(seq); found && false {",
		pkg: "test/sim", test: "TestSim",
	}, {
		name: "install a snapshot that arrives late",
		file: "cluster/raft_filter.go", old: "if n.hasSnapshot(request) {", new: "if false {",
		pkg: "cluster", test: "TestLateSnapshot",
	}, {
		name: "commit what nobody has shown to be the leader's",
		file: "cluster/raft_filter.go", old: "boundCommit(request)\n", new: "\n",
		pkg: "cluster", test: "TestUncommittedSuffix",
	}, {
		name: "let raft wait for the machine",
		file: "cluster/raft_filter.go", old: "min(request.LeaderCommitIndex, applied+maxUnapplied)", new: "request.LeaderCommitIndex",
		pkg: "cluster", test: "TestCommitInSteps", slow: true,
	}, {
		name: "leave a node that is back without entries",
		file: "cluster/raft_transport.go", old: "t.await(string(id))", new: "_ = t.await",
		pkg: "test/sim", test: "TestReturn",
	}, {
		name: "let a node lead that is far behind",
		file: "cluster/leader_ranking.go", old: "return a < b // a leader", new: "return first // a leader",
		pkg: "cluster", test: "TestBetterLog",
	}, {
		name: "apply twice after a restart: no client sessions in snapshots",
		file: "fsm/client_sessions.go", old: "for _, r := range replies {\n\t\t\te.Uint(r.seq)", new: "for _, r := range replies {\n\t\t\te.Uint(r.seq + 1<<40)",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "forget the low-water mark",
		file: "cluster/outbox/outbox.go", old: "return o.groups[0].first - 1", new: "return 0",
		pkg: "cluster/outbox", test: "TestLowWater",
	}, {
		name: "run what was given up",
		file: "fsm/client_sessions.go", old: "if seq <= s.lowWater {\n\t\treturn nil, true", new: "if seq <= s.lowWater {\n\t\treturn nil, false",
		pkg: "fsm", test: "TestClientSessions",
	}, {
		name: "take a request of a replaced incarnation",
		file: "fsm/machine.go", old: "return ErrorReply(errReplaced)", new: "session = &clientSession{total: new(int)}",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "answer reads locally",
		file: "cluster/read_quorum.go", old: "if need == 0 || n.config.UnsafeLocalReads {", new: "if true {",
		pkg: "test", test: "TestPausedLeaderServesNoStaleRead",
	}, {
		name: "confirm leadership with an old answer",
		file: "cluster/read_batch.go", old: "for _, ch := range batch {\n\t\t\t\tch <-", new: "b.mu.Lock()\n\t\t\tbatch = append(batch, b.waiting...)\n\t\t\tb.waiting = nil\n\t\t\tb.mu.Unlock()\n\t\t\tfor _, ch := range batch {\n\t\t\t\tch <-",
		pkg: "cluster", test: "TestBatcherAsksAfterwards",
	}, {
		name: "read before an entry of the own term",
		file: "cluster/read_quorum.go", old: "if n.appliedTerm.Load() != term {", new: "if false {",
		pkg: "cluster", test: "TestReadAfterElection",
	}, {
		name: "take the term of another election for the leader's",
		file: "cluster/read_quorum.go", old: "r.State() == raft.Leader && r.CurrentTerm() == term && ", new: "r.State() == raft.Leader && ",
		pkg: "cluster", test: "TestAskerIsQuorum",
	}, {
		name: "read at a follower without waiting for the index",
		file: "cluster/read.go", old: "if n.machine.Index() >= point.index && !n.quarantine.on() {\n\t\treplies", new: "if true {\n\t\treplies",
		pkg: "cluster", test: "TestWriteAnywhereReadEverywhere",
	}, {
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
		name: "delay the follower that a commit waits for",
		file: "cluster/raft_pacing.go", old: "entry.Index > commitIndex || ", new: "",
		pkg: "cluster", test: "TestPacing",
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
		file: "cluster/storage/log_late_sync.go", old: "if l.leads == nil || !l.leads() {", new: "if l.leads == nil {",
		pkg: "cluster/storage", test: "TestSyncedLate",
	}, {
		name: "apply an entry before the late sync has ended",
		file: "cluster/raft_fsm.go", old: " || s.n.storage.WaitDurable(l.Index) != nil {", new: " {",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "tell followers of a commit before the late sync has ended",
		file: "cluster/raft_transport.go", old: "args.LeaderCommitIndex = min(args.LeaderCommitIndex, t.storage.Durable())", new: "",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "answer another node during a late sync",
		file: "cluster/raft_filter.go", old: "n.storage.WaitDurable(math.MaxUint64)", new: "n.storage.WaitDurable(min(0, math.MaxUint64))",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "count an entry as logged during its late sync",
		file: "cluster/leader_ranking.go", old: "min(r.LastIndex(), n.storage.Durable())", new: "r.LastIndex()",
		pkg: "cluster", test: "TestLeaderSyncsLate",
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
		file: "cluster/storage/health.go", old: "if err := l.late.lock(); err != nil {\n\t\treturn err\n\t}\n\tdefer l.late.unlock()\n", new: "",
		pkg: "cluster/storage", test: "TestOneWriteAtATime",
	}, {
		name: "go on after a late sync has failed",
		file: "cluster/storage/log_late_sync.go", old: "l.health.Fatal(l.err)", new: "_ = l.err",
		pkg: "cluster/storage", test: "TestLateSyncFails",
	}, {
		name: "take what a killed process has written for stored",
		file: "cluster/storage/log_files.go", old: "return file, file.Datasync()", new: "return file, nil",
		pkg: "cluster/storage", test: "TestSyncedAtStart",
	}, {
		name: "drop a reap",
		file: "cluster/write_expire.go", old: "r.n.proposer.wantReap()", new: "",
		pkg: "cluster", test: "TestReapUnasked", slow: true,
	}, {
		name: "judge deadlines by a clock that goes back",
		file: "fsm/machine.go", old: "m.clock = max(m.clock, at)", new: "m.clock = at",
		pkg: "fsm", test: "TestClockGoesForward",
	}, {
		name: "believe a clock that is an hour ahead",
		file: "cluster/clock.go", old: "min(max(c.own(), median-c.maxSkew/2), median+c.maxSkew/2)", new: "max(c.own(), median-c.maxSkew/2)",
		pkg: "test/sim", test: "TestWrongClock",
	}, {
		name: "stand against a leader that lives",
		file: "cluster/leader_crash.go", old: "if !n.provenDead(broken) {\n\t\treturn", new: "if !n.provenDead(broken) {\n\t\tn.campaign(leader, term)\n\t\treturn",
		pkg: "cluster", test: "TestBrokenLinksToLivingLeader",
	}, {
		name: "stand against a leader of the same term",
		file: "cluster/leader_election.go", old: "r.State() == raft.Leader || leader != \"\" && string(leader) != dead {", new: "false && leader != \"\" {",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "stand twice in a term",
		file: "cluster/leader_election.go", old: "if n.campaigned.Swap(term) == term {", new: "if n.campaigned.Swap(term) == term && false {",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "a non-voter stands",
		file: "cluster/leader_election.go", old: "r.CurrentTerm() < term || !n.isVoter() ||", new: "r.CurrentTerm() < term ||",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "stand beside the best log",
		file: "cluster/leader_election.go", old: "if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() {", new: "if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() && false {",
		pkg: "cluster", test: "TestCrashedLeaderOnSlowNetwork",
	}, {
		name: "replace a leader that one follower does not hear",
		file: "cluster/leader_silence.go", old: "if !n.silence.isSilent(leader, n.raft().LastContact()) {", new: "if false {",
		pkg: "cluster", test: "TestUnheardByOne",
	}, {
		name: "take a busy or slow network for silence",
		file: "cluster/leader_silence.go", old: "min(max(2*s.longestGap, 3*s.timeout/4+s.roundTrip), s.timeout)", new: "s.timeout / 2",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "take the time that this process stood still for silence",
		file: "cluster/leader_silence.go", old: "min(now.Sub(s.checked), 2*s.timeout/silenceChecks)", new: "now.Sub(s.checked)",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "wait for silence when a process is gone",
		file: "cluster/leader_crash.go", old: "case errors.Is(err, syscall.ECONNREFUSED):\n\t\t\treturn true", new: "case errors.Is(err, syscall.ECONNREFUSED):\n\t\t\treturn false",
		pkg: "test/sim", test: "TestPauses",
	}, {
		name: "leave without handing over",
		file: "cluster/node.go", old: "if err := n.transferWithin(n.config.ElectionTimeout); err != nil {", new: "if err := error(nil); err != nil {",
		pkg: "test/sim", test: "TestPauses",
	}, {
		name: "leave a full segment the last one",
		file: "cluster/storage/log_rotation.go", old: "if err == nil && !sealed {", new: "if true || !sealed {",
		pkg: "cluster/storage", test: "TestUnfinishedRotation",
	}, {
		name: "catch up before everybody else",
		file: "cluster/raft_filter.go", old: "if request.LeaderCommitIndex > 0 {", new: "if true {",
		pkg: "cluster", test: "TestCatchUpPriority",
	}, {
		name: "believe a damaged list of members",
		file: "cluster/storage/snapshot_files.go", old: "err = checkMeta(disk, s.dir, data)", new: "_ = checkMeta",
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
		file: "cluster/storage/identity.go", old: "id.Sum != id.sum()", new: "false",
		pkg: "cluster/storage", test: "TestDamagedIdentity",
	}, {
		name: "compare what only a snapshot has",
		file: "cluster/raft_filter.go", old: "n.skipSnapshotted(request)", new: "_ = n.skipSnapshotted",
		pkg: "cluster", test: "TestStaleSuffixBehindSnapshot",
	}, {
		name: "leave the log that raft could not clear",
		file: "cluster/raft_filter.go", old: "n.storage.DropApplied(applied)", new: "n.storage.Log.FirstIndex()",
		pkg: "cluster", test: "TestStaleSuffixBehindSnapshot",
	}, {
		name: "say nothing of a disk without room for a snapshot",
		file: "cluster/storage/storage.go", old: "if !s.snapshotHadNoRoom.Swap(false) && !s.health.IsFull() {", new: "if !s.health.IsFull() {",
		pkg: "cluster", test: "TestNoRoomForSnapshot", slow: true,
	}, {
		name: "notice silence later after having led",
		file: "cluster/leader_silence.go", old: "case leader == \"\" || leader != s.leader:", new: "case leader != s.leader:",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "serve a damaged snapshot",
		file: "cluster/storage/snapshot_files.go", old: "case bytes.Equal(sum.bytes(), meta.CRC):", new: "case true || bytes.Equal(sum.bytes(), meta.CRC):",
		pkg: "cluster", test: "TestDamagedSnapshot",
	}, {
		name: "count the vote of a voter whose disk was emptied",
		file: "cluster/member_admit.go", old: "if known && server.Suffrage == raft.Voter {", new: "if known && server.Suffrage == raft.Voter && false {",
		pkg: "test", test: "TestEmptiedNodeDoesNotVote",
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
		name: "be ready by the members that a snapshot knows",
		file: "cluster/operations.go", old: "if err := n.progress.wait(ctx, n.machine, point.index, 0); err != nil {\n\t\treturn fmt.Errorf(", new: "if err := error(nil); err != nil {\n\t\treturn fmt.Errorf(",
		pkg: "cluster", test: "TestReadyWhenEmptied",
	}, {
		name: "take damage for the end of the log",
		file: "cluster/storage/log_segments.go", old: "later > 0 {", new: "later > 0 && false {",
		pkg: "cluster", test: "TestDamagedLog",
	}, {
		name: "leave it to the kernel when to send once more",
		file: "cluster/bus_delivery_linux.go", old: "conn.(syscall.Conn); ok {", new: "conn.(syscall.Conn); ok && false {",
		pkg: "test/chaos", test: "TestHealedWire", slow: true,
	}, {
		name: "lead on with a disk that has stalled",
		file: "cluster/leader_disk.go", old: "err = n.electSuccessor(r, others, need, number, stalledFor)", new: "_ = stalledFor",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "hand over although all disks have stalled",
		file: "cluster/leader_disk.go", old: "if err := n.storage.Probe(); err != nil {", new: "if err := error(nil); err != nil {",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "do not ask others who leads while the disk has stalled",
		file: "cluster/leader_tracker.go", old: "if other := n.diskMonitor.otherLeader.Load(); other != nil {", new: "if other := n.diskMonitor.otherLeader.Load(); false {",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "hand over to a node whose clock is off",
		file: "cluster/leader_ranking.go", old: "case clock != bestClock:", new: "case false:",
		pkg: "cluster", test: "TestFullDiskHandsOverOnce",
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
		name: "write where there is no room for the next segment",
		file: "cluster/storage/log_files.go", old: "f.reportRoom(f.prepare())", new: "f.prepare()",
		pkg: "test/sim", test: "TestFullDisk",
	}, {
		name: "compare no digests",
		file: "cluster/state_quarantine.go", old: "if c.index <= q.checked ||", new: "if true ||",
		pkg: "cluster", test: "TestDivergedFollower", slow: true,
	}, {
		name: "lead with a state that is not the majority's",
		file: "cluster/leader_tracker.go", old: "if known.leader == n.identity.NodeID && n.quarantine.on() {", new: "if known.leader == n.identity.NodeID && n.quarantine.on() && false {",
		pkg: "cluster", test: "TestDivergedLeader",
	}, {
		name: "answer from a state that is not the majority's",
		file: "cluster/read.go", old: "n.machine.Index() >= point.index && !n.quarantine.on()", new: "n.machine.Index() >= point.index",
		pkg: "cluster", test: "TestDivergedFollower",
	}, {
		name: "mend a state, and forget the log behind it",
		file: "cluster/state_repair.go", old: "fresh.Apply(l.Index, l.Data)", new: "fresh.Apply(l.Index, fsm.AppendCheck(nil, 0))",
		pkg: "cluster", test: "TestRepairReplays",
	}, {
		name: "one node applies an entry otherwise",
		file: "cluster/raft_fsm.go", old: "results := n.machine.ApplyWithReads(l.Index, l.Data, all)", new: "data := l.Data\n\tif n.identity.NodeID == \"n2\" && l.Index%500 == 0 {\n\t\tdata = fsm.AppendCheck(nil, 0)\n\t}\n\tresults := n.machine.ApplyWithReads(l.Index, data, all)",
		pkg: "test/sim", test: "TestSim",
	}, {
		name: "forget a node that runs",
		file: "cluster/member_forget.go", old: "case n.peers.link(id) != nil:", new: "case false:",
		pkg: "cluster", test: "TestForget",
	}, {
		name: "take back a forgotten node with what it had",
		file: "cluster/bus.go", old: "case n.isForgotten(h):", new: "case false:",
		pkg: "cluster", test: "TestForget", slow: true,
	}, {
		name: "start a node that is recovered by half",
		file: "cluster/storage/identity.go", old: "case id.Replaces != \"\":", new: "case false:",
		pkg: "cluster", test: "TestInterruptedRecover",
	}, {
		name: "remove new files that the node may need already",
		file: "cluster/storage/recovery.go", old: "if r.Identity.Replaces == \"\" {\n\t\terr = r.dropWork()", new: "if true {\n\t\terr = r.dropWork()",
		pkg: "cluster", test: "TestUncertainRecover",
	}, {
		name: "take back a node of a lost cluster",
		file: "cluster/bus.go", old: "case IsReplaced(h.ClusterID, mine):", new: "case false:",
		pkg: "test", test: "TestRecover",
	}, {
		name: "take a node with another secret",
		file: "cluster/peertls/secret.go", old: "if !ok || !accepted[string(key)] {", new: "if !ok || len(key) == 0 {",
		pkg: "cluster/peertls", test: "TestSecrets",
	}, {
		name: "take a node with a certificate of any CA",
		file: "cluster/peertls/certificate.go", old: "_, err := verify(peer, at)\n\t\treturn err", new: "return nil",
		pkg: "cluster/peertls", test: "TestCertificates",
	}, {
		name: "keep the connections of a node whose secret was removed",
		file: "cluster/bus_secure.go", old: "if present == c.accepted.Load() {", new: "if true {",
		pkg: "cluster", test: "TestRemovedSecret", slow: true,
	}, {
		name: "end connections whose certificate has expired since",
		file: "cluster/bus_secure.go", old: "ConnectionState(), c.began)", new: "ConnectionState(), time.Now())",
		pkg: "cluster", test: "TestExpiredCertificate",
	}, {
		name: "believe the last term",
		file: "cluster/raft_check.go", old: "if number > maxNumber {", new: "if number > maxNumber && false {",
		pkg: "cluster", test: "TestImpossibleRequests",
	}, {
		name: "store what does not decode",
		file: "cluster/raft_check.go", old: "return fsm.CheckEntry(entry.Data)", new: "_ = fsm.CheckEntry\n\t\treturn nil",
		pkg: "cluster", test: "TestImpossibleRequests",
	}, {
		name: "store members without a voter",
		file: "cluster/raft_check.go", old: "if voters == 0 {", new: "if false {",
		pkg: "cluster", test: "TestImpossibleRequests",
	}, {
		name: "believe the length of a frame",
		file: "cluster/bus_link.go", old: "if size > most(header[4]) {", new: "if false {",
		pkg: "cluster", test: "TestAnnouncedFrame",
	}, {
		name: "do without TLS where others can reach the node",
		file: "cmd/node/credentials.go", old: "case isLoopback(bus):", new: "case true:",
		pkg: "cmd/node", test: "TestPlainOnlyOnLoopback",
	}, {
		name: "replace a secret that another node has just made",
		file: "cmd/node/credentials.go", old: "err = os.Link(unfinished.Name(), file)", new: "err = os.Rename(unfinished.Name(), file)",
		pkg: "cmd/node", test: "TestMakeSecret",
	}, {
		name: "keep a snapshot that cannot be restored",
		file: "cluster/raft_filter.go", old: "rpc.Reader = &checkedSnapshot{Reader: rpc.Reader}\n", new: "_ = checkedSnapshot{}\n",
		pkg: "cluster", test: "TestMalformedSnapshot",
	}, {
		name: "let a key end early that was touched",
		file: "fsm/policy_touch.go", old: "return asked > tx.now && s.deadline >= asked &&", new: "return asked > tx.now &&",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "let a key that was touched end later than the policy allows",
		file: "fsm/policy_touch.go", old: " && s.deadline <= tx.latest(key, asked)", new: "",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "give a key more time than the policy allows",
		file: "fsm/policy_touch.go", old: "case s.deadline >= asked:\n\t\treturn s.deadline", new: "case s.deadline >= asked:\n\t\treturn latest + 1",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "answer touches from a copy that may be old",
		file: "cluster/operations.go", old: "return n.Read(ctx, calls, limit)", new: "return n.ReadLocal(ctx, calls, limit)",
		pkg: "cluster", test: "TestTouchSeesLatestWrites",
	}, {
		name: "set a policy that an older node does not know",
		file: "resp/policy_commands.go", old: "know < members", new: "know < 0",
		pkg: "resp", test: "TestPolicyNeedsAllNodes",
	}, {
		name: "write snapshots that differ from those of an older node",
		file: "fsm/snapshot_write.go", old: "if len(s.policies) > 0 {", new: "if true {",
		pkg: "fsm", test: "TestPoliciesInSnapshots",
	}, {
		name: "give way on a busy machine for ever",
		file: "cluster/raft_priority.go", old: "return time.Since(n.behindSince) < longestWay", new: "return true",
		pkg: "cluster", test: "TestCatchUpPriority",
	}, {
		name: "count the use of keys in the order of a map",
		file: "fsm/tx.go", old: "s := tx.peek(db, key); return", new: "s := tx.lookupIn(db, key); return",
		pkg: "fsm", test: "TestSwapIsNoUse",
	}, {
		name: "charge a script only for values that this node copies",
		file: "fsm/string_edit.go", old: "tx.stores(len(key), stringMemory(b))", new: "",
		pkg: "fsm", test: "TestScriptLimitsAfterSnapshot",
	}, {
		name: "leave out of a snapshot when keys were used",
		file: "fsm/snapshot_write.go", old: "if s.used != 0 {", new: "if false {",
		pkg: "fsm", test: "TestEvictionAgrees",
	}, {
		name: "do not undo that a key was used",
		file: "fsm/memory_use.go", old: "d.undo.useChanges(d, b.slots[i])", new: "",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "let one short command take all memory",
		file: "fsm/memory.go", old: "|| bytes <= m.room()", new: "|| true",
		pkg: "fsm", test: "TestShortCommandTakesMuch",
	}, {
		name: "pass on entries to the machine however long they are",
		file: "cluster/raft_filter.go", old: "n.storage.LastWithin(applied, last, maxUnappliedBytes)", new: "last",
		pkg: "cluster", test: "TestCommitInStepsOfBytes",
	}, {
		name: "raise the limit of memory before all members are known",
		file: "cluster/memory_share.go", old: "allKnown := len(nodes) == len(members)", new: "allKnown := true",
		pkg: "cluster", test: "TestNextMemoryLimit",
	}, {
		name: "take more memory while a snapshot has old values",
		file: "cluster/memory_pause.go", old: "for n.pauseLeft > 0 &&", new: "for false &&",
		pkg: "cluster", test: "TestPauseWhenMemoryIsShort",
	}, {
		name: "serve all groups that wait for an XADD in one entry",
		file: "fsm/waiters_streams.go", old: "if w.given >= maxGiven {", new: "if false {",
		pkg: "fsm", test: "TestOneEntryForManyGroups",
	}, {
		name: "answer CLIENT KILL while the client still waits",
		file: "resp/client_kill.go", old: "b := other.blocked.Load(); b != nil {", new: "b := other.blocked.Load(); false {",
		pkg: "resp", test: "TestKillWaitingClient",
	},
}
