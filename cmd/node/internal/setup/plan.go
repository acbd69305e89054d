package setup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/storage"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
)

const (
	defaultPort = 6379
	httpPort    = 8080
	busOffset   = 10000 // a node listens for other nodes at its client port plus this offset
	fewestHosts = 3

	// The range of client ports. The service has no right to bind a lower port, and above the range, adding busOffset
	// would exceed 65535.
	lowestPort  = 1024
	highestPort = 65535 - busOffset
)

// plan is the state that "holdfast init" carries from one run to the next. It is stored as JSON in the folder private/.
type plan struct {
	Hosts           []host            `json:"hosts"`
	BootstrapExpect int               `json:"founders"`          // the nodes' bootstrap-expect, which adding a host must not change
	Backups         map[string]string `json:"backups,omitempty"` // the nodes' backup settings, by name

	// Listed has the hosts that the installed settings may still list, if init has since let running hosts keep those: see
	// deferHostLists.
	Listed []host `json:"listed,omitempty"`

	Applications []string          `json:"applications,omitempty"` // applications added with --application, beside the built-in one
	SocketGroups map[string]string `json:"socketGroups,omitempty"` // the values of --socket-group, by application

	LastLockOut string   `json:"lockOut,omitempty"`    // see Manifest.LockOut
	LockingOut  []string `json:"lockingOut,omitempty"` // the folders in --lock-out, until that run has written all files

	Replacement *replacement `json:"replacement,omitempty"` // nil once another run has changed the hosts

	Cluster  string              `json:"cluster,omitempty"`  // random id that init gives the cluster: see Manifest.Cluster
	Versions map[string][]string `json:"versions,omitempty"` // each folder's Manifest.Changes, by folder name

	Checksums map[string]string `json:"checksums,omitempty"` // SHA-256 of each file as the last run generated it, by path
	Edits     map[string]string `json:"edits,omitempty"`     // SHA-256 of each file that the last run found edited, by path
	Pending   []string          `json:"pending,omitempty"`   // path plus SHA-256 of each file that an interrupted run may have written
}

// host is a machine that runs a node.
type host struct {
	Name string `json:"name"` // a DNS name or an IP address
	Port int    `json:"port"` // the node's port for Redis clients
}

// ID returns the node's id, which is also the name of its folder: the host name, with dashes for the colons of an IPv6
// address.
func (h host) ID() string { return strings.ReplaceAll(strings.TrimLeft(h.Name, ":"), ":", "-") }

func (h host) Address() string { return hostPort(h.Name, h.Port) }
func (h host) Bus() string     { return hostPort(h.Name, h.Port+busOffset) }
func (h host) HTTP() string    { return hostPort(h.Name, httpPort) }

func (h host) Listen() string     { return hostPort(h.bind(), h.Port) }
func (h host) ListenHTTP() string { return hostPort(h.bind(), httpPort) }

// Remote returns the host as an scp destination, "HOST:", quoted for a shell.
func (h host) Remote() string { return flagvalue.ShellWord(net.JoinHostPort(h.Name, "")) }

// bind returns the host part of the node's listen addresses. That is "", for all interfaces, because a host behind NAT
// does not own the address at which it is reached. Only a loopback host binds its own address, since such nodes share a
// machine.
func (h host) bind() string {
	if h.isLoopback() {
		return h.Name
	}
	return ""
}

func (h host) isLoopback() bool { return h.Name == "localhost" || net.ParseIP(h.Name).IsLoopback() }

func hostPort(name string, port int) string { return net.JoinHostPort(name, strconv.Itoa(port)) }

