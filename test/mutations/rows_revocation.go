package main

// revocationMutations let a revoked credential keep a connection, or close one whose credential is valid.
var revocationMutations = []mutation{
	{
		name: "revocation: keep other nodes' connections after CLIENT KILL USER",
		file: "resp/server.go", old: "s.enforceRevocations(now)\n", new: "\n",
		pkg: "test/sim", test: "TestRevocationIsPrompt",
	}, {
		name: "revocation: forget a revocation that the list does not name any more",
		file: "resp/revocation.go", old: "l.count > uint64(len(l.users)) ||", new: "false ||",
		pkg: "test/sim", test: "TestManyRevocations",
	}, {
		name: "revocation: end outdated logins of every user",
		file: "resp/revocation.go", old: " && r.swept.mayHave(p.user)", new: "",
		pkg: "test/sim", test: "TestRevocationSparesOthers",
	}, {
		name: "revocation: end valid logins at the other nodes",
		file: "resp/revocation.go", old: "!p.admits(user) && ", new: "",
		pkg: "test/sim", test: "TestRevocationSparesOthers",
	}, {
		name: "revocation: let an agent wait for its periodic check",
		file: "cluster/agent/users.go", old: "a.recheckLogins()\n", new: "\n",
		pkg: "test/sim", test: "TestRevocationOfLoneMonitor",
	}, {
		name: "revocation: delay the refusal of a revoked password",
		file: "resp/revocation.go", old: "s.accounts.loginThrottle.Hurry()\n", new: "\n",
		pkg: "test/sim", test: "TestRevocationIsPrompt",
	}, {
		name: "revocation: run administrative commands for an agent's refused user",
		file: "resp/acl.go", old: "row.Flags&fsm.Admin != 0 && c.login.isLockedOut()", new: "false",
		pkg: "test/sim", test: "TestRevocationOfAgentsUser",
	}, {
		name: "revocation: keep a MONITOR of an agent's refused user",
		file: "resp/revocation.go", old: "info.monitoring || ", new: "",
		pkg: "test/sim", test: "TestRevocationOfAgentsUser",
	}, {
		name: "revocation: keep a MONITOR through a login as a weaker user",
		file: "resp/conn_commands.go", old: "c.subs.monitoring &&", new: "false &&",
		pkg: "test/sim", test: "TestRevocationAfterAnotherLogin",
	}, {
		name: "revocation: keep tracking through a login as a weaker user",
		file: "resp/conn_commands.go", old: "c.subs.trackingOptions() != nil &&", new: "false &&",
		pkg: "test/sim", test: "TestRevocationAfterAnotherLogin",
	}, {
		name: "revocation: track keys under an unconfirmed login",
		file: "resp/acl_confirm.go", old: " || r.full == \"client|tracking\"", new: "",
		pkg: "resp", test: "TestProvisionalLoginsWithoutLeader",
	}, {
		name: "revocation: keep the clients of a removed CA",
		file: "resp/revocation_certificates.go", old: "if trust.Holds(roots, p.chain, p.at) {", new: "if true {",
		pkg: "resp", test: "TestRemovedCA",
	}, {
		name: "revocation: finish a handshake under a removed CA",
		file: "resp/revocation_certificates.go", old: "if mayHaveChanged &&", new: "if false && mayHaveChanged &&",
		pkg: "resp", test: "TestRemovedCA",
	}, {
		name: "revocation: go on with a download under a removed CA",
		file: "cmd/node/internal/certs/removal.go", old: "if !trust.Holds(", new: "if false && !trust.Holds(",
		pkg: "cmd/node/internal/certs", test: "TestRemovalIsNoticed",
	}, {
		name: "revocation: keep a node of a removed CA",
		file: "cluster/agent/revocation.go", old: "if !trust.Holds(", new: "if false && !trust.Holds(",
		pkg: "cluster/agent", test: "TestRemovedCA",
	},
}
