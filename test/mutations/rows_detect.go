package main

// detectMutations break `holdfast sessions detect`.
var detectMutations = []mutation{
	{
		name: "detect proposes a prefix without quotes",
		file: "cmd/node/sessions.go", old: `" PREFIX " + cliWord(f.Prefix)`, new: `" PREFIX " + f.Prefix`,
		pkg: "cmd/node", test: "TestDetectReport",
	},
}
