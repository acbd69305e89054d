package main

// toolMutations mislead the tools that ask a server about itself.
var toolMutations = []mutation{
	{
		name: "list remote clients for a user who may not",
		file: "resp/client_remote.go", old: `[]byte("client|list")`, new: `[]byte("ping")`,
		pkg: "resp", test: "TestClientsForAgents",
	}, {
		name: "list remote clients under their own ids",
		file: "resp/client_remote.go", old: `case name == "id":`, new: `case name == "?":`,
		pkg: "resp", test: "FuzzRemoteLines",
	}, {
		name: "stay a master without a leader",
		file: "resp/info_role.go", old: "since != 0 && time.Since(time.Unix(0, since)) > masterGrace", new: "since < 0",
		pkg: "resp", test: "TestRoleWithoutLeader",
	},
}
