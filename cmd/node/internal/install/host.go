package install

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/flagvalue"
)

// refuseOtherHost returns an error if the folder being installed evidently belongs to another host, so that the node
// would advertise a wrong address: another name in the join list fits this host better than the folder's. Behind NAT a
// host may not recognize its own address, and then any folder passes.
func refuseOtherHost(offered settings) error {
	own := max(fitOf(hostOf(offered.values["advertise"])), fitOf(offered.values["id"]))
	members, _ := flagvalue.Addresses([]string{offered.values["join"]}, 1)
	for _, member := range members {
		if fitOf(hostOf(member)) > own {
			return errors.New("this host is " + hostOf(member) + ", but this folder is another node's")
		}
	}
	return nil
}

func hostOf(address string) string {
	name, _, _ := net.SplitHostPort(address)
	return name
}

// fit says how certainly a name or an IP address stands for this host.
type fit int

const (
	otherHost fit = iota
	sameLabel     // only the first label is the same, as it is for redis.a.example.com and redis.b.example.com
	sameHost
)

func fitOf(name string) fit {
	if ip := net.ParseIP(name); ip != nil && !ip.IsLoopback() && isOwnAddress(ip) {
		return sameHost
	}
	own, _ := os.Hostname()
	label, _, _ := strings.Cut(name, ".")
	ownLabel, _, _ := strings.Cut(own, ".")
	switch {
	case !strings.EqualFold(label, ownLabel):
		return otherHost
	case strings.EqualFold(name, strings.TrimSuffix(own, ".")), resolvesHere(name):
		return sameHost
	}
	return sameLabel
}

func resolvesHere(name string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupIP(ctx, "ip", name) // a name that cannot be resolved is no evidence
	return slices.ContainsFunc(addresses, isOwnAddress)
}

// isOwnAddress also accepts any loopback address, because Debian gives a host's own name 127.0.1.1.
func isOwnAddress(ip net.IP) bool {
	own, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip.String()+"/") })
}
