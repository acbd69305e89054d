package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/peertls"
	"holdfast/cluster/socket"
)

// discovery is the result of dialling a list of addresses: which nodes have answered, and why the other addresses have
// not.
type discovery struct {
	self     string
	newNodes []*bus.Link // links to the answering nodes that belong to no cluster
	members  []*bus.Link
	err      error                // a node's refusal that retrying cannot overcome, or nil: see peerfilter.Filter.IsFinal
	answered map[string]bus.Hello // the hello of each node that has answered, by address
	silent   map[string]error     // the error for each address or name that has yielded no link
}

// discover resolves the host:port names and dials all their addresses concurrently. The caller must close the result,
// which holds open links.
func (c *Coordinator) discover(ctx context.Context, names []string) *discovery {
	found := &discovery{self: c.NodeID, answered: map[string]bus.Hello{}, silent: map[string]error{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		wg.Go(func() {
			addresses, err := Resolve(ctx, name)
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				found.silent[name] = err
			}
			for _, address := range addresses {
				wg.Go(func() {
					l, err := c.Bus.DialLink(address, "", c.Scaled(bus.QueryTimeout))
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						c.Address.NoteName(name, l.Peer.Boot == c.Boot, len(addresses) == 1)
						found.answered[address] = l.Peer
						found.add(l, c.Boot)
						return
					}
					found.silent[address] = err
					if c.PeerFilter.IsFinal(err) && !peerfilter.IsDecisive(found.err) {
						found.err = err
					}
				})
			}
		})
	}
	wg.Wait()
	return found
}

// Resolve returns an IP:port address for each IP address of the host in a host:port address. It returns the address
// unchanged if there is no host name to look up.
func Resolve(ctx context.Context, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || net.ParseIP(host) != nil {
		return []string{address}, nil
	}
	ips, err := socket.Lookup(ctx, host)
	for i, ip := range ips {
		ips[i] = net.JoinHostPort(ip, port)
	}
	return ips, err
}

// add keeps a link to a new node or a member. It closes the link instead if it leads to this process, whose boot id is
// self, or to a process that has already answered.
func (s *discovery) add(l *bus.Link, self uint64) {
	same := func(other *bus.Link) bool { return other.Peer.Boot == l.Peer.Boot }
	switch {
	case l.Peer.Boot == self || slices.ContainsFunc(s.newNodes, same) || slices.ContainsFunc(s.members, same):
		l.Close()
		return
	case l.Peer.ClusterID != "":
		s.members = append(s.members, l)
	default:
		s.newNodes = append(s.newNodes, l)
	}
	go l.Run()
}

func (s *discovery) close() {
	for _, l := range slices.Concat(s.newNodes, s.members) {
		l.Close()
	}
}

// newIDs returns the ids of the other new nodes.
func (s *discovery) newIDs() (ids []string) {
	for _, l := range s.newNodes {
		ids = append(ids, l.Peer.NodeID)
	}
	return ids
}

// names returns the sorted ids of all new nodes, including this one.
func (s *discovery) names() []string { return slices.Sorted(slices.Values(append(s.newIDs(), s.self))) }

// inconclusive returns the addresses that did not answer, and behind which a cluster may exist. Only a refused
// connection or a nonexistent name proves that no node is there. With force (--bootstrap-force), every failure counts
// as such proof.
func (s *discovery) inconclusive(force bool) (addresses []string) {
	for address, err := range s.silent {
		var lookup *net.DNSError
		noSuchName := errors.As(err, &lookup) && lookup.IsNotFound
		if !force && !noSuchName && !errors.Is(err, syscall.ECONNREFUSED) {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// strangers returns the addresses at which a node of another cluster answers. If this node is the only member of its
// cluster (alone), they include the addresses at which TLS authentication fails, as with another secret.
func (s *discovery) strangers(alone bool) (addresses []string) {
	for address, err := range s.silent {
		if strings.HasPrefix(peerfilter.KindOf(err).Text, member.OtherCluster) || alone && errors.As(err, new(*peertls.Error)) {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// rejoining returns the id of a discovered node that has outdated data of a cluster and waits to be readmitted, or ""
// if there is none.
func (s *discovery) rejoining() string {
	for _, l := range s.newNodes {
		if l.Peer.Rejoins {
			return l.Peer.NodeID
		}
	}
	return ""
}

// expectations returns a clause for an error message. It names the new nodes whose --bootstrap-expect differs from the
// given value, which is this node's own, and is "" if none differs.
func (s *discovery) expectations(mine int) string {
	var others []string
	for _, l := range s.newNodes {
		if l.Peer.Expect != 0 && l.Peer.Expect != uint64(mine) {
			others = append(others, fmt.Sprintf("%d at %s", l.Peer.Expect, l.Peer.NodeID))
		}
	}
	if len(others) == 0 {
		return ""
	}
	slices.Sort(others)
	return fmt.Sprintf(", but --bootstrap-expect is %d here and %s: give all nodes the same", mine, strings.Join(others, ", "))
}

// waiting returns an error that says what the bootstrap is waiting for, followed by the reason why each silent address
// did not answer.
func (s *discovery) waiting(format string, args ...any) error {
	texts := []string{fmt.Sprintf(format, args...)}
	for _, address := range slices.Sorted(maps.Keys(s.silent)) {
		err := s.silent[address]
		if op, ok := err.(*net.OpError); ok {
			err = op.Err // unwrap the dial error, so that the message does not repeat the address
		}
		texts = append(texts, fmt.Sprintf("%s: %v", address, err))
	}
	return errors.New(strings.Join(texts, "; "))
}
