package main

var touchMutations = []mutation{
	{
		name: "local touch: answer after a write through the same server",
		file: "resp/internal/grant/use.go", old: "u.endGrant(u.table.slotOf(key))", new: "",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: answer from an old read",
		file: "resp/internal/grant/memory.go", old: "age > MaxAge", new: "age > 2*MaxAge",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: count the time asked for from the read",
		file: "fsm/policy_grant.go", old: "now := g.At + age", new: "now := g.At",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: drop a changed value",
		file: "resp/internal/grant/memory.go", old: "touch.Saves && h.value != digest(touch.Value)", new: "false",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: let a key end later than the policy allows",
		file: "fsm/policy_grant.go", old: "withSlack(askedThen, g.At, g.Share)", new: "withSlack(askedThen, g.At, 100*g.Share)",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: judge it without its relaxation",
		file: "test/internal/consistency/touches.go", old: "operation.Call = min(operation.Call, read.Call)", new: "",
		pkg: "test/sim", test: "TestLocalTouches",
	}, {
		name: "local touch: trust a read that overlaps a write",
		file: "resp/internal/grant/pipeline.go", old: "case !a.slot.since(u.tick):", new: "case a.slot.running == 0:",
		pkg: "resp/internal/grant", test: "TestMemory",
	}, {
		name: "local touch: miss a write that began before the policy",
		file: "resp/internal/grant/use.go", old: "u.memory.BeginAny().End()", new: "",
		pkg: "resp/internal/grant", test: "TestWriteFromBeforeThePolicy",
	}, {
		name: "local touch: use another user's read",
		file: "resp/internal/grant/memory.go", old: "h.user != user ||", new: "h.user == nil ||",
		pkg: "test/sim", test: "TestWhichTouchesAreLocal",
	}, {
		name: "local touch: go by permissions that were taken",
		file: "resp/touch_local.go", old: "!bytes.Equal(args[1], c.rights.of(c.user))", new: "!bytes.Equal(args[1], args[1])",
		pkg: "test/sim", test: "TestWhichTouchesAreLocal",
	}, {
		name: "local touch: answer it at an agent of a migration",
		file: "cmd/node/internal/migrate/relay_upstream.go", old: "name == fsm.LocalTouchSetting", new: "false",
		pkg: "test/migrate", test: "TestNoLocalTouchesInMigration",
	}, {
		name: "touch: send it with the writes of an agent's other clients",
		file: "cluster/agent/writes.go", old: `touched != ""`, new: "false",
		pkg: "test/sim", test: "TestTouchesDoNotWaitForOthers",
	},
}
