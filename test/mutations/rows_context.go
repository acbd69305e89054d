package main

// contextMutations make a request for a client without that client's context.
var contextMutations = []mutation{
	{
		name: "context: send an agent's administrative commands in database 0",
		file: "resp/administration.go", old: "call := c.callOf(args)", new: "call := serverCall(args)",
		pkg: "test/e2e", test: "TestDatabaseUserAtAgent",
	}, {
		name: "context: poll a large revoke in database 0",
		file: "resp/session_revoke.go", old: "insteadOf(revoke, poll)", new: "serverCall(poll)",
		pkg: "test/e2e", test: "TestDatabaseUserInSteps",
	},
}
