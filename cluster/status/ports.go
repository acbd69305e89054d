package status

// Ports says at which addresses a server accepts which kind of client, so that each client can be given an address that
// suits it.
type Ports struct {
	Data     Listeners
	Sentinel Listeners

	Announce string // the host:port that the operator wants announced to clients for the data port; "" if there is none
	Host     string // the host to tell clients for a listener that is bound to all addresses
}

// Listeners holds the host:port to which a server is bound for clients without TLS, and for clients with TLS. The two
// may be the same. An address is "" if the server refuses that kind of client.
type Listeners struct{ Plain, TLS string }
