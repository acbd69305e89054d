package main

// fullStoreMutations let a full store log users out, refuse a logout, or grow without a bound.
var fullStoreMutations = []mutation{
	{
		name: "full store: unreadable sessions count as anonymous",
		file: "fsm/session/eviction.go", old: "r.User == Nobody && !r.Unreadable &&", new: "r.User == Nobody &&",
		pkg: "test/sim", test: "TestFullStore",
	}, {
		name: "full store: a record of earlier policies is trusted",
		file: "fsm/eviction_anonymous.go", old: "if index.Pass.Pending(victim.Hash) {", new: "if false {",
		pkg: "fsm", test: "TestChangedPathEvictsNoUser",
	}, {
		name: "full store: reads do not keep a cart",
		file: "fsm/eviction_anonymous.go", old: "r.Unread || r.Used < int64(now", new: "r.Unread || false && r.Used < int64(now",
		pkg: "fsm", test: "TestCartSurvivesCrawlerWithCookie",
	}, {
		name: "full store: ANONYMOUS unread evicts sessions that were read",
		file: "fsm/session/eviction.go", old: "r.EvictsUnread && record.Unread)", new: "r.EvictsUnread)",
		pkg: "fsm", test: "TestUnreadKeepsSessionsInDoubt",
	}, {
		name: "full store: a young session goes in place of an old one",
		file: "fsm/eviction_anonymous.go", old: "m.nextAnonymous(); next.isIdle() {", new: "m.nextAnonymous(); next.class < noSession {",
		pkg: "fsm", test: "TestYoungSessionsReplaceNoVictim",
	}, {
		name: "full store: the first read of a session is replicated late",
		file: "fsm/session_reads.go", old: " && !rule.EvictsUnread {", new: " {",
		pkg: "cluster", test: "TestFirstReadIsCommitted",
	}, {
		name: "full store: imported sessions count as unread",
		file: "fsm/session_writes.go", old: "use&readsKey != 0 || isImported {", new: "use&readsKey != 0 || isImported && false {",
		pkg: "fsm", test: "TestUnreadKeepsSessionsInDoubt",
	}, {
		name: "full store: the fence of a user is evicted",
		file: "fsm/session_fences.go", old: " && rule.MayEvict(&r) && ", new: " && ",
		pkg: "fsm", test: "TestFencesOfGuestsAreEvicted",
	}, {
		name: "full store: a rule of version 8 applies to the entries of version 7",
		file: "fsm/session_state.go", old: "case s.version < VersionUnread:", new: "case false:",
		pkg: "fsm", test: "TestReleasedVersionsAreClosed",
	}, {
		name: "full store: a refused write is not reverted",
		file: "fsm/maxmemory_sessions.go", old: "d.putBack(k.hash, k.key, k.was, m.epoch)", new: "_ = k",
		pkg: "fsm", test: "TestFullStoreAgainstVersion6",
	}, {
		name: "full store: logins and logouts in turn fill the memory",
		file: "fsm/maxmemory_sessions.go", old: "return growth <= 0 && next.User == old.User", new: "return growth <= 0",
		pkg: "fsm", test: "TestAdmittedWritesAreBounded",
	},
}
