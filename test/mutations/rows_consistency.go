package main

// consistencyMutations let a write count twice or by half, a read go stale, or nodes disagree.
var consistencyMutations = []mutation{
	{
		name: "skip the client sessions",
		file: "fsm/dedup.go", old: "if i, found := s.find(seq); found {", new: "if i, found := s.find(seq); found && false {",
		pkg: "cluster", test: "TestAppliedAfterLeadershipWasLost",
	}, {
		name: "apply twice after a restart: no client sessions in snapshots",
		file: "fsm/dedup.go", old: "for _, r := range replies {\n\t\t\te.Uint(r.seq)", new: "for _, r := range replies {\n\t\t\te.Uint(r.seq + 1<<40)",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "run what was given up",
		file: "fsm/dedup.go", old: "if seq <= s.lowWater {\n\t\treturn retainedReply{}, true", new: "if seq <= s.lowWater {\n\t\treturn retainedReply{}, false",
		pkg: "fsm", test: "TestDedup",
	}, {
		name: "take a request of a replaced incarnation",
		file: "fsm/machine_apply.go", old: "return ErrorReply(errReplaced), FateReplaced", new: "return tx.runRequest(seq, request)",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "forget the low-water mark",
		file: "cluster/outbox/outbox.go", old: "return o.groups[0].first - 1", new: "return 0",
		pkg: "cluster/outbox", test: "TestLowWater",
	}, {
		name: "let an agent send requests with new ids to the next node",
		file: "cluster/agent/writes_send.go", old: `case isBroken(err), errcode.Has(err, "UNCERTAIN"):`,
		new: "case isBroken(err):\n\t\tu.outbox.NotRun(b.ID, nil)\n\t\tu.outbox.Register(0)\n\t\tu.secret = newSecret()\n\tcase errcode.Has(err, \"UNCERTAIN\"):",
		pkg: "test/sim", test: "TestPipelinesOfAgent",
	}, {
		name: "let an agent run slow reads of a pipeline behind its writes",
		file: "fsm/machine_logged_reads.go", old: "logged = group[:loggable]",
		new: "logged = slices.DeleteFunc(slices.Clone(group), func(r Request) bool { return !r.mayLog(v) })",
		pkg: "test/sim", test: "TestPipelinesOfAgent",
	}, {
		name: "let an agent use nodes of another cluster",
		file: "cluster/agent/identity.go", old: "if len(named) == len(f.addresses) &&", new: "if len(named) > 0 &&",
		pkg: "cluster/agent", test: "TestAgentStaysWithItsCluster",
	}, {
		name: "let an agent keep its ids in another cluster",
		file: "cluster/agent/writes_send.go", old: "if w.registeredIn != c.cluster {", new: "if false {",
		pkg: "cluster/agent", test: "TestRequestsOfOldCluster",
	}, {
		name: "answer reads locally",
		file: "cluster/internal/readindex/quorum.go", old: "if need == 0 || x.UnsafeLocalReads {", new: "if true {",
		pkg: "cluster", test: "TestDeposedLeaderServesNoRead",
	}, {
		name: "confirm leadership with an old answer",
		file: "cluster/internal/readindex/batch.go", old: "for _, ch := range batch {\n\t\t\t\tch <-", new: "b.mu.Lock()\n\t\t\tbatch = append(batch, b.waiting...)\n\t\t\tb.waiting = nil\n\t\t\tb.mu.Unlock()\n\t\t\tfor _, ch := range batch {\n\t\t\t\tch <-",
		pkg: "cluster/internal/readindex", test: "TestBatcherAsksAfterwards",
	}, {
		name: "read before an entry of the own term",
		file: "cluster/internal/readindex/quorum.go", old: "if x.Replica.AppliedTerm() != term {", new: "if false {",
		pkg: "cluster", test: "TestReadAfterElection",
	}, {
		name: "take the term of another election for the leader's",
		file: "cluster/internal/readindex/quorum.go", old: "r != nil && r.State() == raft.Leader && r.CurrentTerm() == term", new: "r != nil && r.State() == raft.Leader",
		pkg: "cluster/internal/readindex", test: "TestRequesterIsQuorum",
	}, {
		name: "read at a follower without waiting for the index",
		file: "cluster/internal/read/follower.go", old: "if r.Machine.Index() >= point.Index && !r.Replica.Quarantined() {\n\t\treplies", new: "if true {\n\t\treplies",
		pkg: "cluster", test: "TestWriteAnywhereReadEverywhere",
		more: []edit{{"cluster/internal/read/follower.go", "if due == 0 && index >= point.Index {", "if due == 0 {"}},
	}, {
		name: "backup: answer local reads during a restore",
		file: "cluster/internal/read/stale.go", old: "if r.awaitsSeed() {", new: "if false {",
		pkg: "cluster", test: "TestNobodyIsServedBeforeTheSeed",
	}, {
		name: "give stale reads to a Cluster client that sends READONLY",
		file: "resp/conn_commands.go", old: "explicit || !c.emulates()", new: "explicit || true",
		pkg: "test/e2e", test: "TestEmulatedClusterWithoutMajority",
	}, {
		name: "send entries after the end of the term",
		file: "cluster/internal/transport/send.go", old: "r.CurrentTerm() > args.Term", new: "false",
		pkg: "cluster/internal/transport", test: "TestDeposedLeaderSendsNoEntries",
	}, {
		name: "store a falling term behind the log",
		file: "cluster/internal/transport/check.go", old: "previousTerm := r.PrevLogTerm", new: "previousTerm := uint64(0)",
		pkg: "cluster", test: "TestImpossibleRequests",
	}, {
		name: "store a falling term inside a request",
		file: "cluster/internal/transport/check.go", old: "previousTerm = entry.Term", new: "",
		pkg: "cluster", test: "TestImpossibleRequests",
	}, {
		name: "answer a write before its invalidations",
		file: "resp/tracking_writes.go", old: "range upstreams {", new: "range upstreams[:0] {",
		pkg: "resp", test: "TestWriteAwaitsChanges",
	}, {
		name: "cache: ignore a change between a read and its key's arrival in the filter",
		file: "resp/changes_filter.go", old: "f.lastChange(key).Store(index)", new: "",
		pkg: "test/sim", test: "TestEventsInChangingFleet",
	}, {
		name: "cache: send an agent the keys that it does not track",
		file: "resp/changes_filter.go", old: "!filtered || ", new: "true || ",
		pkg: "test/sim", test: "TestCacheHearsOnlyOfItsKeys",
	}, {
		name: "cache: do not track the keys of a script",
		file: "resp/tracking_reads.go", old: " || r.isScripting()", new: "",
		pkg: "resp", test: "TestCopiesStayTracked",
	}, {
		name: "cache: do not track a read that may write",
		file: "resp/tracking_reads.go", old: "r.Flags&fsm.ReadOnly != 0", new: "r.Flags&(fsm.ReadOnly|fsm.MayReplicate) == fsm.ReadOnly",
		pkg: "resp", test: "TestCopiesStayTracked",
	}, {
		name: "cache: forget a key that changes ahead of its read",
		file: "resp/tracking.go", old: "t.remember(x) //", new: "//",
		pkg: "resp", test: "TestReadBehindChange",
	}, {
		name: "cache: do not track a blocking XREAD",
		file: "resp/blocking_streams.go", old: "c.subs.afterReply = c.track(", new: "// ",
		pkg: "resp", test: "TestReadBehindChange",
	}, {
		name: "cache: ignore a change of mode in a transaction",
		file: "resp/transaction_exec.go", old: "c.subs.trackingOptions() != options", new: "options == nil",
		pkg: "resp", test: "TestCopiesStayTracked",
	}, {
		name: "cache: redirect only to subscribers",
		file: "resp/conn.go", old: "c.openRedirectTarget()", new: "",
		pkg: "resp", test: "TestRedirectTargets",
	}, {
		name: "cache: redirect to a connection that has quit",
		file: "resp/tracking_send.go", old: "b.sock.isClosing() || ", new: "",
		pkg: "resp", test: "TestRedirectTargets",
	}, {
		name: "own changes: hide the sessions that a policy ends",
		file: "fsm/machine_authors.go", old: "clear(m.authors[first:])", new: "_ = first",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: hide a script from BCAST",
		file: "resp/tracking_own.go", old: "!mayRunScript(request)", new: "true || !mayRunScript(request)",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: report what a script writes despite NOLOOP",
		file: "resp/tracking_own.go", old: " || x.hidesAny)", new: ")",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: overlook a copy from before the pipeline",
		file: "resp/tracking.go", old: "x.using[key] |= readBeforeWrite", new: "",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: take the reads of a script to follow its writes",
		file: "resp/tracking_reads.go", old: "i <= lastWrite", new: "i < lastWrite",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: take the reads of a script to precede its writes",
		file: "resp/tracking_reads.go", old: "i >= firstWrite", new: "i > firstWrite",
		pkg: "resp", test: "TestOwnChanges",
	}, {
		name: "own changes: hide a write that is applied late",
		file: "resp/tracking_writes.go", old: "defer x.own.reset()", new: "",
		pkg: "resp", test: "TestLateOwnWrite",
	}, {
		name: "cache: let NOLOOP hide the changes of others",
		file: "resp/tracking_own.go", old: " && x.own.has(author)", new: "",
		pkg: "resp", test: "TestNoLoopDuringWrite",
	}, {
		name: "let a key end early that was touched",
		file: "fsm/policy_touch.go", old: "return asked > tx.now && deadline >= asked &&", new: "return asked > tx.now &&",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "answer touches from a copy that may be old",
		file: "cluster/internal/read/reader.go", old: "\t}\n\treturn r.Read(ctx, calls, fsm.", new: "\t}\n\treturn r.ReadLocal(ctx, calls, fsm.",
		pkg: "cluster", test: "TestTouchSeesLatestWrites",
	}, {
		name: "local touch: answer after a write through the same server",
		file: "resp/internal/grant/use.go", old: "u.invalidateGrant(u.table.slotOf(key))", new: "",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "a limit leaves half a transaction",
		file: "fsm/machine_transaction.go", old: "tx.rollback(before)", new: "_ = before; tx.m.rollback.end()",
		pkg: "fsm", test: "TestLimitUndoesTransaction",
	}, {
		name: "a staged transaction runs without one of its parts",
		file: "fsm/machine_staging.go", old: "uint64(len(own)) != r.Stage.Parts", new: "false",
		pkg: "fsm", test: "TestStagedTransactionFails",
	}, {
		name: "let a command that panics leave its changes behind",
		file: "fsm/command_run.go", old: "m.rollback.rollback()", new: "m.rollback.end()",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "set the clock back before all that has expired is reaped",
		file: "fsm/machine_clock.go", old: "(next == 0 || next > m.clock)", new: "next >= 0",
		pkg: "fsm", test: "TestCorrectionBringsNothingBack",
	}, {
		name: "evaluate deadlines by a clock that goes back",
		file: "fsm/machine_apply.go", old: "m.clock = max(m.clock, at)", new: "m.clock = at",
		pkg: "fsm", test: "TestClockGoesForward",
	}, {
		name: "let commands of a later version into the log",
		file: "cluster/internal/write/writer.go", old: "if r.Read && !logsReads {", new: "if true {",
		pkg: "cluster", test: "TestNewerCommandsStayOutOfTheLog",
	}, {
		name: "let a set keep the width of an integer that it has lost",
		file: "fsm/set_commands.go", old: "s.ints.Narrow()", new: "",
		pkg: "fsm", test: "TestRestoredMachineCountsTheSame",
	}, {
		name: "lead with a state that is not the majority's",
		file: "cluster/internal/leadership/watcher.go", old: "if known.Leader == w.NodeID && w.Replica.Quarantined() {", new: "if known.Leader == w.NodeID && w.Replica.Quarantined() && false {",
		pkg: "cluster", test: "TestDivergedLeader",
	}, {
		name: "answer from a state that is not the majority's",
		file: "cluster/internal/read/follower.go", old: "r.Machine.Index() >= point.Index && !r.Replica.Quarantined()", new: "r.Machine.Index() >= point.Index",
		pkg: "cluster", test: "TestDivergedStateAnswersNothing",
	}, {
		name: "answer a write from a state that is not the majority's",
		file: "cluster/internal/apply/fsm.go", old: "if a.Replica.Quarantined() {\n\t\tresults = nil", new: "if false {\n\t\tresults = nil",
		pkg: "cluster", test: "TestDivergedStateAnswersNothing",
	}, {
		name: "take the text of a script for a deferral",
		file: "cluster/outbox/group.go", old: "outcome == fsm.FateDeferred", new: "fsm.IsPutOff(reply)",
		pkg: "test/sim", test: "TestRepliesSteerNothing",
	}, {
		name: "lose the outcomes of retained replies in a snapshot",
		file: "fsm/dedup.go", old: "= outcomes.At(next)", new: "= FateUnstated",
		pkg: "fsm", test: "TestOutcomesAreRetained",
	},
}
