package main

// migrateMutations make a move from Redis lose a write.
var migrateMutations = []mutation{
	{
		name: "migrate without the second copy",
		file: "cmd/node/internal/move/mover_source.go", old: "err = m.copying.marked(ctx, marks)", new: "err = m.copying.marked(ctx, nil)",
		pkg: "test/migrate", test: "TestMigrateSecondCopy",
	}, {
		name: "migrate with agents that do not watch the gate",
		file: "cmd/node/internal/move/relay_conn.go", old: `c.AddWords("WATCH", gateKey)`, new: `c.AddWords("PING")`,
		pkg: "test/migrate", test: "TestMigrateSecondCopy",
	}, {
		name: "let a superseded migrate write to the cluster",
		file: "fsm/migration_commands.go", old: "case !beginsWith(tx.m.settings.migration(), args[1]):", new: "case false:",
		pkg: "resp", test: "TestMigrationFencesFormerOwners",
	}, {
		name: "switch agents to the copy of another Redis",
		file: "cmd/node/internal/move/mover.go", old: "m.checkAgents, m.checkSources}", new: "m.checkAgents}",
		pkg: "test/migrate", test: "TestMigrateWrongSource",
	}, {
		name: "show subscribers the keyspace events of a move's copy",
		file: "cmd/node/sidecar/sidecar.go", old: "l.Relay == nil || !l.Relay.Hides(s.Kind, message)", new: "true",
		pkg: "test/migrate", test: "TestMigrateHidesEventsOfCopy",
	},
}
