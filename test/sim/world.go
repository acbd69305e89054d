// Package sim runs whole clusters in virtual time, on the network and disks of package virtual. It breaks
// them in every way and checks what the clients saw meanwhile.
//
//   - sim_test.go: TestSim breaks clusters at random. Begin there.
//   - faults.go, damage.go: how each fault of package faults is done here
//   - operator.go: the faults that people, orchestrators and DHCP make
//   - setback_test.go: any nodes return to any earlier state, up to a majority
//   - world.go: the simulated cluster: hosts, processes, clocks, findings
//   - agents.go: agents, and how they reach the nodes
//   - ports_test.go: clients at the ports of nodes and agents. bursts_test.go, streams_test.go: those that do not wait
//   - past*_test.go: subscribers and READONLY readers, to whom no node may show its past
//   - messages*_test.go: subscribers, who get every acknowledged message or lose their connection
//   - touches*_test.go: local touches, which those ports answer
//   - zones.go, zones_test.go: distances, and agents that move to their nearest node
//   - neighbours*_test.go: whole agents with badly behaved clients, which must not disturb the others
//   - jobs_test.go: bursts of jobs that exceed the room for replies, of which none may be lost
//   - once*_test.go: every command of the table through an agent, with its first attempt spoilt
//   - client.go, history.go, journal.go: clients, what they saw, and what the nodes logged
//   - load_test.go: a cluster under load, for tests that measure pauses (failover_test.go,
//     disks*_test.go)
//   - degradation*_test.go: nodes, disks and links that fail by halves
//   - fleet*_test.go: thousands of agents, at nodes whose processors can be overloaded
//   - status_test.go: whether what the nodes say about the cluster's health is true
//   - archive_test.go, bucket_test.go: backups and the archive of the log, in a store that fails
//   - undo_test.go, undo_twins_test.go: a cluster whose mistakes are undone, beside one that has none
//   - eviction*_test.go: the same visitors at a full store, with and without session policies
//   - clocks_test.go: wrong clocks. bugs_test.go: planted bugs that must be found.
//
// Everything runs in a bubble of testing/synctest. Its clock moves only when every goroutine waits
// for time, a channel or a condition. So a minute in the life of a cluster takes a second, and a
// busy machine changes nothing.
//
// A seed decides what is broken, when, and what the clients do. It does not decide which of two
// ready goroutines runs first, so a failure may need several runs to return.
package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/internal/consistency"
	"holdfast/test/kit/virtual"
)

// world is a cluster, with its hosts, its network and its clients.
type world struct {
	seed    uint64
	bugs    bugs
	alter   func(*cluster.Config)                       // changes the configuration of the nodes; may be nil
	limits  func(*resp.Config)                          // the same for their client ports
	beside  func(*process, *cluster.Node) (stop func()) // starts what else runs in a process; may be nil
	accept  func(*process, net.Listener) net.Listener   // wraps the listener of a client port; may be nil
	network *virtual.Network
	hosts   []*host
	agents  []*agentHost
	start   time.Time
	log     *journal

	running sync.WaitGroup // all processes, also dead ones
	book    *consistency.Book

	refusals int // how often a node did not start from a damaged disk

	// What the operator has done.
	extra     *host    // a member that was added; nil without one
	leaving   []string // ids of members to remove
	replaced  int      // how many new ids were given out
	mistyped  bool     // a node runs with wrong flags
	undo      []func() // see atRepair
	displaced atomic.Pointer[host]
	oldCopies sync.Map    // of the names of hosts that run from an old copy
	recorded  atomic.Bool // the cluster has recorded the directories of its members

	mu       sync.Mutex
	findings []string
	history  []question
	lasting  []virtual.Wire // cut until the next Repair
}

// bugs are planted in the simulated hosts. They break guarantees, and tests have to find that.
type bugs struct {
	noFsync    bool // acknowledge what is not on the disk
	forgetVote bool // lose the vote when a process ends
}

// host is a machine with a disk and a clock, and a process if one runs.
type host struct {
	world    *world
	name     string
	offset   atomic.Int64 // of its clock, in milliseconds
	wakeup   atomic.Int64 // the time.Duration that its node measures for one; it takes no virtual time
	damaged  atomic.Bool  // the disk is damaged: the node may refuse to start
	refused  atomic.Pointer[string]
	stopping atomic.Int32 // how many goroutines are stopping it

	mu      sync.Mutex
	setup   setup
	disk    *virtual.Disk
	process *process
	resumed chan struct{} // nil unless the host is paused; closed when it goes on
}

