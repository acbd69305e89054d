package main

// upgradeMutations end the rollback window early, or hide a step that an upgrade has left.
var upgradeMutations = []mutation{
	{
		name: "raise the version without a rollback window",
		file: "cluster/internal/version/window.go", old: "if !t.upgrade.Lifted {", new: "if false {",
		pkg: "cluster", test: "TestRollbackWindow",
	}, {
		name: "count the window from the leader's own upgrade",
		file: "cluster/internal/version/window.go", old: "h.WindowStart > latest.WindowStart", new: "false",
		pkg: "cluster", test: "TestRollbackWindow",
	}, {
		name: "begin the window again at each restart",
		file: "cluster/internal/version/window.go", old: "u.At, u.Lifted = stored.At, stored.Lifted", new: "",
		pkg: "cluster", test: "TestNewDirectoriesStartTheWindow",
	}, {
		name: "take a restarted cluster for a new one",
		file: "cluster/internal/membership/formed.go", old: "m.checkAgreement(); err != nil || m.Replica.Formed()", new: "m.checkAgreement(); err != nil",
		pkg: "cluster/internal/membership", test: "TestRestartedClusterIsNotNew",
	}, {
		name: "wait although max-cluster-version was removed",
		file: "cluster/internal/version/window.go", old: "u.Lifted = true", new: "",
		pkg: "cluster", test: "TestLiftingTheLimitFinishesAtOnce",
	}, {
		name: "let a short hold replace a long one",
		file: "cluster/internal/membership/upgrade.go", old: "until <= m.Versions.HeldUntil()", new: "false",
		pkg: "cluster", test: "TestLiftingTheLimitDuringAHold",
	}, {
		name: "raise the version at the removal of the last older member",
		file: "cluster/internal/membership/rollback.go", old: "if window == 0 ||", new: "if true ||",
		pkg: "cluster", test: "TestRemovalStartsTheWindow",
	}, {
		name: "raise the version although the states differ",
		file: "cluster/internal/membership/rollback.go", old: "isTroubled = m.StatesDiffer()", new: "",
		pkg: "cluster", test: "TestTroubleStartsTheWindowAgain",
	}, {
		name: "raise the version when a member returns after hours",
		file: "cluster/internal/membership/rollback.go", old: "now-since > millis(version.MaxAbsence)", new: "now-since > 1000*millis(version.MaxAbsence)",
		pkg: "cluster", test: "TestTroubleStartsTheWindowAgain",
	}, {
		name: "raise the version when all nodes return after hours",
		file: "cluster/internal/version/window.go", old: "u.At-stored.Seen > MaxAbsence.Milliseconds()", new: "false",
		pkg: "cluster", test: "TestTroubleStartsTheWindowAgain",
	}, {
		name: "end a hold by a restore",
		file: "cluster/internal/membership/rollback.go", old: "return now >= m.Versions.KeptUntil()", new: "return true",
		pkg: "cluster", test: "TestRestoreKeepsTheRollback",
	}, {
		name: "compare the ACL file only when the users change",
		file: "resp/acl_review.go", old: " && isUnchanged(file, c.file)", new: "",
		pkg: "resp", test: "TestReviewOfACLFile",
	},
}
