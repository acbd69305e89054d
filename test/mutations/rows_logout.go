package main

// logoutMutations let a session outlive its end, or end one that should live.
var logoutMutations = []mutation{
	{
		name: "session fence: let a late write through",
		file: "fsm/session_writes.go", old: "k.dropped = m.sessions.holds && use&changesKey != 0 && (tx.refusesImport(k, use) || tx.drops(k, use))", new: "k.dropped = false",
		pkg: "fsm", test: "TestSessionModel",
	}, {
		name: "session fence: set none when an overwrite logs out",
		file: "fsm/session_writes.go", old: "m.fence(k.db, k.rule, k.old, 0)", new: "",
		pkg: "fsm", test: "TestSessionModel",
	}, {
		name: "session fence: let a late write change the value in place",
		file: "fsm/session_writes.go", old: "d.share(s, m.epoch)", new: "",
		pkg: "fsm", test: "TestLateWriteLeavesNoTrace",
	}, {
		name: "session fence: let an unreadable value through",
		file: "fsm/session/fences.go", old: "case f.Readable && w.Unreadable:", new: "case f.Readable && w.Unreadable && w.Creates && !w.Creates:",
		pkg: "fsm", test: "TestFlowsWithRaces",
	}, {
		name: "session fence: forget the user before a switch",
		file: "fsm/session_writes.go", old: "m.addDormantFence(k.db, k.rule, k.old)", new: "",
		pkg: "fsm", test: "TestFlowsWithRaces",
	}, {
		name: "fencing tokens: take any token for a new login",
		file: "fsm/session/fences.go", old: " && w.Mark.Number >= f.Since:", new: ":",
		pkg: "fsm", test: "TestFlowsWithRaces",
	}, {
		name: "fencing tokens: keep an old token after a logout",
		file: "fsm/session_marks.go", old: "if k.mark.IsLogin() || k.mark.Mark == 0 && loginNeedsIt {", new: "if k.mark.Mark == 0 && loginNeedsIt {",
		pkg: "test/detection", test: "TestGeneratedBehaviours",
	}, {
		name: "fencing tokens: leave a dropped login its id",
		file: "fsm/session_writes.go", old: "tx.releaseIDForLogin(k)", new: "",
		pkg: "fsm", test: "TestFlowsWithRaces",
	}, {
		name: "descent: let a revoked mark through under a new id",
		file: "fsm/session_fences.go", old: "k.cause == session.Passes && k.isRevoked {", new: "false {",
		pkg: "fsm", test: "TestEndedSessionGetsNoNewID",
	}, {
		name: "descent: miss a session between two ids",
		file: "fsm/session_import_guard.go", old: "tx.m.addRevocation(f, prefix, db)", new: "",
		pkg: "fsm", test: "TestEndedSessionGetsNoNewID",
	}, {
		name: "descent: end the later ids of the kept session",
		file: "fsm/session/revocations.go", old: " || mark == v.Kept || mark.IsOf(v.Except)", new: "",
		pkg: "fsm", test: "TestEndedSessionGetsNoNewID",
	}, {
		name: "descent: spare an impersonation",
		file: "fsm/session_revoke.go", old: "found = tx.appendHeirs(found, &f, args)", new: "",
		pkg: "fsm", test: "TestRevokeEndsImpersonation",
	}, {
		name: "descent: cross a logout",
		file: "fsm/session_descent.go", old: "trustsNames := !isAfterLogout && ", new: "trustsNames := (isAfterLogout || true) && ",
		pkg: "fsm", test: "TestRevokeEndsImpersonation",
	}, {
		name: "marks: drop a login without one",
		file: "fsm/session_fences.go", old: " || k.mark.Mark == 0 && w.MayLogIn && !k.rule.Observes", new: "",
		pkg: "test/detection", test: "TestGeneratedBehaviours",
	}, {
		name: "marks: count no loss",
		file: "fsm/session/history_habits.go", old: "return h.Lost >= leastCount && ", new: "return false && ",
		pkg: "test/detection", test: "TestGeneratedBehaviours",
	}, {
		name: "session trial: let its fences drop a login afterwards",
		file: "fsm/session_fences.go", old: "f.Blind = blind", new: "",
		pkg: "fsm", test: "TestFlowsAcrossTrials",
	}, {
		name: "session index: keep a change that was undone",
		file: "fsm/session/index.go", old: "undo(func() { x.delete(r.ID) })", new: "",
		pkg: "fsm", test: "TestSessionModel",
	}, {
		name: "session index: take an unreadable value for a logout",
		file: "fsm/session/record.go", old: "case r.Unreadable:", new: "case r.Unreadable && r.User == Nobody:",
		pkg: "fsm", test: "TestFence",
	}, {
		name: "session index: revoke before all keys are indexed",
		file: "fsm/session_commands.go", old: "Pass.Incomplete && (", new: "Pass.Incomplete && f.handle != nil && (",
		pkg: "fsm", test: "TestBackgroundIndexing",
	}, {
		name: "large revoke of version 7: answer after the first walk",
		file: "fsm/legacy_v7_revoke.go", old: "!j.checking && (wasOneStep || !j.found)", new: "!j.checking && (wasOneStep || j.walks == 0)",
		pkg: "fsm", test: "TestLargeRevokeModel",
	}, {
		name: "large revoke of version 7: miss a renamed session",
		file: "fsm/session_writes.go", old: "tx.m.noteMoveV7(source.old)", new: "",
		pkg: "fsm", test: "TestLargeRevokeFollowsRename",
	}, {
		name: "large revoke: let the connection's next command overtake it",
		file: "resp/batch.go", old: " || b.jobs != mayBeJob", new: "",
		pkg: "test/sim", test: "TestCommandWaitsForLargeRevoke",
	}, {
		name: "mass expiry: reap no more than a fixed number of keys for an entry's writes",
		file: "fsm/machine_reap.go", old: "r.spent < reapBudget+tx.work/callWork", new: "r.spent < reapBudget",
		pkg: "fsm", test: "TestMassExpiry",
	}, {
		name: "session lifetime: count from the last write",
		file: "fsm/session_writes.go", old: "k.id, min(k.next.Began, now)", new: "k.id, now",
		pkg: "fsm", test: "TestLifetime",
	}, {
		name: "session lifetime: set no fence at its end",
		file: "fsm/session_endings.go", old: "r.Limit == session.Lifetime || ", new: "",
		pkg: "fsm", test: "TestLifetime",
	}, {
		name: "session idle: answer a read before the log has it",
		file: "cluster/internal/read/sessions.go", old: "len(group) > 0 {", new: "len(group) < 0 {",
		pkg: "cluster", test: "TestReadsThatPostponeAreCommitted",
	}, {
		name: "scan: accept a session with a damaged end",
		file: "fsm/session/scan/scan.go", old: "if !s.finished() {", new: "if false {",
		pkg: "fsm/session/scan", test: "TestRealValues",
	}, {
		name: "session idle: count a logged read under NO-TOUCH",
		file: "fsm/entry.go", old: "Call{NoTouch: r.NoTouch}", new: "Call{}",
		pkg: "test/sim", test: "TestUseOfSessionIgnoresPath",
	}, {
		name: "undo: bring sessions back without their records",
		file: "fsm/undo.go", old: "key.Record = session.Past{Record: record, Seen: seen}.Encode()", new: "_, _ = record, seen",
		pkg: "test/sim", test: "TestUndo",
	}, {
		name: "undo: succeed although fences keep sessions out",
		file: "cmd/node/transfer/undo.go", old: "case u.Deletion.First == 0, r.target.TakesUndo():", new: "case true:",
		pkg: "test/backups", test: "TestUndoOfADeletionBeforeVersion9FailsAtFences",
	}, {
		name: "undo: miss the logouts that are not archived yet",
		file: "cmd/node/backups/undo.go", old: "if !awaitsMarker || u.marker == nil", new: "if true || u.marker == nil",
		pkg: "cmd/node/backups", test: "TestUndoReadsWhatIsNotArchivedYet",
	}, {
		name: "import: ignore the history",
		file: "fsm/session_import_guard.go", old: "return revives, len(causes) > 0 && !revives", new: "return false, false",
		pkg: "fsm", test: "TestImportsAtRandom",
	}, {
		name: "import: record no revoke of a missing session",
		file: "fsm/session_import_guard.go", old: "tx.m.record(e)\n", new: "\n",
		pkg: "fsm", test: "TestImportRevivesNoSession",
	}, {
		name: "restore: revive the sessions that were revoked after the point",
		file: "cmd/node/restore_revocations.go", old: "m.RepeatRevokes(later.sessions.WithoutMistake(m))", new: "m.RepeatRevokes(fsm.Revokes{})",
		pkg: "test/backups", test: "TestLeftOverRestorePoint",
	}, {
		name: "first start: form an empty cluster beside backups",
		file: "cmd/node/backups/first_start.go", old: "if len(backups) == 0 ||", new: "if true ||",
		pkg: "test/backups", test: "TestOperator",
	}, {
		name: "first start: follow restore settings that are left over",
		file: "cmd/node/backups/first_start.go", old: "s.Restore != nil && !isLeftOver", new: "s.Restore != nil",
		pkg: "test/backups", test: "TestLeftOverRestorePoint",
	}, {
		name: "recover: discard newer backups",
		file: "cmd/node/internal/tools/recover.go", old: "if areNewer && !r.Discard {", new: "if false {",
		pkg: "test/backups", test: "TestRecoveryBesideNewerBackups",
	}, {
		name: "undo: overlook the revokes after a flush",
		file: "fsm/undo_shadow.go", old: `(c.Container == "SESSION" || c.Container == "POLICY")`, new: `c.Container == "POLICY"`,
		pkg: "test/sim", test: "TestUndo",
	},
}