// process is one life of a node. What it does after its death has no effect: it has no network,
// its disk is a copy, and clients ignore it.
type process struct {
	host   *host
	setup  setup
	disk   *virtual.Disk
	dead   atomic.Bool
	node   atomic.Pointer[cluster.Node] // nil until it has started
	server *resp.Server                 // nil until then, too
	ctx    context.Context              // ends with the process
	end    context.CancelFunc
	over   chan struct{} // closed when nothing of it is left
}

func (h *host) String() string { return h.name }

func newWorld(seed uint64, nodes int, b bugs) *world {
	w := &world{seed: seed, bugs: b, start: time.Now()}
	w.log = newJournal(w.find, w.mayRejoin)
	w.book = &consistency.Book{Start: w.start, Seed: seed, Skew: maxSkew, Find: w.find}
	w.network = virtual.NewNetwork(w.dice(1))
	for i := range nodes {
		w.hosts = append(w.hosts, w.newHost(fmt.Sprintf("n%d", i+1), fmt.Sprintf("10.0.0.%d", i+1)))
	}
	return w
}

const busPort = ":17000"

func (w *world) newHost(name, ip string) *host {
	h := &host{world: w, name: name, setup: setup{id: name, ip: ip}, disk: virtual.NewDisk(w.dice(uint64(100 + len(w.hosts))))}
	h.disk.Lies = w.bugs.noFsync
	return h
}

// dice returns random numbers that depend on the seed. Each part of the world has its own.
func (w *world) dice(part uint64) *rand.Rand { return rand.New(rand.NewPCG(w.seed, part)) }

// find notes a broken guarantee.
func (w *world) find(format string, args ...any) {
	text := fmt.Sprintf("at %.6f s: ", time.Since(w.start).Seconds()) + fmt.Sprintf(format, args...)
	w.Note("FOUND %s", text)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.findings) < 10 { // the first ones explain the rest
		w.findings = append(w.findings, text)
	}
}

func (w *world) found() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.findings
}

// Note writes into the log what is done to the world.
func (w *world) Note(format string, args ...any) { w.log.add("   ", fmt.Sprintf(format, args...)) }

func (h *host) config() cluster.Config {
	p := h.process
	alive := func() bool { return !p.dead.Load() }
	c := cluster.DefaultConfig()
	c.ID, c.Dir, c.Bus, c.FS = p.setup.id, "/data", p.setup.ip+busPort, p.disk
	for i := range h.world.hosts {
		c.Join = append(c.Join, fmt.Sprintf("10.0.0.%d%s", i+1, busPort))
	}
	c.BootstrapExpect = len(h.world.hosts)
	if c.BootstrapExpect == 1 {
		c.Join = nil
	}
	c.CommitTimeout = 5 * time.Second
	c.RollbackWindow = time.Duration(h.world.seed%4) * time.Second // a replaced disk starts it again
	// Segments and snapshots are small and many. A node that was away needs a snapshot to catch
	// up, because the entries are gone from the log.
	c.SegmentBytes, c.SnapshotBytes, c.TrailingLogs = 64<<10, 16<<10, 20
	c.DigestInterval = 500 * time.Millisecond
	if c.Logger = h.world.log.logger(); p.setup.stranger {
		c.Logger = slog.New(slog.DiscardHandler) // its terms are not the cluster's
	}
	if p.setup.held {
		c.MaxClusterVersion = int(fsm.Version3) - int(h.world.seed%2) // version 2 records no directories
	}
	if p.setup.wrong != nil {
		p.setup.wrong(&c)
	}
	c.Listen = func(at string) (net.Listener, error) { return h.world.network.Listen(p.setup.ip, at, alive) }
	c.Dial = func(to string, timeout time.Duration) (net.Conn, error) {
		return h.world.network.Dial(p.setup.ip, to, timeout, alive)
	}
	c.Wakeups = func() (int, time.Duration, time.Duration) {
		const count = 1000
		return count, count * time.Duration(h.wakeup.Load()), 0
	}
	c.Clock = func() int64 { return time.Now().UnixMilli() + h.offset.Load() }
	if h.world.alter != nil {
		h.world.alter(&c)
	}
	return c
}

// setClockWrong sets the host's clock far off. From then on deadlines may be off by MaxClockSkew,
// and by what the nodes cannot know of each other's clocks.
func (h *host) setClockWrong(by time.Duration) {
	c := cluster.DefaultConfig()
	h.world.book.Skew = maxSkew + c.MaxClockSkew + c.ElectionTimeout/2
	h.offset.Store(by.Milliseconds())
}

