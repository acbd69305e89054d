package main

// turnMutations let a sender starve, or let a command overtake blocked clients.
var turnMutations = []mutation{
	{
		name: "turns: order an entry's batches by arrival",
		file: "cluster/internal/propose/proposer.go", old: "p.order.sort(batches)", new: "",
		pkg: "test/sim", test: "TestSendersTakeTurns",
	}, {
		name: "turns: move only a sender that has filled an entry alone",
		file: "cluster/internal/propose/order.go", old: "fsm.FullLoad/len(batches)", new: "fsm.FullLoad",
		pkg: "cluster/internal/propose", test: "TestSenderOrder",
	}, {
		name: "turns: send newer groups while a deferred one is being resubmitted",
		file: "cluster/outbox/batch.go", old: " || o.resubmitting > 0", new: "",
		pkg: "cluster/outbox", test: "TestNothingOvertakesDeferredGroup",
	}, {
		name: "turns: send a batch behind a resubmitted group",
		file: "cluster/outbox/overlap.go", old: " || b.resubmits", new: "",
		pkg: "cluster/outbox", test: "TestNothingOvertakesDeferredGroup",
	}, {
		name: "turns: propose batches that a backlog of blocked clients defers",
		file: "cluster/internal/propose/proposer.go", old: "serving := p.Machine.IsServing()", new: "serving := false",
		pkg: "test/sim", test: "TestBacklogsOfBlockedClients",
	}, {
		name: "serving in steps: let requests overtake blocked clients",
		file: "fsm/machine_apply.go", old: "tx.defers = tx.defers || tx.m.waiters.defers(tx.incarnation, request)", new: "",
		pkg: "fsm", test: "TestServingInSteps",
	}, {
		name: "serving in steps: let reads see the middle",
		file: "fsm/machine_read.go", old: "if m.waiters.mayConflict(call.Args) {", new: "if false {",
		pkg: "test/sim", test: "TestBacklogsOfBlockedClients",
	}, {
		name: "serving in steps: continue with another key",
		file: "fsm/blocking_backlog.go", old: "if !m.since(orderedServing) {", new: "if true {",
		pkg: "fsm", test: "TestServingInSteps",
	}, {
		name: "serving in steps: overlook the destination of BLMOVE",
		file: "fsm/blocking_backlog.go", old: "if moves(x.call.Args) {", new: "if false {",
		pkg: "fsm", test: "TestServingInSteps",
	}, {
		name: "serving in steps: let clients time out meanwhile",
		file: "fsm/blocking_backlog.go", old: "if !w.isServing() {\n\t\tm.servedNow", new: "if true {\n\t\tm.servedNow",
		pkg: "fsm", test: "TestServingInSteps",
	}, {
		name: "serving in steps: reap the awaited keys meanwhile",
		file: "fsm/machine_reap.go", old: "if m.waiters.pins(first.keyBytes()) {", new: "if false {",
		pkg: "fsm", test: "TestServingInSteps",
	},
}
