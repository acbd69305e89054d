package main

// protocolMutations make an agent and a node of different releases misunderstand each other, or lift a limit on an agent's messages.
var protocolMutations = []mutation{
	{
		name: "protocol: reorder two fields on both sides",
		file: "internal/agentproto/await.go", old: "e.Bytes(m.Secret)\n\te.Uint(m.Incarnation)", new: "e.Uint(m.Incarnation)\n\te.Bytes(m.Secret)",
		more: []edit{{"internal/agentproto/await.go", "Secret: d.Bytes(), Incarnation: d.Uint()", "Incarnation: d.Uint(), Secret: d.Bytes()"}},
		pkg:  "internal/agentproto", test: "TestGolden",
	}, {
		name: "protocol: require the fields that older nodes omit",
		file: "internal/agentproto/welcome.go", old: "if d.Left() > 0 {", new: "if true {",
		pkg: "internal/agentproto", test: "TestOlderPeers",
	}, {
		name: "protocol: decode a write without reserving its memory",
		file: "internal/agentproto/write.go", old: "return fsm.MemoryOfAgentGroup(d)", new: "return 0",
		pkg: "resp", test: "TestMemoryOfAgentMessages",
	},
}