// run starts the process of a host, if it has none.
func (h *host) run() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil {
		return
	}
	h.world.network.Revive(h.setup.ip)
	p := &process{host: h, setup: h.setup, disk: h.disk, over: make(chan struct{})}
	p.ctx, p.end = context.WithCancel(context.Background())
	h.process = p
	config := h.config()
	h.world.running.Go(func() {
		defer close(p.over)
		defer func() { // a panic would end the test without its log
			if err := recover(); err != nil {
				h.world.find("%s does not start: panic: %v", h.name, err)
			}
		}()
		node, err := cluster.Open(p.ctx, config)
		if err != nil {
			if said := err.Error(); h.damaged.Load() {
				h.refused.Store(&said)
			} else if !p.dead.Load() && !p.setup.refused && !h.world.isSetBack(h.name) {
				h.world.find("%s does not start: %v", h.name, err)
			}
			return
		}
		p.server = p.serve(node)
		if h.world.beside != nil {
			defer h.world.beside(p, node)()
		}
		p.node.Store(node)
		select {
		case <-p.ctx.Done():
		case <-node.Done():
			if err := node.Err(); errors.Is(err, cluster.ErrRejoin) || errors.Is(err, cluster.ErrTransferStuck) {
				defer h.restart(p) // the journal checks that a rejoin has a reason
			} else if errors.Is(err, syscall.ENOSPC) && p.disk.Full.Load() {
				p.die(false) // a new member has no room for its log
			} else if h.world.isSetBack(h.name) {
				p.die(false) // it may have been removed since
			} else if err != nil && !p.dead.Load() {
				h.world.find("%s has ended by itself: %v", h.name, err)
			}
		}
		p.server.Close()
		node.Close()
	})
}

// restart starts a process again that has ended by itself, as holdfast serve does.
func (h *host) restart(p *process) {
	h.mu.Lock()
	same := h.process == p && !p.dead.Load()
	h.mu.Unlock()
	switch {
	case !same:
	case h.stopping.Load() > 0: // the next Repair starts it
		p.die(false)
	default:
		h.kill(false)
		h.run()
	}
}

// die ends the process. It may be called with the disk's mutex held.
func (p *process) die(powerCut bool) {
	if p.dead.Swap(true) {
		return
	}
	p.host.world.network.Die(p.setup.ip, powerCut)
	p.end()
}

// kill ends the host's process without a warning. With a power cut, what was not fsynced is lost.
func (h *host) kill(powerCut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process == nil {
		return
	}
	h.process.die(powerCut)
	h.disk = h.process.disk.Left(powerCut)
	if h.world.bugs.forgetVote {
		h.disk.ForgetVote()
	}
	h.process = nil
	h.unpause()
}

// stop ends the process as SIGTERM does.
func (h *host) stop() {
	h.stopping.Add(1)
	defer h.stopping.Add(-1)
	p := h.alive()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	p.server.Shutdown(ctx)
	p.node.Load().Close()
	h.mu.Lock()
	same := h.process == p
	h.mu.Unlock()
	if same {
		h.kill(false)
	}
}

// crashSoon cuts the power at one of the next moments at which something becomes durable.
func (h *host) crashSoon(within int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.process; p != nil {
		p.disk.CrashSoon(within, func() { p.die(true) })
	}
}

// spare cancels a crash that has not come yet.
func (h *host) spare() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil {
		h.process.disk.Spare()
	}
}

// crashAgain starts a host that has crashed, and makes it crash soon: see crashSoon.
func (h *host) crashAgain(within int) {
	if h.crashed() {
		h.kill(true)
		h.run()
	}
	h.crashSoon(within)
}

// crashed reports whether the process has died by itself.
func (h *host) crashed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process != nil && h.process.dead.Load()
}

// empty removes everything from the disk.
func (h *host) empty() {
	h.kill(true)
	h.mount(nil)
}

// setFull says whether the host's disk has room.
func (h *host) setFull(full bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil {
		h.process.disk.Full.Store(full)
	}
}

// node returns the running node, or nil.
func (h *host) node() *cluster.Node {
	if p := h.alive(); p != nil {
		return p.node.Load()
	}
	return nil
}

func (h *host) alive() *process {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.process; p != nil && !p.dead.Load() && p.node.Load() != nil && !p.setup.stranger {
		return p
	}
	return nil
}

