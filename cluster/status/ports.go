package status

// Ports says where a server takes which kind of client, so that each client can be told an address that suits it.
type Ports struct {
	Data     Listeners
	Sentinel Listeners

	Announce string // the host:port that an operator has given for Data; "" without one
	Host     string // stands for the host of a listener that is bound to every address
}

// Listeners has the host:port that a server is bound to for clients without TLS, and that for clients with it. They may be the same.
// One is "" if the server refuses such clients.
type Listeners struct{ Plain, TLS string }
