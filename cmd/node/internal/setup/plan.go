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
	"holdfast/cmd/node/internal/typed"
)

const (
	defaultPort = 6379
	httpPort    = 8080
	busOffset   = 10000 // from a node's client port
	fewestHosts = 3

	// The service has no right to bind a lower port, and the bus has to fit above.
	lowestPort  = 1024
	highestPort = 65535 - busOffset
)

// plan is what a run needs to know of the earlier ones. The vault stores it as JSON.
type plan struct {
	Hosts    []host            `json:"hosts"`
	Founders int               `json:"founders"`          // the nodes' bootstrap-expect, which an added host must not change
	Backups  map[string]string `json:"backups,omitempty"` // the nodes' settings, by name

	Applications []string `json:"applications,omitempty"` // beside the first

	Cluster  string              `json:"cluster,omitempty"`  // for the manifests
	Versions map[string][]string `json:"versions,omitempty"` // likewise, by folder

	Checksums map[string]string `json:"checksums,omitempty"` // of each derived file as the last run made it, by path
	Edits     map[string]string `json:"edits,omitempty"`     // of those that it found edited
	Pending   []string          `json:"pending,omitempty"`   // the path and checksum of what interrupted runs may have written since
}

// host is where a node runs.
type host struct {
	Name string `json:"name"` // or an IP address
	Port int    `json:"port"` // for clients
}

// ID names the node and its folder.
func (h host) ID() string { return strings.ReplaceAll(strings.TrimLeft(h.Name, ":"), ":", "-") }

func (h host) Address() string { return hostPort(h.Name, h.Port) }
func (h host) Bus() string     { return hostPort(h.Name, h.Port+busOffset) }
func (h host) HTTP() string    { return hostPort(h.Name, httpPort) }

func (h host) Listen() string     { return hostPort(h.bind(), h.Port) }
func (h host) ListenHTTP() string { return hostPort(h.bind(), httpPort) }

// Remote is the host in the syntax of scp.
func (h host) Remote() string { return typed.ShellWord(net.JoinHostPort(h.Name, "")) }

// bind is empty, for all interfaces, because a host behind NAT lacks the address at which it is reached. Only nodes on loopback
// addresses share a machine.
func (h host) bind() string {
	if h.isLoopback() {
		return h.Name
	}
	return ""
}

func (h host) isLoopback() bool { return h.Name == "localhost" || net.ParseIP(h.Name).IsLoopback() }

func hostPort(name string, port int) string { return net.JoinHostPort(name, strconv.Itoa(port)) }

// setHosts takes --hosts. It reports whether those replace so many that the cluster has to be restored.
func (p *plan) setHosts(lists []string, mayRelocate bool) (isRelocated bool, err error) {
	if len(lists) == 0 && len(p.Hosts) > 0 {
		return false, nil
	}
	named, err := parseHosts(lists, defaultPort)
	if err != nil {
		return false, fmt.Errorf("--hosts: %w", err)
	}
	var kept []host // in their order, and with their ports unless others are named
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
	case p.Founders == 0 || len(named) < p.Founders || isRelocated:
		p.Founders = len(named)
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
	addresses, err := typed.Addresses(lists, defaultPort)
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

// dnsName has a last label that is no number, since that would be a mistyped IP address.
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

// Nodes lists the client addresses.
func (p *plan) Nodes() string { return p.list(host.Address) }

// Join lists the bus addresses.
func (p *plan) Join() string { return p.list(host.Bus) }

func (p *plan) list(address func(host) string) string {
	var addresses []string
	for _, h := range p.Hosts {
		addresses = append(addresses, address(h))
	}
	return strings.Join(addresses, ",")
}

// IsEven reports whether one of the hosts adds nothing to the failures that the cluster survives.
func (p *plan) IsEven() bool { return len(p.Hosts)%2 == 0 }
