package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/test/internal/consistency"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// steadyFaults are the faults that last until they are repaired. Most have an action of TestSim.
var steadyFaults = map[string]action{
	"kill": actions["kill"], "pause": actions["pause"], "full": actions["full"], "delay": actions["delay"],
	"cut": actions["cut"], "deaf": actions["deaf"], "mute": actions["mute"],
	"split": actions["split"], "bridge": actions["bridge"], "ring": actions["ring"],
	"stall": each(func(h *host) { h.setSyncLatency(stalled) }),
}

const (
	stalled  = 30 * time.Second // how long an fsync takes
	settling = 8 * time.Second  // until a fault counts as steady

	slownessShown = 30 * time.Second // how long the status goes on reporting that the cluster was slow
)

func (h *host) setSyncLatency(latency time.Duration) {
	if p := h.alive(); p != nil {
		p.disk.Pace.Store(int64(latency))
	}
}

// TestStatus breaks idle and busy clusters, waits until the faults are steady, and asks every node about the cluster's health:
//
//   - If a node does not call it critical, a write succeeds there.
//   - If any node says that a member may stop or fail, writes go on without that member.
//   - Once all is repaired, every node says that all is well, and keeps saying so.
//
// Each fault hits a follower and the leader, and then comes with a second one. HOLDFAST_SIM_ROUNDS is how often.
// A single round, as in `make test`, has a sample of the faults of processes, disks and links, and only the first gets a second one.
func TestStatus(t *testing.T) {
	rounds := harness.Setting(t, "HOLDFAST_SIM_ROUNDS", need.Count(1, 2), strconv.Atoi)
	seed, names := need.Seed(t), slices.Sorted(maps.Keys(steadyFaults))
	if rounds == 1 {
		names = []string{"kill", "stall", "bridge"}
	}
	for i, name := range slices.Repeat(names, rounds) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dice := rand.New(rand.NewPCG(seed, uint64(i)))
			withStatusCheck(t, 3, dice, func(c *statusCheck) {
				c.round(false, hit{name, c.follower()})
				c.round(dice.IntN(2) == 0, hit{name, c.leader()})
			})
			if rounds == 1 && i > 0 {
				return
			}
			withStatusCheck(t, 3+2*dice.IntN(2), dice, func(c *statusCheck) {
				c.round(dice.IntN(2) == 0, hit{name, c.anyHost()}, hit{names[dice.IntN(len(names))], c.anyHost()})
			})
		})
	}
}

// statusCheck is a world whose nodes are asked about its health.
type statusCheck struct {
	*world
	dice *rand.Rand
}

// hit is a fault with its victim.
type hit struct {
	fault  string
	victim *host
}

func (h hit) String() string { return h.fault + " " + h.victim.name }

func withStatusCheck(t *testing.T, nodes int, dice *rand.Rand, do func(*statusCheck)) {
	simulate(t, func(t *testing.T) {
		c := &statusCheck{newWorld(dice.Uint64(), nodes, bugs{}), dice}
		c.alter = func(config *cluster.Config) { config.DigestInterval = 0 } // its entries would keep a cluster from being idle
		c.Repair()
		if c.Ready() {
			do(c)
		}
		c.close()
		for _, text := range c.found() {
			t.Error(text)
		}
		if t.Failed() {
			kept, err := c.keep("")
			t.Logf("the history and the log are kept in %s (%v)", kept, err)
		}
	})
}

func (c *statusCheck) anyHost() *host  { return c.hosts[c.dice.IntN(len(c.hosts))] }
func (c *statusCheck) follower() *host { return c.others(c.leader())[c.dice.IntN(len(c.hosts)-1)] }

// round does faults, checks what the nodes say, repairs the faults, and checks that again.
func (c *statusCheck) round(busy bool, hits ...hit) {
	if busy {
		defer c.keepWriting()()
	}
	situation := fmt.Sprintf("%d nodes, %s leads, busy %v, faults %v", len(c.hosts), c.leader(), busy, hits)
	c.Note("%s", situation)
	for _, h := range hits {
		steadyFaults[h.fault](c.world, []*host{h.victim}, c.dice)
	}
	time.Sleep(settling)
	// Nothing but a write exposes a stalled disk, so INFO knows of it only once somebody has asked for the health.
	stalls := slices.ContainsFunc(hits, func(h hit) bool { return h.fault == "stall" })
	dispensable := c.ask(situation, busy || !stalls)
	for _, h := range hits {
		if h.fault == "stall" { // raft would leave a request unanswered at its shutdown, and the bubble would never end
			delete(dispensable, h.victim)
		}
	}
	c.stopOne(situation, dispensable)

	for _, h := range c.hosts {
		h.setSyncLatency(steady)
	}
	c.Repair()
	if stalls {
		time.Sleep(stalled) // for the fsync that has begun
	}
	if slices.ContainsFunc(hits, func(h hit) bool { return h.fault == "stall" || h.fault == "delay" }) {
		time.Sleep(slownessShown)
	}
	if c.Ready() {
		c.wantAllWell(situation)
	}
}

