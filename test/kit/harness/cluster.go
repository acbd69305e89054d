// Package harness runs clusters of real processes, on this machine or on the hosts of package
// host.
//
//   - cluster.go: a Cluster: start it, find its leader, compare the states of its nodes (Agree)
//   - node.go: a Node: start, kill, stop and pause its process, ask for its INFO, memory and log
//   - conn.go, fill.go: a plain client of the Redis protocol
//   - redis.go: redis-server, to compare with
//   - docker.go, stack.go: a Docker engine, and the cluster of docker-compose.yml in it
//   - ports.go, host.go, listen.go: addresses
//   - certificates.go: certificates for TLS
//   - setting.go: settings of tests, from the environment
//   - build.go, cpu.go: the node's binary, and the time that processes use
//   - release.go: the binaries of earlier releases
//   - endwith_*.go: nodes end with the test
package harness

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/test/kit/wait"
)

// Config describes a cluster.
type Config struct {
	Binary string   // see Build
	Dir    string   // for data and logs
	Nodes  int      // default 3
	Base   int      // of the ports: see ports.go. 0: one that is free.
	Flags  []string // further flags of every node
	Plain  bool     // connections between nodes are not encrypted, which only nodes on loopback may do
	Hosts  []Host   // where the nodes run, if not on this machine; more than Nodes if Add is used
}

// Cluster is a set of nodes that know each other. No process runs before Start.
type Cluster struct {
	Nodes []*Node
	Base  int

	config Config
	ports  net.Listener // see reserveBase
}

// New makes a cluster. It starts no process.
func New(config Config) (*Cluster, error) {
	if config.Nodes == 0 {
		config.Nodes = 3
	}
	if len(config.Hosts) > 0 {
		config.Base = firstBase // each host has its own ports
	}
	c := &Cluster{Base: config.Base, config: config}
	if c.Base == 0 {
		var err error
		if c.Base, c.ports, err = reserveBase(config.Nodes + 2); err != nil { // two more for Add
			return nil, err
		}
	}
	var join []string
	for i := 1; i <= config.Nodes; i++ {
		join = append(join, c.host(i).address(c.Base+busOffset+i))
	}
	for i := 1; i <= config.Nodes; i++ {
		n := c.Add(fmt.Sprintf("n%d", i), i)
		n.Flags = append(n.Flags, "--join", strings.Join(join, ","), "--bootstrap-expect", strconv.Itoa(config.Nodes))
	}
	return c, nil
}

func (c *Cluster) address(offset int) string { return fmt.Sprintf("127.0.0.1:%d", c.Base+offset) }

func (c *Cluster) host(i int) Host {
	if i <= len(c.config.Hosts) {
		return c.config.Hosts[i-1]
	}
	return Host{}
}

// Add adds a node with the i-th ports and without --join. It starts no process.
func (c *Cluster) Add(name string, i int) *Node {
	dir := filepath.Join(c.config.Dir, fmt.Sprintf("%s.%d", name, i))
	host := c.host(i)
	n := &Node{
		Name: name, Addr: host.address(c.Base + i), HTTP: host.address(c.Base + httpOffset + i), Bus: host.address(c.Base + busOffset + i),
		Dir: dir, host: host, binary: c.config.Binary, log: dir + ".log",
	}
	if host.Dir != "" {
		dir, n.Dir = host.Dir, host.Dir
	}
	n.Flags = append([]string{"--id", name, "--dir", dir, "--listen", n.Addr, "--bus", n.Bus, "--http", n.HTTP}, c.config.Flags...)
	if !c.config.Plain && !slices.Contains(n.Flags, "--secret-file") && !slices.Contains(n.Flags, "--peer-cert") {
		n.Flags = append(n.Flags, "--secret-file", filepath.Join(c.config.Dir, "secret"))
	}
	if host.IP != "" {
		n.Flags = append(n.Flags, "--protected-mode", "no") // there is no password, and clients are on other hosts
	}
	c.Nodes = append(c.Nodes, n)
	return n
}

// Start starts every node that does not run, and returns when all are ready.
func (c *Cluster) Start() error {
	for _, n := range c.Nodes {
		if !n.Running() {
			if err := n.Start(); err != nil {
				return err
			}
		}
	}
	return c.WaitReady(wait.Timeout)
}

// WaitReady returns when every node is ready.
func (c *Cluster) WaitReady(timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	for _, n := range c.Nodes {
		if err := n.WaitReady(time.Until(deadline)); err != nil {
			return err
		}
	}
	return nil
}

// Close kills all processes, also paused ones.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		n.Kill()
	}
	if c.ports != nil {
		c.ports.Close()
	}
}

// Addrs returns the nodes' addresses for clients.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Leader waits until a node says that it leads and another one says that it follows that node. In
// a cluster of one, the first is enough. Leave out nodes that are paused: they would not answer.
func (c *Cluster) Leader(without ...*Node) (leader *Node, err error) {
	err = wait.Within(wait.Timeout, func() error {
		leading := map[string]*Node{}
		followed := map[string]bool{}
		for _, n := range c.Others(without...) {
			info, err := n.Info("raft")
			switch {
			case err != nil:
			case info["raft_role"] == "leader":
				leading[info["raft_term"]] = n
			default:
				followed[info["raft_term"]+" "+info["raft_leader_id"]] = true
			}
		}
		for term, n := range leading {
			if len(c.Nodes) == 1 || followed[term+" "+n.Name] {
				leader = n
				return nil
			}
		}
		return errors.New("no leader")
	})
	return leader, err
}

// Others returns all nodes except some.
func (c *Cluster) Others(without ...*Node) []*Node {
	var others []*Node
next:
	for _, n := range c.Nodes {
		for _, w := range without {
			if n == w {
				continue next
			}
		}
		others = append(others, n)
	}
	return others
}

// Agree returns nil once all nodes have applied the same entries and have the same DEBUG DIGEST.
// Tests call it last. No client may write meanwhile; keys may expire.
func (c *Cluster) Agree() error {
	return wait.Within(wait.Timeout, func() error {
		before, _, err := c.states()
		if err != nil {
			return err
		}
		after, digests, err := c.states()
		if err != nil || !same(before) || !same(after) || before[0] != after[0] {
			return fmt.Errorf("the nodes do not come to the same entry: applied %v, then %v (%v)", before, after, err)
		}
		if !same(digests) {
			return wait.GiveUp(fmt.Errorf("at entry %s the digests differ: %v", after[0], digests))
		}
		return nil
	})
}

// states asks every node first for its digest, then for its index.
func (c *Cluster) states() (applied, digests []string, err error) {
	for _, n := range c.Nodes {
		digest, err := n.Do("DEBUG", "DIGEST")
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		info, err := n.Info("raft")
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		applied = append(applied, info["raft_applied_index"])
		digests = append(digests, fmt.Sprint(digest))
	}
	return applied, digests, nil
}

func same(values []string) bool {
	for _, v := range values {
		if v != values[0] {
			return false
		}
	}
	return true
}
