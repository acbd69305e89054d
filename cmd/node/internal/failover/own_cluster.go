package failover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/drill"
	"holdfast/internal/lan"
)

const ownNodes = 3

// ownCluster is the cluster that the drill starts itself: three child processes. They run in network namespaces of
// their own (see package lan) if those are available, and otherwise on loopback.
type ownCluster struct {
	store   store
	nodes   []*ownNode
	release func() // releases the network namespaces or the reserved ports
}

func newOwnCluster(dir string, flags []string) (*ownCluster, error) {
	c := &ownCluster{store: store{kind: holdfastKind, probeKey: "probe"}}
	base, places, err := c.openNetwork()
	if err != nil {
		return nil, err
	}
	var buses []string
	for i, place := range places {
		n := &ownNode{server: server{id: fmt.Sprint("n", i+1)}, dir: dir, place: place}
		n.dialer.Timeout = replyTimeout
		host := "127.0.0.1"
		if place != nil {
			// Clients dial from the node's own network namespace, so that a partition does not cut them off from their
			// node.
			host, n.dialer.From = place.IP, place.DialContext
			n.args = []string{"--protected-mode", "no"}
		}
		n.addr = fmt.Sprint(host, ":", base+1+i)
		buses = append(buses, fmt.Sprint(host, ":", base+1+ownNodes+i))
		c.nodes = append(c.nodes, n)
		c.store.servers = append(c.store.servers, n.server)
	}
	for i, n := range c.nodes {
		n.args = slices.Concat(n.args, flags, []string{
			"--id", n.id, "--dir", filepath.Join(dir, n.id), "--listen", n.addr, "--bus", buses[i],
			"--join", strings.Join(buses, ","), "--bootstrap-expect", strconv.Itoa(ownNodes), "--secret-file", filepath.Join(dir, "secret"),
		})
	}
	return c, nil
}

// The range of ports for the drill's own nodes. It lies below the ephemeral ports, because an outgoing connection could
// otherwise take the port of a node while that node is down.
const (
	firstBase, lastBase = 24000, 25000
	portsPerBase        = 1 + 2*ownNodes
)

// openNetwork returns the first port of a free block of ports, and each node's network namespace, which is nil on
// loopback. On loopback it listens on the base port, which reserves the block against other drills.
func (c *ownCluster) openNetwork() (base int, places []*lan.Place, err error) {
	if lan.Inside() {
		network, err := lan.New(ownNodes)
		if err != nil {
			return 0, nil, err
		}
		c.release = network.Close
		return firstBase, network.Places, nil
	}
	for base = firstBase; base < lastBase; base += portsPerBase {
		c.release, err = reserve(base)
		if err == nil {
			return base, make([]*lan.Place, ownNodes), nil
		}
	}
	return 0, nil, fmt.Errorf("find free ports: %w", err)
}

func reserve(base int) (release func(), err error) {
	lock, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base))
	if err != nil {
		return nil, err
	}
	for port := base + 1; port < base+portsPerBase; port++ {
		probe, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			lock.Close()
			return nil, err
		}
		probe.Close()
	}
	return func() { lock.Close() }, nil
}

func (c *ownCluster) start(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, n := range c.nodes {
		group.Go(func() error { return n.awaitReady(ctx) })
	}
	return group.Wait()
}

func (c *ownCluster) close() {
	for _, n := range c.nodes {
		if n.process != nil {
			n.kill()
		}
	}
	c.release()
}

// roles waits until one node is the leader and another node follows it, and returns both.
func (c *ownCluster) roles(ctx context.Context) (leader, follower *ownNode, err error) {
	err = retry.Poll(ctx, drill.HangTimeout, func() error {
		for i, n := range c.nodes {
			leader, follower = n, c.nodes[(i+1)%ownNodes]
			if leader.info("raft")["raft_role"] == "leader" && follower.info("raft")["raft_leader_id"] == leader.id {
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader, follower, err
}
