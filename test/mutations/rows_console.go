package main

// consoleMutations open a door in the console.
var consoleMutations = []mutation{
	{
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
	},
}
