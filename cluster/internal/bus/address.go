package bus

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/status"
)

// Address determines the addresses at which other nodes and clients can reach this node.
type Address struct {
	AddressDeps

	onlyLocal sync.Once // makes checkClientAddress warn only once

	mu       sync.Mutex
	self     string   // this node's own entry in --join; "" while unknown, and never a name in Address.shared
	shared   []string // names that have also resolved to another node, and so must not be advertised
	outbound string   // this node's local IP address in connections with other nodes; "" while unknown
}

// AddressDeps holds the dependencies and settings of an Address.
type AddressDeps struct {
	*base.Env
	Listening net.Addr // local address of the bus's listener

	// The fields below are settings that cluster.Config documents. Listen and ListenTLS are Config.Client and
	// Config.ClientTLS there.
	Bus             string
	Announce        string
	Listen          string
	ListenTLS       string
	Advertise       string
	Join            []string
	BootstrapExpect int

	DataListeners, SentinelListeners status.Listeners
}

// NewAddress returns an Address that has learned nothing from connections or name lookups yet.
func NewAddress(deps AddressDeps) *Address {
	return &Address{AddressDeps: deps}
}

// Advertised returns the address at which other nodes dial this one.
func (a *Address) Advertised() string {
	self, outbound := a.addresses()
	if self != "" {
		return self
	}
	host, _, _ := net.SplitHostPort(a.Bus)
	_, port, _ := net.SplitHostPort(a.Listening.String())
	if !Unspecified(host) {
		return net.JoinHostPort(host, port)
	}
	if outbound == "" {
		outbound = "127.0.0.1" // fallback until there has been a connection with another node
	}
	return net.JoinHostPort(outbound, port)
}

// Client returns this node's client address, as it is announced to the other nodes.
func (a *Address) Client() string {
	if a.Announce != "" {
		return a.Announce
	}
	return a.reachable(a.Listen)
}

// ClientTLS is like Client for the second client port, which uses TLS. It returns "" if there is no such port, or if
// Announce is set.
func (a *Address) ClientTLS() string {
	if a.Announce != "" {
		return ""
	}
	return a.reachable(a.ListenTLS)
}

// Ports returns this node's listeners and host, from which any node can tell a client where to reach this one.
func (a *Address) Ports() status.Ports {
	host, _, _ := net.SplitHostPort(a.Advertised())
	return status.Ports{Data: a.DataListeners, Sentinel: a.SentinelListeners, Announce: a.Announce, Host: host}
}

// reachable turns a listen address into one that others can dial, by replacing a wildcard host with the host of
// Advertised.
func (a *Address) reachable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || !Unspecified(host) {
		return listen
	}
	host, _, _ = net.SplitHostPort(a.Advertised())
	return net.JoinHostPort(host, port)
}

// checkClientAddress warns once if clients on other hosts would be sent to a loopback address. local and
// remote are the ends of a connection with another node.
func (a *Address) checkClientAddress(local, remote net.Addr) {
	client := a.Client()
	host, _, _ := net.SplitHostPort(client)
	if a.Announce != "" || !loopback(host) || !otherHost(local, remote) {
		return
	}
	a.onlyLocal.Do(func() {
		a.Log.Warn("clients on other hosts cannot reach this node: set --listen to an address that they can reach, "+
			"or --announce if they use another one", "address", client)
	})
}

func loopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// otherHost reports whether a connection with these two ends leads to another host. On a single host, both ends have
// the same IP address, or loopback addresses.
func otherHost(local, remote net.Addr) bool {
	l, err := netip.ParseAddrPort(local.String())
	r, remoteErr := netip.ParseAddrPort(remote.String())
	return err == nil && remoteErr == nil && l.Addr() != r.Addr() && !r.Addr().IsLoopback()
}

// Unspecified reports whether the host of a listen address is empty or a wildcard such as 0.0.0.0.
func Unspecified(host string) bool {
	return host == "" || net.ParseIP(host).IsUnspecified()
}

// addresses returns the name by which others can dial this node, from --advertise or --join, and its local IP address
// in connections with other nodes. Each is "" while unknown.
func (a *Address) addresses() (self, outbound string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if given := a.Advertise; given != "" && !slices.Contains(a.shared, given) {
		return given, a.outbound
	}
	return a.self, a.outbound
}

// NoteName records the result of resolving name, an entry of --join. The parameter self says that the name leads to
// this node, and alone that it resolves to a single address. This node advertises a name that leads only to itself and
// has never led to another node. It does not if --join has fewer entries than expected nodes, because the name may then
// belong to a service whose other nodes are not in DNS yet.
func (a *Address) NoteName(name string, self, alone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	onlySelf := self && alone
	namesOneNode := slices.Contains(a.Join, name) && len(a.Join) >= a.BootstrapExpect
	standsForSelf := self || name == a.self
	switch {
	case onlySelf && namesOneNode && !slices.Contains(a.shared, name):
		a.self = name
	case standsForSelf && !onlySelf && name != a.Advertise:
		a.markShared(name)
	}
}

// noteAddressOf stops this node from advertising its name if the hello h shows that another node advertises the same
// one.
func (a *Address) noteAddressOf(h Hello) {
	host, _, _ := net.SplitHostPort(h.Bus)
	if h.NodeID == a.NodeID || net.ParseIP(host) != nil || h.Bus != a.Advertised() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.markShared(h.Bus)
}

// markShared records that a name leads to several nodes, which stops this node from advertising it. The caller holds
// mu.
func (a *Address) markShared(name string) {
	if slices.Contains(a.shared, name) {
		return
	}
	a.shared = append(a.shared, name)
	if name == a.self || name == a.Advertise {
		a.self = ""
		a.Log.Warn("name resolves to several nodes; advertising this node's own address instead", "name", name)
	}
}

// noteLocalAddress records this node's local IP address in a connection with another node. It keeps the first address,
// unless that is a loopback address, which is useless on other machines.
func (a *Address) noteLocalAddress(conn net.Conn) {
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	a.mu.Lock()
	defer a.mu.Unlock()
	reachesFurther := net.ParseIP(a.outbound).IsLoopback() && !net.ParseIP(host).IsLoopback()
	if err == nil && (a.outbound == "" || reachesFurther) {
		a.outbound = host
	}
}

// HasName reports whether other nodes can dial this one by a name from --advertise or --join.
func (a *Address) HasName() bool {
	self, _ := a.addresses()
	return self != ""
}
