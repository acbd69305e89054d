package main

// localUserMutations admit an account of the same host that nobody has named.
var localUserMutations = []mutation{
	{
		name: "admit every local account",
		file: "resp/acl_guests.go", old: "return gate == nil || g.peer == nil || gate.Knows(g.peer)", new: "return gate == nil || true",
		pkg: "test/attack", test: "TestExposure",
	}, {
		name: "take a user without a password for a credential at a node",
		file: "resp/conn_login.go", old: "if err == nil && user.NoPass {", new: "if false {",
		pkg: "test/e2e", test: "TestLocalAccounts",
	}, {
		name: "take a user without a password for a credential at an agent",
		file: "resp/role_login.go", old: "err = c.login.admitAsGuest()", new: "",
		pkg: "test/e2e", test: "TestLocalAccounts",
	}, {
		name: "keep an unnamed account's connection through an agent's restart",
		file: "resp/restart.go", old: "err = s.checkAttachedAccount(d.Conn)", new: "",
		pkg: "test/e2e", test: "TestRestartChecksLocalAccounts",
	}, {
		name: "take a closed socket for root's",
		file: "internal/localusers/kernel_linux.go", old: "other.inode != 0 || other.uid != 0 && k.unmappedUID == noID", new: "true",
		pkg: "internal/localusers", test: "TestClosedClientIsNotRoot",
	}, {
		name: "lend a reset connection the account of its port's next owner",
		file: "internal/localusers/kernel_linux.go", old: "case !isConnected(fd):", new: "case false:",
		pkg: "internal/localusers", test: "TestReusedPortLendsNoAccount",
	}, {
		name: "take the overflow uid for an account",
		file: "internal/localusers/kernel_linux.go", old: "owner.uid == k.unmappedUID", new: "false",
		pkg: "internal/localusers", test: "TestUnmappedAccountIsNobody",
	}, {
		name: "remember a group's member for ever",
		file: "internal/localusers/roster.go", old: "return last.isMember && age < memberLifetime", new: "return last.isMember",
		pkg: "internal/localusers", test: "TestGroupMembership",
	}, {
		name: "accept another account on a bus without a secret",
		file: "cluster/internal/bus/secure.go", old: "credentials == nil && b.CheckPlain != nil", new: "credentials == nil && b.CheckPlain != nil && !accepted",
		pkg: "test/attack", test: "TestExposure",
	}, {
		name: "dial another account on a bus without a secret",
		file: "cluster/internal/bus/secure.go", old: "credentials == nil && b.CheckPlain != nil", new: "credentials == nil && b.CheckPlain != nil && accepted",
		pkg: "test/attack", test: "TestBusDialsOnlyItsOwnAccount",
	}, {
		name: "open a lone node's bus where accounts look alike",
		file: "cmd/node/local_users.go", old: "case isLone:", new: "case false:",
		pkg: "test/attack", test: "TestSystemThatCannotTellAccountsApart",
	}, {
		name: "leave the logs of holdfast local readable",
		file: "cmd/node/internal/local/command.go", old: "c.restrictFiles()", new: "",
		pkg: "test/attack", test: "TestExposure",
	},
}
