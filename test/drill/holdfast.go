package main

import (
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/internal/drill"
	"holdfast/internal/lan"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// holdfast is a cluster with the defaults of Holdfast. Its clients are spread over all nodes.
type holdfast struct {
	*harness.Cluster
	lan    *lan.LAN // nil if the nodes share this machine's loopback
	rand   *rand.Rand
	stored int // the number of sessions that fill stores
}

// startHoldfast starts three nodes. base is for their ports: see harness.Config. Close the result
// even after an error.
func startHoldfast(binary, dir string, base int, o *options) (h holdfast, err error) {
	h.rand, h.stored = rand.New(rand.NewPCG(o.seed, 0)), o.stored
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return h, err
	}
	config := harness.Config{Binary: binary, Dir: dir, Base: base, Plain: o.plain, Flags: strings.Fields(os.Getenv("HOLDFAST_FLAGS"))}
	if lan.Inside() {
		if h.lan, err = lan.New(4); err != nil {
			return h, err
		}
		config.Hosts = h.hosts()
	}
	if h.Cluster, err = harness.New(config); err != nil {
		return h, err
	}
	return h, h.Start()
}

func (holdfast) name() string               { return "Holdfast" }
func (h holdfast) nodes() []*harness.Node   { return h.Nodes }
func (holdfast) deadlines() bool            { return true }
func (h holdfast) heals() time.Duration     { return time.Second + h.loads() }
func (h holdfast) equal() error             { return h.Agree() }
func (holdfast) stop(n *harness.Node) error { return n.Stop() }

func (holdfast) repair(_ *harness.Node, start func() error) error { return start() }

// loads estimates how long a starting node takes to load the sessions.
func (h holdfast) loads() time.Duration { return time.Duration(h.stored) * 5 * time.Microsecond }

// fill stores the sessions under their preset. Each node then takes a snapshot, or every restart would replay all of them.
func (h holdfast) fill() error {
	if h.stored == 0 {
		return nil
	}
	lead, err := h.leader()
	if err != nil {
		return err
	}
	if err := sessions.Express.Populate(lead, h.stored); err != nil {
		return err
	}
	for _, n := range h.Nodes {
		err := wait.Within(wait.Timeout, func() error { // SAVE fails during another snapshot
			_, err := n.Do("SAVE")
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h holdfast) hosts() (hosts []harness.Host) {
	for _, p := range h.lan.Places {
		hosts = append(hosts, harness.Host{IP: p.IP, Enter: p.Enter})
	}
	return hosts
}

func (h holdfast) close() {
	if h.Cluster != nil {
		h.Close()
	}
	if h.lan != nil {
		h.lan.Close()
	}
}

func (h holdfast) leader() (*harness.Node, error) {
	if err := h.WaitReady(healTimeout); err != nil {
		return nil, err
	}
	return h.Leader()
}

func (h holdfast) crowds(victim *harness.Node) []crowd {
	return homes(h.name(), "nodes", "node", h.Nodes, victim)
}

// homes returns the groups of clients for a store whose clients are spread over all nodes.
func homes(name, nodes, node string, all []*harness.Node, victim *harness.Node) []crowd {
	survivors := crowd{name: name + ", clients of surviving " + nodes, share: 1}
	for _, n := range all {
		if n != victim {
			survivors.addrs = append(survivors.addrs, n.Addr)
		}
	}
	return []crowd{survivors, {name: name + ", clients of the broken " + node, addrs: []string{victim.Addr}, share: 1}}
}

func (h holdfast) dial(addr string) (drill.Conn, error) {
	from := new(net.Dialer).DialContext
	if h.lan != nil {
		from = h.lan.At(addr).DialContext
	}
	return dialNext(h.Addrs(), slices.Index(h.Addrs(), addr), from), nil
}