// keepWriting writes at every node until stop is called.
func (c *statusCheck) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	for _, h := range c.hosts {
		writing.Go(func() {
			for client := c.newClient(h); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				client.Do("SET", h.name, strings.Repeat("x", 1000))
			}
		})
	}
	return func() {
		cancel()
		writing.Wait()
	}
}

// reachable returns the hosts that an operator or a client can use.
func (c *statusCheck) reachable() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool {
		h.mu.Lock()
		paused := h.resumed != nil
		h.mu.Unlock()
		return paused || h.node() == nil
	})
}

func (c *statusCheck) writes(h *host) bool {
	_, out := c.newClient(h).Do("SET", "status", "checked")
	return out == consistency.Done
}

// ask asks all nodes, checks their verdicts, and returns the hosts that are said to be dispensable, with who says so. With
// unasked, it also believes what INFO says beforehand.
func (c *statusCheck) ask(situation string, unasked bool) map[*host]string {
	dispensable := map[*host]string{}
	believe := func(tolerated int, source string) {
		for _, h := range c.hosts {
			if tolerated > 0 {
				dispensable[h] = fmt.Sprintf("%s tolerates %d failures", source, tolerated)
			}
		}
	}
	believeInfo := func(at *host) {
		s := at.node().Status()
		believe(s.FailuresTolerated(), "INFO of "+at.name)
	}
	askers := c.reachable()
	c.dice.Shuffle(len(askers), func(i, j int) { askers[i], askers[j] = askers[j], askers[i] })
	for _, at := range askers {
		if unasked {
			believeInfo(at)
		}
	}
	for _, at := range askers {
		facts := at.node().Health(context.Background())
		verdict := facts.Judge()
		c.Note("%s says: %s", at, verdict.Summary)
		believe(facts.FailuresTolerated(), "the status of "+at.name)
		believeInfo(at)
		for _, h := range c.hosts {
			if yes, why := facts.MayStop(h.name); yes {
				dispensable[h] = fmt.Sprintf("%s says %q", at, why)
			}
		}
		if verdict.Level != health.Critical && !c.writes(at) {
			c.find("%s: %s says %q, but a write fails there", situation, at, verdict.Summary)
		}
	}
	return dispensable
}

// stopOne stops the dispensable host that is likeliest to be missed, and checks that writes go on.
func (c *statusCheck) stopOne(situation string, dispensable map[*host]string) {
	candidates := c.reachable()
	c.dice.Shuffle(len(candidates), func(i, j int) { candidates[i], candidates[j] = candidates[j], candidates[i] })
	candidates = slices.Concat([]*host{c.leader()}, candidates, c.hosts)
	i := slices.IndexFunc(candidates, func(h *host) bool { return dispensable[h] != "" })
	if i < 0 {
		return
	}
	stopped := candidates[i]
	c.Note("stop %s, because %s", stopped, dispensable[stopped])
	stopped.kill(false)
	time.Sleep(settling)
	if !slices.ContainsFunc(c.reachable(), c.writes) {
		c.find("%s: %s, but writes fail without %s", situation, dispensable[stopped], stopped)
	}
}

// wantAllWell checks that every node reports no finding and all spares, again and again.
func (c *statusCheck) wantAllWell(situation string) {
	time.Sleep(2 * settling) // raft waits up to ten seconds before it sends entries again to a disk that was full
	spare := (len(c.hosts) - 1) / 2
	for range 3 {
		for _, at := range c.hosts {
			s := at.node().Status()
			facts := at.node().Health(context.Background())
			yes, why := facts.MayStop(c.anyHost().name)
			if v := facts.Judge(); v.Level != health.OK || !yes || facts.FailuresTolerated() != spare || s.FailuresTolerated() != spare {
				c.find("%s, then repaired: %s says %q and %q, and INFO tolerates %d failures", situation, at, v.Summary, why, s.FailuresTolerated())
				return
			}
			time.Sleep(upTo(c.dice, time.Second))
		}
	}
}
