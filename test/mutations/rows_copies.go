package main

var (
	blindWitness = edit{"cluster/internal/member/witness.go", "func (m Mark) check(c Claim) error {", "func (m Mark) check(c Claim) error {\n\tm = Mark{}"}
	unguardedLog = edit{"cluster/storage/log_committed.go", "if from > to {", "if true {"}
	anyLeader    = edit{"cluster/raft_fork.go", "case conflict == nil:", "case true:"}
)

// copyMutations let old copies of data directories destroy or hide acknowledged writes.
var copyMutations = []mutation{
	{
		name: "copies: delete committed entries",
		file: unguardedLog.file, old: unguardedLog.old, new: unguardedLog.new,
		pkg: "cluster/storage", test: "TestCommittedEntriesStay",
	}, {
		name: "copies: follow a leader of another history",
		file: anyLeader.file, old: anyLeader.old, new: anyLeader.new,
		more: []edit{unguardedLog},
		pkg:  "test/sim", test: "TestUnrecognisedCopies",
	}, {
		name: "copies: obey a removal from any history",
		file: "cluster/internal/member/refusal.go", old: "return !r.Stale && r.Contains", new: "return true",
		more: []edit{blindWitness},
		pkg:  "test/sim", test: "TestLoneCopyEvictsNobody",
	}, {
		name: "copies: overlook another directory that lacks committed entries",
		file: "cluster/internal/member/witness.go", old: "if c.Directory != c.OnRecord && lacks", new: "if false && lacks",
		pkg: "test/sim", test: "TestCopiesFromBeforeUpgrade",
	}, {
		name: "copies: set aside files with entries that the leader lacks",
		file: "cluster/member_formation.go", old: "case leader.lacks(old.Committed):", new: "case false:",
		pkg: "test/sim", test: "TestLoneCopyEvictsNobody",
	}, {
		name: "copies: rejoin another old copy",
		file: "cluster/member_formation.go", old: "case leader.lacks(old.Witnessed):", new: "case false:",
		pkg: "test/sim", test: "TestOldCopyDoesNotRejoinAnother",
	}, {
		name: "copies: let agents use a lone copy",
		file: "cluster/agent/search.go", old: " || f.mayBeOutgrown(n, cluster)", new: "",
		pkg: "test/sim", test: "TestAgentsAvoidLoneCopy",
	}, {
		name: "look at blocked clients only as often as a hung non-voter allows",
		file: "cluster/raft_start.go", old: "go n.watchWaiters()", new: "",
		more: []edit{{"cluster/member_reconcile.go", "n.agentUse.forgetOne(n, registered)", "n.agentUse.forgetOne(n, registered)\n\t\tn.checkWaiters()"}},
		pkg:  "cluster", test: "TestHungNonVoterKeepsNoWaiters",
	},
}
