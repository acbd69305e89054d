package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/virtual"
)

// This file plays the operator, the orchestrator and DHCP.

// setup is how a host's next process is started.
type setup struct {
	id, ip   string
	held     bool                  // at an earlier cluster version
	wrong    func(*cluster.Config) // a mistake in the flags, or nil
	refused  bool                  // the mistake keeps the node from starting
	stranger bool                  // the node bootstraps a cluster of its own, which no client may use
}

func (h *host) setupNow() setup {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.setup
}

// change kills a host's process, and changes how the next one starts.
func (h *host) change(do func(*setup)) {
	h.kill(false)
	h.mu.Lock()
	defer h.mu.Unlock()
	do(&h.setup)
}

// mount kills a host's process, and gives it another disk: an empty one for nil. It returns the old one.
func (h *host) mount(d *virtual.Disk) (old *virtual.Disk) {
	h.kill(false)
	h.mu.Lock()
	defer h.mu.Unlock()
	if old = h.disk; d == nil {
		d = old.Blank()
	}
	h.disk = d
	return old
}

// atRepair registers what undoes a fault. Repair does that in reverse order, before it starts the nodes.
func (w *world) atRepair(undo func()) { w.undo = append(w.undo, undo) }

// displace reports whether a fault may take a node's data away. One node at a time may lack its data,
// until all are ready again: with more, no majority need be left.
func (w *world) displace(h *host) bool { return !w.mistyped && w.displaced.CompareAndSwap(nil, h) }

// another returns a random host other than h.
func (w *world) another(h *host, dice *rand.Rand) *host {
	others := w.others(h)
	return others[dice.IntN(len(others))]
}

// trade exchanges the addresses of two hosts, and leaves both stopped.
func trade(a, b *host) {
	ipA, ipB := a.setupNow().ip, b.setupNow().ip
	a.change(func(s *setup) { s.ip = ipB })
	b.change(func(s *setup) { s.ip = ipA })
}

// swapAddresses gives each victim the address of another node, for good.
func swapAddresses(w *world, victims []*host, dice *rand.Rand) {
	for _, h := range victims {
		trade(h, w.another(h, dice))
	}
	for _, h := range w.hosts {
		w.revive(h)
	}
}

// reuseAddress starts one node, with as many others as fall just short of a majority, at the address of
// a member that is off. Then the rest goes on without them.
func reuseAddress(w *world, victims []*host, dice *rand.Rand) {
	h, others := victims[0], w.others(victims[0])
	few := append([]*host{h}, others[:len(w.hosts)/2-1]...)
	rest := others[len(few)-1:]
	owner := rest[dice.IntN(len(rest))]
	killAll(w.hosts)
	trade(h, owner)
	runAll(few)
	time.Sleep(upTo(dice, 4*time.Second))
	killAll(few)
	trade(h, owner)
	runAll(rest)
	time.Sleep(upTo(dice, 2*time.Second))
}

func killAll(hosts []*host) {
	for _, h := range hosts {
		h.kill(false)
	}
}

func runAll(hosts []*host) {
	for _, h := range hosts {
		h.run()
	}
}

// comeBackWith gives a node another disk at the worst moment: it has just acknowledged writes together
// with a bare majority, and only the nodes that missed them are left to elect a leader with it.
func (w *world) comeBackWith(h *host, d *virtual.Disk, dice *rand.Rand) {
	others := w.others(h)
	behind, ahead := others[:len(w.hosts)/2], others[len(w.hosts)/2:]
	w.setCut(true, "cut", behind)
	time.Sleep(upTo(dice, 2*time.Second))
	killAll(ahead)
	h.mount(d)
	w.setCut(false, "cut", behind)
	h.run()
	time.Sleep(upTo(dice, 3*time.Second))
}

// mountLate starts a node before its volume is mounted, and later with it. Until the cluster version
// lets the cluster record directories, that is a stated exception.
func mountLate(w *world, victims []*host, dice *rand.Rand) {
	h := victims[0]
	if !w.recorded.Load() || !w.displace(h) {
		return
	}
	volume := h.mount(nil)
	h.run()
	time.Sleep(upTo(dice, 2*time.Second))
	if dice.IntN(2) == 0 {
		w.comeBackWith(h, volume, dice)
	} else {
		w.atRepair(func() { h.mount(volume) })
	}
}

// restoreCopy takes a node back to a snapshot of its disk, which all others know to be old.
func restoreCopy(w *world, victims []*host, dice *rand.Rand) {
	h := victims[0]
	if !w.displace(h) {
		return
	}
	snapshot := h.alive().disk.Left(true)
	time.Sleep(3 * time.Second)
	w.comeBackWith(h, snapshot, dice)
}

// changeID replaces a node by one with a new id and an empty disk, as a pod without a volume is.
func changeID(w *world, victims []*host, dice *rand.Rand) {
	h := victims[0]
	if !w.displace(h) {
		return
	}
	h.mount(nil)
	w.replaced++
	h.change(func(s *setup) { s.id = fmt.Sprintf("%s-%d", h.name, w.replaced) })
	h.run()
}

