package bus

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/status"
)

// Address works out the addresses at which nodes and clients reach this node.
type Address struct {
	AddressDeps

	onlyLocal sync.Once // has warned: see checkClientAddress

	mu       sync.Mutex
	self     string   // this node's entry in --join; "" while unknown, and never one of shared
	shared   []string // names that have led to another node as well
	outbound string   // this node's address in connections with others; "" while unknown
}

// AddressDeps is what an Address is given.
type AddressDeps struct {
	*base.Env
	Listening net.Addr // of the bus's listener

	// Settings, which cluster.Config describes.
	Bus             string
	Announce        string
	Listen          string
	ListenTLS       string
	Advertise       string
	Join            []string
	BootstrapExpect int

	DataListeners, SentinelListeners status.Listeners
}

// NewAddress returns an Address.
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
		outbound = "127.0.0.1" // there was no connection with another node yet
	}
	return net.JoinHostPort(outbound, port)
}

// Client returns the address for clients that this node tells the others.
func (a *Address) Client() string {
	if a.Announce != "" {
		return a.Announce
	}
	return a.reachable(a.Listen)
}

// ClientTLS is client for a second port with TLS, or "".
func (a *Address) ClientTLS() string {
	if a.Announce != "" {
		return ""
	}
	return a.reachable(a.ListenTLS)
}

// Ports returns what any node needs to tell a client where it reaches this one.
func (a *Address) Ports() status.Ports {
	host, _, _ := net.SplitHostPort(a.Advertised())
	return status.Ports{Data: a.DataListeners, Sentinel: a.SentinelListeners, Announce: a.Announce, Host: host}
}

// reachable gives a listen address that stands for every address the host of advertised.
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

// otherHost reports whether a connection leads to another host. Both ends on one host have the same
// address, or loopback addresses.
func otherHost(local, remote net.Addr) bool {
	l, err := netip.ParseAddrPort(local.String())
	r, remoteErr := netip.ParseAddrPort(remote.String())
	return err == nil && remoteErr == nil && l.Addr() != r.Addr() && !r.Addr().IsLoopback()
}

// Unspecified reports whether a host to listen on means every address.
func Unspecified(host string) bool {
	return host == "" || net.ParseIP(host).IsUnspecified()
}

// addresses returns the name by which others can dial this node, from --advertise or --join, and its
// address in connections with other nodes. Both are "" while unknown.
func (a *Address) addresses() (self, outbound string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if given := a.Advertise; given != "" && !slices.Contains(a.shared, given) {
		return given, a.outbound
	}
	return a.self, a.outbound
}

// NoteName records what a discovery has shown of an entry of --join. The others can dial this node by
// that entry if it leads to this node alone, and never has led to another one. A list with fewer
// entries than nodes may name a service, whose other nodes are just not in DNS yet.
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
		a.share(name)
	}
}

// noteAddressOf notices that another node advertises the same name as this one.
func (a *Address) noteAddressOf(h Hello) {
	host, _, _ := net.SplitHostPort(h.Bus)
	if h.NodeID == a.NodeID || net.ParseIP(host) != nil || h.Bus != a.Advertised() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.share(h.Bus)
}

// share stops this node from advertising a name. The caller holds mu.
func (a *Address) share(name string) {
	if slices.Contains(a.shared, name) {
		return
	}
	a.shared = append(a.shared, name)
	if name == a.self || name == a.Advertise {
		a.self = ""
		a.Log.Warn("name resolves to several nodes; advertising this node's own address instead", "name", name)
	}
}

// noteLocalAddress records the address that this node has in a connection with another. It keeps
// the first one, unless that is a loopback address: those mean nothing on other machines.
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