// setHosts updates the plan's hosts from lists, the values of --hosts. isRelocated reports that at most half of the
// previous hosts remain, so that the cluster has to be restored from a backup; that is an error unless mayRelocate is
// set.
func (p *plan) setHosts(lists []string, mayRelocate bool) (isRelocated bool, err error) {
	if len(lists) == 0 && len(p.Hosts) > 0 {
		return false, nil
	}
	named, err := parseHosts(lists, defaultPort)
	if err != nil {
		return false, fmt.Errorf("--hosts: %w", err)
	}
	var kept []host // the previous hosts that remain, in their old order, and with their old ports unless --hosts gives new ones
	for _, h := range p.Hosts {
		withPort, _ := parseHosts(lists, h.Port)
		if at := slices.IndexFunc(withPort, func(other host) bool { return other.ID() == h.ID() }); at >= 0 {
			kept = append(kept, withPort[at])
		}
	}
	isRelocated = len(p.Hosts) > 0 && 2*len(kept) <= len(p.Hosts)
	switch {
	case isRelocated && !mayRelocate:
		return false, fmt.Errorf("--hosts: this directory belongs to the cluster of %s; list those too, or give another cluster its own --out. "+
			"If those hosts are lost, add --restore-from to restore the cluster on the new ones", p.Nodes())
	case len(named) < fewestHosts:
		return false, errors.New("--hosts: want at least three, such as db1,db2,db3, because fewer nodes survive no failure")
	case p.BootstrapExpect == 0 || len(named) < p.BootstrapExpect || isRelocated:
		p.BootstrapExpect = len(named)
	}
	p.Hosts = append(kept, without(named, kept)...)
	return isRelocated, nil
}

func without(hosts, others []host) []host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h host) bool { return h.isAmong(others) })
}

func (h host) isAmong(hosts []host) bool {
	return slices.ContainsFunc(hosts, func(other host) bool { return other.ID() == h.ID() })
}

func parseHosts(lists []string, defaultPort int) (hosts []host, err error) {
	addresses, err := flagvalue.Addresses(lists, defaultPort)
	if err != nil {
		return nil, err
	}
	for i, address := range addresses {
		h, err := parseHost(address)
		switch {
		case err != nil:
			return nil, fmt.Errorf("address %d: %w", i+1, err)
		case h.isAmong(hosts):
			return nil, fmt.Errorf("%s is listed twice; for several nodes on one machine, use holdfast local up", h.Name)
		case i > 0 && h.isLoopback() != hosts[0].isLoopback():
			return nil, errors.New("other hosts cannot reach a loopback address; name each host as the others reach it")
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// dnsName matches a lower-case host name. Its last label must contain a letter, since a number there would be a
// mistyped IP address.
var dnsName = regexp.MustCompile(`^(\w[\w-]*\.)*(\w[\w-]*)?[a-z][\w-]*$`)

func parseHost(address string) (host, error) {
	name, port, err := cli.SplitPort("hosts", address)
	if err != nil {
		return host{}, err
	}
	h := host{Name: strings.ToLower(strings.TrimSuffix(name, ".")), Port: port}
	ip, err := netip.ParseAddr(h.Name)
	isIP := err == nil && !ip.IsUnspecified() && ip.Zone() == ""
	if isIP {
		h.Name = ip.Unmap().String()
	}
	switch {
	case !isIP && !dnsName.MatchString(h.Name):
		return h, errors.New("want the name or the IP address of one host")
	case !storage.ValidNodeID(h.ID()):
		return h, errors.New("the name becomes the node's id, so it may have 64 characters at most")
	case slices.Contains(fixedFolders, h.ID()):
		return h, fmt.Errorf("another folder is called %s; give the host's full name or its IP address", h.ID())
	case port < lowestPort || port > highestPort || port == httpPort:
		return h, fmt.Errorf("want a port from %d to %d other than %d, which is for HTTP", lowestPort, highestPort, httpPort)
	}
	return h, nil
}

// Nodes returns the nodes' client addresses, separated by commas, for the setting nodes.
func (p *plan) Nodes() string { return p.list(host.Address) }

// Join returns the addresses at which the nodes listen for each other, separated by commas, for the setting join.
func (p *plan) Join() string { return p.list(host.Bus) }

func (p *plan) list(address func(host) string) string {
	var addresses []string
	for _, h := range p.Hosts {
		addresses = append(addresses, address(h))
	}
	return strings.Join(addresses, ",")
}

// IsEven reports whether the number of hosts is even, in which case one host fewer would tolerate as many failures.
func (p *plan) IsEven() bool { return len(p.Hosts)%2 == 0 }
