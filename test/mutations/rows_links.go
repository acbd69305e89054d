package main

// linkMutations put passwords or sessions on the network in plaintext, on the links of agents and tools, or give
// the chart's clients more than their own logins.
var linkMutations = []mutation{
	{
		name: "let an agent talk to its node in plaintext",
		file: "cmd/node/agent_upstream.go", old: "StartTLS: true,", new: "StartTLS: false,",
		pkg: "cmd/node", test: "TestAgentEncryptsNoRace",
	}, {
		name: "let tools talk to a client port in plaintext",
		file: "cmd/node/internal/keycopy/server.go", old: "return offerTLS(ctx, nc, u, cmp.Or(timeout, replyTimeout))", new: "return nc, nil",
		pkg: "cmd/node", test: "TestEveryToolEncryptsNoRace",
	}, {
		name: "let tools talk to an HTTP port in plaintext",
		file: "cmd/node/internal/tools/api_endpoint.go",
		old:  "return starttls.DialHTTP(func() (net.Conn, error) { return dial(address) })", new: "_ = starttls.DialHTTP; return dial(address)",
		pkg: "cmd/node", test: "TestEveryToolEncryptsNoRace",
	}, {
		name: "take a proxy on loopback for the node",
		file: "internal/starttls/client.go", old: " && address == conn.LocalAddr().String()", new: "",
		pkg: "internal/starttls", test: "TestOfferRESP",
	}, {
		name: "take a full node for one without TLS",
		file: "internal/starttls/client.go", old: "return nil, Refusal(line[1:])", new: "return conn, nil",
		pkg: "internal/starttls", test: "TestOfferRESP",
	}, {
		name: "take a self-made certificate for the operator's",
		file: "cmd/node/internal/certs/listener_optional.go", old: " && c.withOperators.Load()", new: "",
		pkg: "cmd/node", test: "TestClientsOfASelfMadeCertificateNoRace",
	}, {
		name: "chart: give the sidecar the administrator's login",
		file: "scripts/chart/templates/NOTES.txt", old: `include "holdfast.login" (list . "application")`, new: `include "holdfast.secret" .`,
		pkg: "test/kubernetes", test: "TestChartKeepsTheAdministrator",
	}, {
		name: "add the chart's users at every start",
		file: "cmd/node/acl_chart.go", old: "os.Stat(c.marker); err == nil {", new: "os.Stat(c.marker); err == nil && false {",
		pkg: "cmd/node", test: "TestChartUsersAreAddedOnceNoRace",
	},
}