// mistype starts a node with wrong flags.
func mistype(w *world, victims []*host, dice *rand.Rand) {
	h := victims[0]
	// A node without data cannot know better: told to be alone it bootstraps a cluster, and beside a stranger it
	// joins that one, or exits because --join names two clusters.
	if h.setupNow().wrong != nil || w.displaced.Load() != nil {
		return
	}
	other := w.another(h, dice).setupNow()
	alone := func(c *cluster.Config) { c.Join, c.BootstrapExpect = nil, 0 }
	mistakes := []struct {
		what string
		setup
	}{
		{"no --join", setup{wrong: alone}},
		{"no --join and another --dir", setup{stranger: true, wrong: func(c *cluster.Config) { alone(c); c.Dir = "/elsewhere" }}},
		{"--bootstrap-expect 1", setup{wrong: func(c *cluster.Config) { c.BootstrapExpect = 1 }}},
		{"--bootstrap-expect 9", setup{wrong: func(c *cluster.Config) { c.BootstrapExpect = 9 }}},
		{"--advertise of another node", setup{wrong: func(c *cluster.Config) { c.Advertise = other.ip + busPort }}},
		{"--id of another node", setup{refused: true, wrong: func(c *cluster.Config) { c.ID = other.id }}},
	}
	m := mistakes[dice.IntN(len(mistakes))]
	w.Note("%s starts with %s", h.name, m.what)
	h.change(func(s *setup) { s.wrong, s.refused, s.stranger = m.wrong, m.refused, m.stranger })
	h.run()
	w.mistyped = true
	w.atRepair(func() {
		h.change(func(s *setup) { s.wrong, s.refused, s.stranger = nil, false, false })
		h.disk.RemoveAll("/elsewhere")
		w.mistyped = false
	})
}

// changeRelease restarts the victims, most with the cluster version free to rise, some with it held back.
func changeRelease(_ *world, victims []*host, dice *rand.Rand) {
	for _, h := range victims {
		h.change(func(s *setup) { s.held = dice.IntN(4) == 0 })
		h.run()
	}
}

// resizeCluster adds a node that has no clients, or removes it again.
func resizeCluster(w *world, _ []*host, dice *rand.Rand) {
	extra := w.extra
	switch {
	case extra == nil:
		w.replaced++
		if extra = w.newHost(fmt.Sprintf("extra%d", w.replaced), fmt.Sprintf("10.0.2.%d", w.replaced)); w.displace(extra) {
			w.extra = extra
			extra.run()
		}
	case w.displace(extra):
		extra.kill(dice.IntN(2) == 0)
		w.atRepair(func() { w.network.Revive(extra.setupNow().ip) }) // in place of TCP's timeout
		w.extra = nil
		w.leaving = append(w.leaving, extra.name)
		if node := w.leader().node(); node != nil { // during the other faults; Ready sees to the rest
			w.running.Go(func() { node.Forget(context.Background(), extra.name) })
		}
	}
}

// checkMembers returns an error until the voters are exactly the nodes that run.
func (w *world) checkMembers(hosts []*host) error {
	node := w.hosts[0].node()
	if node == nil {
		return fmt.Errorf("%s does not run", w.hosts[0].name)
	}
	members := node.Status().Members
	for _, m := range members {
		i := slices.IndexFunc(hosts, func(h *host) bool { return h.setupNow().id == m.ID })
		switch {
		case slices.Contains(w.leaving, m.ID):
			return fmt.Errorf("%s is still a member: %v", m.ID, node.Forget(context.Background(), m.ID))
		case i < 0 && m.Voter:
			return fmt.Errorf("%s is dead, and still a voter", m.ID)
		case i >= 0 && m.Bus != hosts[i].setupNow().ip+busPort && (w.recorded.Load() || len(members) == len(hosts)): // otherwise a dead member may hold the address
			return fmt.Errorf("%s is listed at %s", m.ID, m.Bus)
		}
	}
	return nil
}

// noteVersion is called when all nodes are ready. If the cluster has reached the latest version, it waits
// a moment for the leader to record the directories.
func (w *world) noteVersion() {
	if w.log.latestVersion.Load() && !w.recorded.Load() {
		time.Sleep(time.Second)
		w.recorded.Store(true)
	}
}

// isSetBack reports whether a host runs from an old copy of its disk, so that the others may turn it away.
func (w *world) isSetBack(name string) bool {
	_, ok := w.oldCopies.Load(name)
	return ok
}

// mayRejoin reports whether a node has a reason to give up its directory.
func (w *world) mayRejoin(id string) bool {
	name, _, _ := strings.Cut(id, "-")
	if h := w.displaced.Load(); h != nil && h.name == name || w.isSetBack(name) {
		return true
	}
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return h.name == name && h.damaged.Load() })
}
