package main

// sharingMutations let one application see or harm another, or reach a database that its rules exclude.
var sharingMutations = []mutation{
	{
		name: "sharing: broadcast every changed key to a confined client",
		file: "resp/tracking.go", old: "visibleChanges(x.sub.confinedUser(), ", new: "visibleChanges(nil, ",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: send every changed key to a confined agent",
		file: "resp/changes.go", old: "visibleChanges(user, changes)", new: "visibleChanges(nil, changes)",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: send every keyspace event",
		file: "resp/pubsub_hub.go", old: " || s.hidesEvent(m)", new: "",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: list every channel",
		file: "resp/acl_confinement.go", old: "return l.user.Confined() && !l.user.SeesChannel", new: "return false && !l.user.SeesChannel",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: redirect invalidations to another user",
		file: "resp/acl_confinement.go", old: "return !l.user.Confined() ||", new: "return true ||",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: answer a confined SCAN among touches",
		file: "resp/agent_touch.go", old: " || a.login.isFiltered(row)", new: "",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: let an application flush all scripts",
		file: "cmd/node/internal/setup/applications.go", old: `, "-script|flush"}`, new: "}",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: advise a grant of RANDOMKEY",
		file: "resp/acl_confinement.go", old: `"randomkey", `, new: "",
		pkg: "test/e2e", test: "TestApplicationsAreConfined",
	}, {
		name: "sharing: grant SCAN before the keyspace filters it",
		file: "resp/acl.go", old: "if user.Confined() && r.ListsKeys() {", new: "if false {",
		pkg: "test/e2e", test: "TestConfinementAtVersion6",
	}, {
		name: "sharing: list the clients that another user has reported",
		file: "resp/client_remote.go", old: "if r.user != user {", new: "if false {",
		pkg: "test/e2e", test: "TestApplicationsListTheirOwnClients",
	}, {
		name: "sharing: let an application read secret parameters",
		file: "resp/acl_parts.go", old: " && !readsPassword(args)", new: "",
		pkg: "test/e2e", test: "TestDangerousCommandsOfApplications",
	}, {
		name: "sharing: revoke sessions in any database",
		file: "fsm/session_commands.go", old: "s.AllowsDatabase(db) && ", new: "",
		pkg: "fsm", test: "TestSessionsKeepToDatabases",
	},
}
