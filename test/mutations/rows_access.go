package main

// accessMutations let somebody in who does not belong, or show a user what is not theirs.
var accessMutations = []mutation{
	{
		name: "let clients of other machines in without a password",
		file: "resp/acl_guests.go", old: "return !isLocal(client) && a.role.isOpen()", new: "return false && !isLocal(client) && a.role.isOpen()",
		pkg: "resp", test: "TestProtectedMode",
	}, {
		name: "let a made-up password past protected mode",
		file: "resp/acl_guests.go", old: "isGuest = user.NoPass", new: "isGuest = false",
		pkg: "cmd/node/internal/web", test: "TestMetricsWithMadeUpPassword",
	}, {
		name: "count a library's probes as refused commands",
		file: "resp/acl_refusals.go", old: "if expectsDenial(r, call.Args) {", new: "if false {",
		pkg: "test/e2e", test: "TestProbesAreNoRefusals",
	}, {
		name: "count the console's attempts as refused commands",
		file: "resp/conn_login.go", old: "== \"pipe\"", new: "== \"\"",
		pkg: "test/e2e", test: "TestProbesAreNoRefusals",
	}, {
		name: "remember refused commands without a limit",
		file: "resp/acl_refusals.go", old: "min(len(l.refused), maxRefusedLines-1)", new: "len(l.refused)",
		pkg: "resp", test: "TestRefusalsAreBounded",
	}, {
		name: "trust the arity of an agent's refused commands",
		file: "resp/acl_refusals.go", old: " && r.Accepts(len(denial.Args))", new: "",
		pkg: "resp", test: "TestReportedDenial",
	}, {
		name: "advise granting refused commands that are administrative",
		file: "cluster/health/findings_refusals.go", old: "case r.Admin:", new: "case false:",
		pkg: "cluster/health", test: "TestRefusalRemedies",
	}, {
		name: "list all refused commands",
		file: "cluster/health/findings_refusals.go", old: "i == maxRefusalFindings", new: "false",
		pkg: "cluster/health", test: "TestRefusalsAreFewAndLast",
	}, {
		name: "answer wrong passwords at once",
		file: "resp/internal/loginthrottle/throttle.go", old: "time.Now()))-time.Since(begun))", new: "begun))-time.Hour)",
		pkg: "resp/internal/loginthrottle", test: "TestWrongPasswordsAreSlow",
	}, {
		name: "believe old users after a start",
		file: "resp/conn_login.go", old: "l.provisional = !l.accounts.current.Load()", new: "l.provisional = false",
		pkg: "resp", test: "TestProvisionalLogins",
	}, {
		name: "confirm a login before the cluster has its users",
		file: "cluster/internal/read/users.go", old: "err != nil || r.Replica.Formed()", new: "true",
		pkg: "cluster", test: "TestUsersAreUnknownUntilFormed",
	}, {
		name: "run what was forbidden since MULTI",
		file: "resp/transaction_exec.go", old: "t.dropForbidden(&c.login, c.db, c.databases)\n", new: "\n",
		pkg: "resp", test: "TestExecAfterWithdrawal",
	}, {
		name: "let a ticket outlive its password",
		file: "resp/agent_login.go", old: "slices.Concat(secret, []byte(hash))", new: "slices.Concat(secret)",
		pkg: "test/sim", test: "TestTicketsEndWithTheirPassword",
	}, {
		name: "let an agent serve with a removed password",
		file: "resp/revocation_agents.go", old: "s.endLogin(c)", new: "",
		pkg: "test/sim", test: "TestRemovedPasswordLocksAgentOut",
	}, {
		name: "ignore a changed requirepass",
		file: "resp/config_given.go", old: "return s.replaceUser(stored.String(), &changed)", new: "return nil",
		pkg: "resp", test: "TestRequirePassAtStart",
	}, {
		name: "let a restart bring back a replaced requirepass",
		file: "resp/config_given.go", old: "previous[requirePassParameter] == s.cfg.passwordID(), ", new: "",
		pkg: "resp", test: "TestRequirePassAtStart",
	}, {
		name: "accept the previous password while requirepass is committed",
		file: "resp/acl_confirm.go", old: "err = a.awaitOwnPassword(ctx)", new: "",
		pkg: "resp", test: "TestRequirePassInFlight",
	}, {
		name: "let ACL LOAD undo requirepass",
		file: "resp/acl_file.go", old: "if s.undoesRequirePass(inFile) {", new: "if false {",
		pkg: "resp", test: "TestACLLoadKeepsRequirePass",
	}, {
		name: "restore a removed password from an outdated file",
		file: "cmd/node/acl_restore.go", old: "valid := withoutRemoved(*user, removed)", new: "valid := *user",
		pkg: "cmd/node", test: "TestRestoreUsers",
	}, {
		name: "staged scripts may use every key",
		file: "fsm/machine_staging.go", old: "cmp.Or(r.User, part.User)", new: "cmp.Or(r.User)",
		pkg: "fsm", test: "TestStagedScriptsKeepTheirUser",
	}, {
		name: "session index: show sessions that the ACL user cannot read",
		file: "fsm/session_commands.go", old: ` && tx.mayUse(args, db, s.slot.keyBytes(), "access") {`, new: " {",
		pkg: "resp", test: "TestSessionPermissions",
	}, {
		name: "local touch: use another user's read",
		file: "resp/internal/grant/cache.go", old: "h.user != user ||", new: "h.user == nil ||",
		pkg: "test/sim", test: "TestWhichTouchesAreLocal",
	}, {
		name: "backup: send users to whoever may SYNC",
		file: "resp/replication_commands.go", old: "if !c.replconf.full {", new: "if true {",
		pkg: "resp", test: "TestFullBackupNeedsAdministrator",
	}, {
		name: "backup: go on in plain text",
		file: "cmd/node/backups/term.go", old: "recipient == nil && t.isEncrypted(backups)", new: "false",
		pkg: "cmd/node/backups", test: "TestEncryptedSeriesNeverGoesOnInPlainText",
	}, {
		name: "show /metrics to strangers",
		file: "cmd/node/internal/web/access.go", old: "name, pass, command); err != nil {", new: "name, pass, command); err != nil && false {",
		pkg: "cmd/node/internal/web", test: "TestHTTPUsers",
	}, {
		name: "the console accepts a foreign Host",
		file: "cmd/node/internal/console/access.go", old: `err != nil && !isHost("localhost")`, new: `err != nil && isHost("localhost")`,
		pkg: "cmd/node/internal/console", test: "TestCheckOrigin",
	}, {
		name: "the console accepts a foreign Origin",
		file: "cmd/node/internal/console/access.go", old: `if origin != "" &&`, new: `if origin == "never" &&`,
		pkg: "cmd/node/internal/console", test: "TestCheckOrigin",
	}, {
		name: "the console needs no client certificate where the Redis port does",
		file: "cmd/node/internal/web/console.go", old: `if secure != nil {`, new: `if false {`,
		pkg: "cmd/node/internal/web", test: "TestConsoleNeedsMandatoryClientCertificate",
	}, {
		name: "do without TLS where others can reach the node",
		file: "cmd/node/credentials.go", old: "if cli.IsLoopback(bus) {", new: "if true {",
		pkg: "cmd/node", test: "TestPlainOnlyOnLoopback",
	}, {
		name: "take a node with another secret",
		file: "cluster/peertls/secret.go", old: "if !ok || !accepted[string(key)] {", new: "if !ok || len(key) == 0 {",
		pkg: "cluster/peertls", test: "TestSecrets",
	}, {
		name: "take a node with a certificate of any CA",
		file: "cluster/peertls/certificate.go", old: "_, err := verify(peer, at)\n\t\treturn err", new: "return nil",
		pkg: "cluster/peertls", test: "TestCertificates",
	}, {
		name: "let an empty variable remove a password",
		file: "cmd/node/internal/cli/sources.go", old: "offer(variable, name, value, !isEmpty(value))", new: "offer(variable, name, value, true)",
		pkg: "cmd/node", test: "TestEverySourceMeansTheSame",
	}, {
		name: "print an argument that may be a password",
		file: "cmd/node/internal/cli/usage.go", old: "m := strayArgument.FindStringSubmatch(err.Error())", new: "var m []string",
		pkg: "cmd/node", test: "TestNoPasswordInAnyMessage",
	}, {
		name: "let may-stop answer for the local cluster",
		file: "cmd/node/internal/tools/may_stop.go", old: "c.givesVerdict = true", new: "",
		pkg: "cmd/node", test: "TestEveryToolFindsTheLocalClusterNoRace",
	}, {
		name: "let nopass in the ACL file remove requirepass",
		file: "cmd/node/acl_file.go", old: `inFile == nil || s.Requirepass == ""`, new: "true",
		pkg: "cmd/node", test: "TestACLFileRemovesNoPassword",
	}, {
		name: "resume a TLS session of an agent's replaced certificate",
		file: "cmd/node/internal/certs/resumption.go", old: "current, err := Reloaded(log, files, func() (*tls.Config, error) {\n\t\tconfig, err := load()\n\t\tif err == nil {\n\t\t\tconfig.ClientSessionCache = tls.NewLRUClientSessionCache(0)",
		new: "cache := tls.NewLRUClientSessionCache(0)\ncurrent, err := Reloaded(log, files, func() (*tls.Config, error) {\nconfig, err := load()\nif err == nil {\nconfig.ClientSessionCache = cache",
		pkg: "cmd/node/internal/certs", test: "TestResumptionKeepsTheChecks",
	},
}
