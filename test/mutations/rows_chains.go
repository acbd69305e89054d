package main

// chainMutations break the order or the bounds of a connection's overlapping commands.
var chainMutations = []mutation{
	{
		name: "chain: run ahead of the predecessor",
		file: "fsm/machine_chain.go", old: "retained.reply != nil && ", new: "",
		pkg: "fsm", test: "TestRequestFollowsPredecessor",
	}, {
		name: "chain: run behind a deferred request",
		file: "fsm/machine_chain.go", old: " && retained.outcome != FateDeferred", new: "",
		pkg: "fsm", test: "TestRequestFollowsPredecessor",
	}, {
		name: "chain: go by the stored low-water mark",
		file: "fsm/machine_chain.go", old: "predecessor <= lowWater", new: "predecessor <= s.lowWater",
		pkg: "fsm", test: "TestRequestFollowsPredecessor",
	}, {
		name: "chain: return a long value",
		file: "fsm/machine_chain.go", old: "> tx.chainedReplyRoom(sender)", new: "< 0",
		pkg: "fsm", test: "TestOnlyQuickRequestsRunInChain",
	}, {
		name: "chain: name no predecessor",
		file: "cluster/outbox/chain.go", old: "len(c.groups) == 0", new: "true",
		pkg: "cluster/outbox", test: "TestChainsKeepOrder",
	}, {
		name: "chain: resend behind a deferred request",
		file: "cluster/outbox/chain.go", old: "g.first > truncated.first && !g.ended", new: "false",
		pkg: "cluster/outbox", test: "TestDeferralWithdrawsSuccessors",
	}, {
		name: "chain: go on after a deferral",
		file: "cluster/outbox/chain.go", old: "c.broken = true", new: "",
		pkg: "cluster/outbox", test: "TestDeferralWithdrawsSuccessors",
	}, {
		name: "chain: refuse reads with the writes",
		file: "cluster/outbox/group.go", old: "\t\tg.truncate(0)\n", new: "\t\tg.end(why)\n",
		pkg: "cluster/outbox", test: "TestRefusalBreaksChain",
	}, {
		name: "chain: overtake a request that timed out",
		file: "cluster/outbox/batch.go", old: "o.lowWater() >= o.timedOut", new: "true",
		pkg: "cluster/outbox", test: "TestNothingOvertakesTimeout",
	}, {
		name: "chain: let an agent's batches overtake",
		file: "cluster/internal/agents/write.go", old: "\torder.awaitPredecessors(&group)\n", new: "",
		pkg: "test/sim", test: "TestOvertakenBatchesKeepTheirTrip",
	}, {
		name: "chain: answer a request without the log",
		file: "cluster/internal/agents/write.go", old: "return r.Behind != 0 })", new: "return false })",
		pkg: "cluster", test: "TestChainedReadNeedsLog",
	}, {
		name: "chain: write beside a read outside the log",
		file: "resp/overlap_inflight.go", old: " && logged == (q.chain != nil)", new: "",
		pkg: "resp", test: "TestWriteWaitsForUnloggedRead",
	}, {
		name: "chain: let a read go back in time",
		file: "resp/overlap_inflight.go", old: "f.index < q.minIndex", new: "false",
		pkg: "resp", test: "TestReadThatOvertakesIsRepeated",
	}, {
		name: "chain: have any number of in-flight batches",
		file: "resp/overlap_inflight.go", old: "len(q.list) < most", new: "most > 0",
		pkg: "resp", test: "TestInflightBatchesAreBounded",
	}, {
		name: "chain: answer ahead of the in-flight batches",
		file: "resp/batch.go", old: "\tc.drainInflight()\n", new: "",
		pkg: "resp", test: "TestOverlapChangesNoReply",
	}, {
		name: "chain: give a late command a new timeout",
		file: "resp/overlap.go", old: " && c.waits.spent == 0", new: "",
		pkg: "test/sim", test: "TestSharedConnectionTimesOut",
	}, {
		name: "chain: bypass the touch policy",
		file: "resp/overlap.go", old: " || t.prefersTouches()", new: "",
		pkg: "test/sim", test: "TestTouchesStayOutOfChains",
	},
}
