package formation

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
	"holdfast/cluster/internal/gate"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/peertls"
	"holdfast/cluster/socket"
)

// discovery says which nodes have answered at a list of addresses.
type discovery struct {
	self     string
	newNodes []*bus.Link // that belong to no cluster
	members  []*bus.Link
	err      error                // a final refusal: see gate.Gate.IsFinal
	answered map[string]bus.Hello // by address
	silent   map[string]error     // why there is no link to an address
}

// discover dials every address behind these names, all at the same time.
func (f *Formation) discover(ctx context.Context, names []string) *discovery {
	found := &discovery{self: f.NodeID, answered: map[string]bus.Hello{}, silent: map[string]error{}}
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
					l, err := f.Bus.DialLink(address, "", f.Scaled(bus.ProbeTimeout))
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						f.Address.NoteName(name, l.Peer.Boot == f.Boot, len(addresses) == 1)
						found.answered[address] = l.Peer
						found.add(l, f.Boot)
						return
					}
					found.silent[address] = err
					if f.Gate.IsFinal(err) && !gate.IsDecisive(found.err) {
						found.err = err
					}
				})
			}
		})
	}
	wg.Wait()
	return found
}

// Resolve returns the addresses that a name stands for.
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

// add keeps a link, unless it leads to this process or to one that has answered already.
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

// names returns the ids of all new nodes, sorted.
func (s *discovery) names() []string { return slices.Sorted(slices.Values(append(s.newIDs(), s.self))) }

// doubts returns the addresses behind which a cluster may exist. Only a refused connection or a name
// that does not exist shows that no node is there; force takes all silence for that.
func (s *discovery) doubts(force bool) (addresses []string) {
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

// strangers returns the addresses at which another cluster answers. For a node that is alone, so does whoever has another secret.
func (s *discovery) strangers(alone bool) (addresses []string) {
	for address, err := range s.silent {
		if strings.HasPrefix(gate.KindOf(err).Text, member.OtherCluster) || alone && errors.As(err, new(*peertls.Error)) {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// rejoining returns a node that has superseded data of a cluster, or "".
func (s *discovery) rejoining() string {
	for _, l := range s.newNodes {
		if l.Peer.Rejoins {
			return l.Peer.NodeID
		}
	}
	return ""
}

// expectations names the new nodes whose --bootstrap-expect is not this node's, or returns "".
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

// waiting returns a state of the formation, followed by why addresses do not answer.
func (s *discovery) waiting(format string, args ...any) error {
	texts := []string{fmt.Sprintf(format, args...)}
	for _, address := range slices.Sorted(maps.Keys(s.silent)) {
		err := s.silent[address]
		if op, ok := err.(*net.OpError); ok {
			err = op.Err // without the address
		}
		texts = append(texts, fmt.Sprintf("%s: %v", address, err))
	}
	return errors.New(strings.Join(texts, "; "))
}
