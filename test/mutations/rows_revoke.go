package main

// revokeMutations break the atomicity of a revoke in steps.
var revokeMutations = []mutation{
	{
		name: "atomic revoke: leave sessions readable until the job reaches them",
		file: "fsm/session_revoke_job.go", old: "if tx.since(atomicRevokes) {", new: "if false {",
		pkg: "test/sim", test: "TestRevokeHistories",
	}, {
		name: "atomic revoke: keep half of it in a restore",
		file: "fsm/backup_base.go", old: "m.finishJobs()", new: "",
		pkg: "test/sim", test: "TestRevokeHistories",
	}, {
		name: "atomic revoke: export its sessions to Redis",
		file: "fsm/snapshot_write.go", old: "if isRevoked(index, s) {", new: "if isRevoked(index, s) && false {",
		pkg: "test/sim", test: "TestRevokeHistories",
	}, {
		name: "atomic revoke: end the logins after its start",
		file: "fsm/session/index.go", old: "x.spare(&r, undo)", new: "",
		pkg: "test/sim", test: "TestRevokeHistories",
	}, {
		name: "atomic revoke: accept a late write before the job reaches its session",
		file: "fsm/session_writes.go", old: "if m.endIfRevoked(db, s) {", new: "if false {",
		pkg: "fsm", test: "TestLargeRevokeIsAtomic",
	}, {
		name: "atomic revoke: lose a session to a change of policies",
		file: "fsm/session_upkeep.go", old: "if m.endIfRevoked(db, s) {", new: "if false {",
		pkg: "fsm", test: "TestLargeRevokeIsAtomic",
	}, {
		name: "atomic revoke: set no fences before a flush",
		file: "fsm/tx.go", old: "revoked := tx.m.fenceRevoked(db, true)", new: "revoked := 0",
		pkg: "fsm", test: "TestLargeRevokeIsAtomic",
	},
}
