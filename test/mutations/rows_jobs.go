package main

// jobMutations lose an element that was popped from a list or a sorted set, or let one worker delay others.
var jobMutations = []mutation{
	{
		name: "jobs: serve blocked clients, and drop the oldest answers",
		file: "fsm/reply_limits.go", old: "m.waiters.served.limitExpendable(m.maxReplies() / 4)",
		new: "for m.waiters.served.bytes() > m.maxReplies()/8 {\n\t\tm.waiters.served.remove(m.waiters.served.oldest())\n\t}",
		pkg: "test/sim", test: "TestBurstsLoseNoJob",
	}, {
		name: "jobs: follow the rules of cluster version 8",
		file: "fsm/version_rules.go", old: "VersionReceipts = Version9", new: "VersionReceipts = Version9 + 1",
		pkg: "test/sim", test: "TestBurstsLoseNoJob",
	}, {
		name: "jobs: serve blocked clients without room",
		file: "fsm/blocking_serve.go", old: "if m.since(VersionReceipts) && ", new: "if false && ",
		pkg: "fsm", test: "TestElementsAreNeverLost",
	}, {
		name: "jobs: leave popped replies to the dedup table",
		file: "fsm/machine_apply.go", old: "false, tx.since(VersionReceipts)", new: "false, false",
		pkg: "fsm", test: "TestElementsAreNeverLost",
	}, {
		name: "jobs: pop without room",
		file: "fsm/command_run.go", old: "tx.checkRoomForPopped(reply)", new: "",
		pkg: "fsm", test: "TestHugePoppedReply",
	}, {
		name: "jobs: pop in a full entry",
		file: "fsm/reply_limits.go", old: "(tx.since(VersionReceipts) || r.Multi", new: "(r.Multi",
		pkg: "fsm", test: "TestPopInFullEntry",
	}, {
		name: "jobs: give one sender all room",
		file: "fsm/reply_store.go", old: "s.senders.Of(incarnation)+s.holders.Of(holder)+", new: "",
		pkg: "fsm", test: "TestSilentSendersDelayOnlyThemselves",
	}, {
		name: "jobs: resubmit a pop without room at once",
		file: "cluster/outbox/group.go", old: "return g.lacksRoom && g.lackedRoom", new: "return false",
		pkg: "cluster/outbox", test: "TestPopWithoutRoomDelaysOnlyItself",
	}, {
		name: "jobs: let a pop time out in flight",
		file: "cluster/outbox/give_up.go", old: "return g.chain == nil && time.Since", new: "return false && time.Since",
		pkg: "cluster/outbox", test: "TestLongBurstLosesNoElement",
	}, {
		name: "jobs: say nothing of an answer that may have expired",
		file: "cluster/outbox/blocking.go", old: "time.Since(unserved) >= replyRetention", new: "false",
		pkg: "cluster/outbox", test: "TestAnswerMayHaveExpired",
	},
}
