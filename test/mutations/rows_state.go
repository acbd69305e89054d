package main

// stateMutations break the replicated state, its versions and its clock.
var stateMutations = []mutation{
	{
		name: "run old scripts on the present interpreter",
		file: "fsm/script_run.go", old: "if !tx.since(Version2) {", new: "if false {",
		pkg: "fsm", test: "TestEntriesKeepTheirRules",
	}, {
		name: "forget a part of the state in a repair",
		file: "fsm/state.go", old: "to.formed = from.formed", new: "_ = from",
		pkg: "fsm", test: "TestParts",
	}, {
		name: "ignore an unknown field of a snapshot",
		file: "fsm/snapshot_restore.go", old: "err = ErrUnsupported", new: "err = nil",
		pkg: "fsm", test: "TestSnapshotOfLaterRelease",
	}, {
		name: "set the clock back before all that has expired is reaped",
		file: "fsm/machine_clock.go", old: "(next == 0 || next > m.clock)", new: "next >= 0",
		pkg: "fsm", test: "TestCorrectionBringsNothingBack",
	}, {
		name: "raise the version without a member that is down",
		file: "cluster/version.go", old: "if l == nil {\n\t\t\t\treturn 0", new: "if l == nil {\n\t\t\t\tcontinue",
		pkg: "cluster", test: "TestVersionRisesWhenAllMembersAllowNoRace",
	}, {
		name: "let commands of a later version into the log",
		file: "cluster/write.go", old: "if r.Read && !logsReads {", new: "if true {",
		pkg: "cluster", test: "TestNewerCommandsStayOutOfTheLog",
	}, {
		name: "run requests of an agent that was forgotten",
		file: "fsm/machine_apply.go", old: "return ErrorReply(errReplaced)", new: "from = &origin{total: new(int)}",
		pkg: "cluster", test: "TestForgottenAgent",
	}, {
		name: "let a command that panics leave its changes behind",
		file: "fsm/command_run.go", old: "m.rollback.rollback()", new: "m.rollback.end()",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "do not undo the changes of a large list",
		file: "fsm/rollback.go", old: "u.watch(v.owner)", new: "_ = v",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "fail to undo a hash that got its first deadline",
		file: "fsm/database.go", old: " && s.fieldDeadlines().heapPos >= 0", new: "",
		pkg: "fsm", test: "TestLimitInsideCommandIsUndone",
	}, {
		name: "charge nothing for converting a collection",
		file: "fsm/cost.go", old: "tx.visits(min(before.elements, after.elements))", new: "",
		pkg: "fsm", test: "TestWorkOfConversions",
	}, {
		name: "charge nothing for the steps of a pattern",
		file: "fsm/lua/pattern.go", old: "m.vm.Charge(m.steps)", new: "m.steps /= 20; m.vm.Charge(m.steps)",
		pkg: "fsm/lua", test: "TestLimitsBoundTime", slow: true,
	}, {
		name: "charge a script nothing for the collector's work",
		file: "fsm/lua/limits.go", old: "vm.collect(bytes)", new: "",
		pkg: "fsm", test: "TestScriptCharges",
	}, {
		name: "charge scripts of version 3 as those of version 4",
		file: "fsm/cost_limits.go", old: "l.Supplements = tx.since(Version4)", new: "l.Supplements = true",
		pkg: "fsm", test: "TestScriptCharges",
	}, {
		name: "let a set keep the width of an integer that it has lost",
		file: "fsm/set_commands.go", old: "s.ints.narrow()", new: "",
		pkg: "fsm", test: "TestRestoredMachineCountsTheSame",
	}, {
		name: "charge a flush for the watched keys that this node knows",
		file: "fsm/watch.go", old: "if !tx.since(Version4) {", new: "if true {",
		pkg: "fsm", test: "TestRestoredMachineCountsTheSame",
	}, {
		name: "let scripts write to the libraries",
		file: "fsm/lua/fields.go", old: "if t.readOnly {", new: "if false {",
		pkg: "fsm/lua", test: "TestEnvironmentNeverChanges",
	}, {
		name: "charge a script nothing for the values that its commands visit",
		file: "fsm/cost.go", old: "elementWork   = 60", new: "elementWork   = 1",
		pkg: "fsm", test: "TestScriptWork", slow: true,
	}, {
		name: "charge a script nothing for its reply",
		file: "fsm/script_value.go", old: "b.buf = r.vm.Grow(b.buf, length+64)", new: "",
		more: []edit{{"fsm/script_value.go", "panic(refusal{errLongReply})", ""}},
		pkg:  "fsm", test: "TestScriptLimits",
	}, {
		name: "charge nothing for the names of variables that a parser compares",
		file: "fsm/lua/expressions.go", old: "if p.visible[name] == 0 {", new: "if false {",
		pkg: "fsm/lua", test: "TestLimitsBoundTime", slow: true,
	}, {
		name: "compute with what the processor has for exp",
		file: "fsm/lua/math.go", old: "mathFunction(exp)", new: "mathFunction(math.Exp)",
		pkg: "fsm/lua", test: "TestSameOnEveryProcessor",
	}, {
		name: "let one entry do any amount of work",
		file: "fsm/machine_apply.go", old: "tx.limited && tx.work > maxEntryWork", new: "false",
		pkg: "fsm", test: "TestWorkOfEntry",
	}, {
		name: "keep watches for ever if there is a policy",
		file: "fsm/policy_touch_group.go", old: "(i == 0 || limit > 0)", new: "limit > 0",
		pkg: "fsm", test: "TestCommandsBesideTouches",
	}, {
		name: "take the key of SORT STORE for an option",
		file: "fsm/command_keys.go", old: "i++ // the key can have the name of an option\n\t\t\tat = i", new: "at = i + 1",
		pkg: "fsm", test: "TestSortStoreKey",
	}, {
		name: "skip the client sessions",
		file: "fsm/dedup.go", old: "if i, found := s.find(seq); found {", new: "if i, found := s.find(seq); found && false {",
		pkg: "cluster", test: "TestAppliedAfterLeadershipWasLost",
	}, {
		name: "run the reads of a group that was applied before",
		file: "fsm/machine_group_reads.go", old: "if _, answered := from.answered(seq); answered {", new: "if _, answered := from.answered(seq); answered && false {",
		pkg: "cluster", test: "TestAppliedAfterLeadershipWasLost",
	}, {
		name: "send a pipeline at once, however long the replies are",
		file: "fsm/machine_group.go", old: "if replyBytes >= limit {", new: "if false {",
		pkg: "resp", test: "TestLongMixedReplies",
	}, {
		name: "keep every long reply",
		file: "fsm/dedup.go", old: "if s.bytes >= maxSavedBytes {", new: "if false {",
		pkg: "fsm", test: "TestTooManyLongReplies",
	}, {
		name: "skip the client sessions, while everything breaks",
		file: "fsm/dedup.go", old: "if i, found := s.find(seq); found {", new: "if i, found := s.find(seq); found && false {",
		pkg: "test/sim", test: "TestSim", slow: true,
	}, {
		name: "apply twice after a restart: no client sessions in snapshots",
		file: "fsm/dedup.go", old: "for _, r := range replies {\n\t\t\te.Uint(r.seq)", new: "for _, r := range replies {\n\t\t\te.Uint(r.seq + 1<<40)",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "run what was given up",
		file: "fsm/dedup.go", old: "if seq <= s.lowWater {\n\t\treturn nil, true", new: "if seq <= s.lowWater {\n\t\treturn nil, false",
		pkg: "fsm", test: "TestDedup",
	}, {
		name: "take a request of a replaced incarnation",
		file: "fsm/machine_apply.go", old: "return ErrorReply(errReplaced)", new: "from = &origin{total: new(int)}",
		pkg: "fsm", test: "TestRequestCountsOnce",
	}, {
		name: "apply an entry before the late sync has ended",
		file: "cluster/raft_fsm.go", old: " || s.n.storage.WaitDurable(l.Index) != nil {", new: " {",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "drop a reap",
		file: "cluster/write_expire.go", old: "r.n.proposer.wantReap()", new: "",
		pkg: "cluster", test: "TestReapUnasked", slow: true,
	}, {
		name: "judge deadlines by a clock that goes back",
		file: "fsm/machine_apply.go", old: "m.clock = max(m.clock, at)", new: "m.clock = at",
		pkg: "fsm", test: "TestClockGoesForward",
	}, {
		name: "believe a clock that is an hour ahead",
		file: "cluster/clock.go", old: "min(max(c.own(), median-c.maxSkew/2), median+c.maxSkew/2)", new: "max(c.own(), median-c.maxSkew/2)",
		pkg: "test/sim", test: "TestWrongClock",
	}, {
		name: "be ready by the members that a snapshot knows",
		file: "cluster/ready.go", old: "if err := n.progress.wait(ctx, n.machine, point.index, 0); err != nil {\n\t\treturn fmt.Errorf(", new: "if err := error(nil); err != nil {\n\t\treturn fmt.Errorf(",
		more: []edit{{"cluster/member_list.go", ` && !n.beforeAdmission() && allowsDirectory(server, n.directory.id)`, ""}},
		pkg:  "cluster", test: "TestReadyWhenEmptied",
	}, {
		name: "compare no digests",
		file: "cluster/state_quarantine.go", old: "if c.index <= q.checked ||", new: "if true ||",
		pkg: "cluster", test: "TestDivergedFollower", slow: true,
	}, {
		name: "mend a state, and forget the log behind it",
		file: "cluster/state_repair.go", old: "fresh.Apply(l.Index, l.Data)", new: "fresh.Apply(l.Index, fsm.AppendCheck(nil, 0))",
		pkg: "cluster", test: "TestRepairReplays",
	}, {
		name: "one node applies an entry otherwise",
		file: "cluster/raft_fsm.go", old: "results := n.machine.ApplyWithReads(l.Index, l.Data, all)", new: "data := l.Data\n\tif n.identity.NodeID == \"n2\" && l.Index%500 == 0 {\n\t\tdata = fsm.AppendCheck(nil, 0)\n\t}\n\tresults := n.machine.ApplyWithReads(l.Index, data, all)",
		pkg: "test/sim", test: "TestSim", slow: true,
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
		name: "let a key end early that was touched",
		file: "fsm/policy_touch.go", old: "return asked > tx.now && deadline >= asked &&", new: "return asked > tx.now &&",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "let a key that was touched end later than the policy allows",
		file: "fsm/policy_touch.go", old: " && deadline <= tx.latest(key, asked)", new: "",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "give a key more time than the policy allows",
		file: "fsm/policy_touch.go", old: "case deadline >= asked:\n\t\treturn deadline", new: "case deadline >= asked:\n\t\treturn latest + 1",
		pkg: "fsm", test: "TestTouches",
	}, {
		name: "answer touches from a copy that may be old",
		file: "cluster/read.go", old: "\t}\n\treturn n.Read(ctx, calls, limit)", new: "\t}\n\treturn n.ReadLocal(ctx, calls, limit)",
		pkg: "cluster", test: "TestTouchSeesLatestWrites",
	}, {
		name: "set a policy that an older node does not know",
		file: "fsm/version.go", old: "case v < LatestVersion && cmd.needs(args) > v:", new: "case false:",
		pkg: "fsm", test: "TestCheckRequest",
	}, {
		name: "write snapshots that differ from those of an older node",
		file: "fsm/state.go", old: "oneField(len(all) > 0, all.encode)", new: "oneField(true, all.encode)",
		pkg: "fsm", test: "TestPoliciesInSnapshots",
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
		file: "fsm/eviction_access.go", old: "d.rollback.useChanges(d, b.slots[i])", new: "",
		pkg: "fsm", test: "TestPanicIsUndone",
	}, {
		name: "let one short command take all memory",
		file: "fsm/maxmemory.go", old: "|| bytes <= m.room()", new: "|| true",
		pkg: "fsm", test: "TestShortCommandTakesMuch",
	}, {
		name: "raise the limit of memory before all members are known",
		file: "cluster/maxmemory_nodes.go", old: "allKnown := len(nodes) == len(members)", new: "allKnown := true",
		pkg: "cluster", test: "TestNextMemoryLimit",
	}, {
		name: "take more memory while a snapshot has old values",
		file: "cluster/apply_backpressure.go", old: "for n.pauseLeft > 0 &&", new: "for false &&",
		pkg: "cluster", test: "TestPauseWhenMemoryIsShort",
	}, {
		name: "serve all groups that wait for an XADD in one entry",
		file: "fsm/blocking_streams.go", old: "if w.given >= maxGiven {", new: "if false {",
		pkg: "fsm", test: "TestOneEntryForManyGroups",
	},
}
