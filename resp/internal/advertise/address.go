// Package advertise chooses the address at which another server is advertised to a client, so that the client can
// connect there in the same way as it has connected to this server.
package advertise

import (
	"net"
	"net/netip"

	"holdfast/cluster/status"
)

// Client describes how a client has connected to this server.
type Client struct {
	TLS      bool
	From, To netip.Addr // the client's and the server's IP address; zero for a Unix socket
}

// Data returns the host:port at which the client reaches a server's data port, or "" if there is none.
func (c Client) Data(server status.Ports) string {
	listener := c.pick(server.Data)
	if listener != "" && isTranslated(server) {
		return server.Announce
	}
	return c.address(server, listener)
}

// Sentinel returns the host:port at which the client reaches a server's Sentinel port, or "" if none is known.
func (c Client) Sentinel(server status.Ports) string {
	if isTranslated(server) {
		return ""
	}
	return c.address(server, c.pick(server.Sentinel))
}

func (c Client) pick(l status.Listeners) string {
	if c.TLS {
		return l.TLS
	}
	return l.Plain
}

// address turns the address that a server is bound to into one that the client can dial.
func (c Client) address(server status.Ports, listener string) string {
	host, port := split(listener)
	switch {
	case listener == "":
		return ""
	case server.Announce != "" && isWildcard(host), isAnnounced(server, host):
		host, _ = split(server.Announce)
	case isWildcard(host) && isLoopback(server.Host) && c.To.IsValid() && !c.To.IsLoopback():
		host = c.To.String() // the server runs on this host, so use the address that the client has dialed
	case isWildcard(host):
		host = server.Host
	case isLoopback(host) && c.isRemote():
		return ""
	}
	return net.JoinHostPort(host, port)
}

func (c Client) isRemote() bool { return c.From != c.To && !c.From.IsLoopback() }

// isAnnounced reports whether the server has a data listener on host with the port that it announces, so that the
// announced address leads to that host.
func isAnnounced(server status.Ports, host string) bool {
	_, port := split(server.Announce)
	listener := net.JoinHostPort(host, port)
	return listener == server.Data.Plain || listener == server.Data.TLS
}

// isTranslated reports whether a server announces a port on which it does not listen, as behind NAT. How its other
// ports are translated is then unknown.
func isTranslated(server status.Ports) bool {
	_, announced := split(server.Announce)
	_, plain := split(server.Data.Plain)
	_, secure := split(server.Data.TLS)
	return server.Announce != "" && announced != plain && announced != secure
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func split(address string) (host, port string) {
	host, port, _ = net.SplitHostPort(address)
	return host, port
}
