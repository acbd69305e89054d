package main

const (
	forkGuard  = "cluster/internal/forkguard"
	peerFilter = "cluster/internal/peerfilter"
)

// membershipMutations let a node follow or count the wrong process, or stop for the wrong refusal.
var membershipMutations = []mutation{
	{
		name: "membership: follow a refused leader once it omits its history",
		file: forkGuard + "/guard.go", old: "!sent && known != nil", new: "false && known != nil",
		pkg: forkGuard, test: "TestRefusalLastsUntilAnotherLeaderIsAccepted",
	}, {
		name: "membership: ignore the history that a leader sends",
		file: forkGuard + "/guard.go", old: "conflict == nil && sent", new: "false",
		pkg: forkGuard, test: "TestLeaderNeedsAllCommittedEntries",
	}, {
		name: "membership: count a directory that is not on record",
		file: peerFilter + "/dial.go", old: "err == nil && !f.Group.IsRecorded(&h)", new: "false",
		pkg: peerFilter, test: "TestDialledProcessMustBeTheMember",
	}, {
		name: "membership: let a deposed leader call a new member removed",
		file: peerFilter + "/filter.go", old: "f.Index.ConfirmLeadership() != nil || ", new: "",
		pkg: peerFilter, test: "TestUnconfirmedLeaderRefusesOnlyForNow",
	}, {
		name: "membership: stop for a refusal from another cluster",
		file: peerFilter + "/refused.go", old: "r.By.ClusterID == mine", new: "true",
		pkg: peerFilter, test: "TestWhichRefusalsStopANode",
	}, {
		name: "membership: stop for a leader that lacks committed entries",
		file: peerFilter + "/refused.go", old: "case r.Binds():", new: "case r.Binds() || true:",
		pkg: peerFilter, test: "TestWhichRefusalsStopANode",
	},
}
