package main

import (
	"strings"

	"holdfast/test/internal/durable"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/wait"
)

// entrant is a way to reach a store.
type entrant struct {
	name    string // for --only
	title   string
	store   durable.Store
	addr    func() (string, error)
	missing error // why the store cannot be started
}

// entrants returns Holdfast at its leader and through an agent, the same for the build of --before, and the peers.
func entrants(binary string, o options) []*entrant {
	h := &holdfastStore{binary: binary, flags: o.flags}
	all := []*entrant{
		{name: "leader", title: "Holdfast's leader", store: h, addr: h.Leader},
		{name: "agent", title: "Holdfast's agent", store: h, addr: h.agent},
	}
	if o.before != "" {
		h := &holdfastStore{binary: o.before, flags: o.flags}
		all = append(all,
			&entrant{name: "before-leader", title: "Previous build's leader", store: h, addr: h.Leader},
			&entrant{name: "before-agent", title: "Previous build's agent", store: h, addr: h.agent})
	}
	for _, peer := range durable.Peers() {
		store, version, err := peer.Find()
		c := &entrant{name: strings.ToLower(peer.Name), title: peer.Name + " " + version, store: store, missing: err}
		c.addr = func() (string, error) { return store.Leader() }
		all = append(all, c)
	}
	return all
}

// holdfastStore is a cluster with its default settings and the preset for Express.
type holdfastStore struct {
	binary  string
	flags   []string
	servers servers
}

func (h *holdfastStore) Start(dir string, count int) error {
	err := h.servers.startClusters(h.binary, dir, options{flags: h.flags})
	if err != nil {
		return err
	}
	lead, err := h.servers.cluster.Leader()
	if err != nil {
		return err
	}
	return sessions.Express.Populate(lead, count)
}

func (h *holdfastStore) Leader() (string, error) { return h.addr(leader) }

// agent returns the address of an agent at a follower, which is where two of three zones have theirs.
func (h *holdfastStore) agent() (string, error) { return h.addr(viaAgent) }

func (h *holdfastStore) addr(t target) (string, error) {
	err := h.servers.cluster.WaitReady(wait.Timeout)
	if err != nil {
		return "", err
	}
	addrs, err := h.servers.addrs(t)
	if err != nil {
		return "", err
	}
	return addrs[0], nil
}

func (h *holdfastStore) Setups(addr string, l durable.Load) []durable.Setup {
	return durable.HoldfastSetups(addr, l)
}

func (h *holdfastStore) PIDs() (pids []int) {
	for _, n := range h.servers.all() {
		if n.Running() {
			pids = append(pids, n.PID())
		}
	}
	return pids
}

func (h *holdfastStore) Close() { h.servers.close() }
