package main

// fullStoreMutations let a full store log users out, refuse a logout, or grow without a bound.
var fullStoreMutations = []mutation{
	{
		name: "full store: unreadable sessions count as anonymous",
		file: "fsm/session/eviction.go", old: "r.User == Nobody && !r.Unreadable &&", new: "r.User == Nobody &&",
		pkg: "test/sim", test: "TestFullStore",
	}, {
		name: "full store: a record of earlier policies is trusted",
		file: "fsm/eviction_anonymous.go", old: "if m.dbs[db].sessions.Pass.Pending(r.Hash) {", new: "if false {",
		pkg: "fsm", test: "TestChangedPathEvictsNoUser",
	}, {
		name: "full store: reads do not keep a cart",
		file: "fsm/eviction_anonymous.go", old: "return r.Used != 0 && r.Used <", new: "return false && r.Used <",
		pkg: "fsm", test: "TestCartSurvivesFastCrawler",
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