// pause holds up everything that the host sends and receives. The timers of the process go on, as
// if it were cut off from the others.
func (h *host) pause() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil && h.resumed == nil {
		h.resumed = make(chan struct{})
		h.world.network.SetHeld(h.setup.ip, true)
	}
}

func (h *host) resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unpause()
}

// unpause ends a pause. The caller holds mu.
func (h *host) unpause() {
	if h.resumed != nil {
		close(h.resumed)
		h.resumed = nil
		h.world.network.SetHeld(h.setup.ip, false)
	}
}

// wait returns when the host is not paused.
func (h *host) wait() {
	h.mu.Lock()
	resumed := h.resumed
	h.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

// leading returns the host that leads in the latest term according to the nodes, or nil.
func (w *world) leading() *host { return leadingAmong(w.hosts) }

func leadingAmong(hosts []*host) (best *host) {
	term := uint64(0)
	for _, h := range hosts {
		if node := h.node(); node != nil {
			if s := node.Status(); s.Role == "leader" && s.Term > term {
				best, term = h, s.Term
			}
		}
	}
	return best
}

// leader returns the host that leads, or any if none does.
func (w *world) leader() *host {
	if h := w.leading(); h != nil {
		return h
	}
	return w.hosts[0]
}

func (w *world) others(than *host) (others []*host) {
	for _, h := range w.hosts {
		if h != than {
			others = append(others, h)
		}
	}
	return others
}

// all returns the hosts, and the one that was added.
func (w *world) all() []*host {
	if w.extra == nil {
		return w.hosts
	}
	return append(slices.Clone(w.hosts), w.extra)
}

// Failed reports whether anything was found.
func (w *world) Failed() bool { return len(w.found()) > 0 }

// revive starts a host again if it does not run.
func (w *world) revive(h *host) {
	if h.crashed() {
		w.Note("%s has crashed", h.name)
		h.kill(true)
	}
	h.run()
}

// recovery is how long the nodes may take to be ready once everything is repaired.
const recovery = time.Minute

// Ready waits until all nodes are ready. It starts hosts that do not run.
func (w *world) Ready() bool {
	began := time.Now()
	for {
		var why []error
		for _, h := range w.all() {
			w.revive(h)
			node := h.node()
			if node == nil || h.stopping.Load() > 0 {
				why = append(why, fmt.Errorf("%s does not run", h.name))
			} else if err := node.Ready(); err != nil {
				why = append(why, fmt.Errorf("%s, which is %s in term %d: %w", h.name, node.Status().Role, node.Status().Term, err))
			}
		}
		if len(why) == 0 {
			if err := w.checkMembers(w.all()); err != nil {
				why = append(why, err)
			}
		}
		switch {
		case len(why) == 0:
			w.displaced.Store(nil)
			w.noteVersion()
			return true
		case w.Failed():
			return false
		case time.Since(began) > recovery:
			w.find("not ready after %v: %v", recovery, errors.Join(why...))
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// agree checks that the nodes' keyspaces are equal and their session indexes right, when no key expires any more.
func (w *world) agree() {
	time.Sleep(2 * consistency.MaxTTL)
	digests := map[string]string{}
	for _, h := range w.hosts {
		digest, err := h.node().Digest(context.Background())
		if err != nil {
			w.find("the digest of %s: %v", h.name, err)
			return
		}
		digests[digest] += h.name + " "
		checked, err := h.node().ReadLocal(context.Background(), []fsm.Call{call([]string{"SESSION", "CHECK"})}, 1)
		if err != nil || checked[0].IsError() {
			w.find("the session index of %s: %s %v", h.name, checked, err)
		}
	}
	if len(digests) != 1 {
		w.find("the nodes differ: %v", digests)
	}
	for _, h := range w.hosts { // the nodes compare their states themselves as well: see journal
		if s := h.node().Status(); time.Since(s.Agreed) > 10*time.Second {
			w.find("%s has not compared its state recently: %+v", h.name, s.Consistency)
		}
	}
}

// close ends everything, and returns when nothing is left of it.
func (w *world) close() {
	for _, h := range w.hosts {
		h.resume()
	}
	w.network.Repair()
	for _, h := range w.agents {
		h.agent.Close()
	}
	for _, h := range w.all() {
		w.running.Go(func() {
			h.stop()
			h.kill(false)
		})
	}
	w.running.Wait()
	time.Sleep(time.Minute) // until the timers that are left have fired
}
