package sim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/resp"
	"holdfast/test/kit/harness"
)

// region has a node and a whole agent in each zone, with default timeouts.
type region struct {
	*street
	dice    *rand.Rand
	zones   []*zone
	clients crowd
}

type zone struct {
	node  *host
	agent *wholeAgent

	mu    sync.Mutex
	waits []waited
}

type waited struct {
	began time.Time
	took  time.Duration
}

func inRegion(t *testing.T, seed uint64, nodes int, alter func(*cluster.Config), test func(*region)) {
	if os.Getenv("HOLDFAST_SEED") != "" {
		seed = harness.Seed(t)
	}
	simulate(t, func(t *testing.T) {
		usual := cluster.DefaultConfig()
		r := &region{street: &street{world: newWorld(seed, nodes, bugs{}), timeout: usual.CommitTimeout}}
		r.dice = r.world.dice(5)
		r.now.Store(&episode{name: t.Name()})
		r.limits = func(c *resp.Config) { c.RequirePass = adminPassword }
		r.alter = func(c *cluster.Config) {
			c.CommitTimeout, c.DigestInterval = usual.CommitTimeout, usual.DigestInterval
			c.SegmentBytes, c.SnapshotBytes, c.TrailingLogs = 256<<10, 1<<20, 200
			if alter != nil {
				alter(c)
			}
		}
		r.network.SetLatencyRange(time.Millisecond, acrossZones)
		runAll(r.hosts)
		if r.Ready() {
			r.startZones()
			test(r)
		}
		r.Repair()
		r.clients.stop()
		for _, z := range r.zones {
			z.agent.close()
		}
		r.finish(t)
	})
}

func (r *region) startZones() {
	r.admin("ACL", "SETUSER", "agent", "on", ">"+agentPassword, "~*", "&*", "+@all")
	for i, h := range r.hosts {
		ip := fmt.Sprint("10.0.1.", i+1)
		r.place(ip, 3*acrossZones/4, h)
		r.zones = append(r.zones, &zone{node: h, agent: r.startAgent(ip)})
	}
	for _, z := range r.zones {
		r.agent = z.agent
		r.awaitAgentAt(z.node)
	}
}

const sessionBytes = 10_000 // more than any packet holds

// startLoad gives each agent a client that saves and loads a session, and counts. It must see no error.
func (r *region) startLoad() {
	for _, z := range r.zones {
		c, count := r.dial(z.agent.ip), 0
		r.clients.conns = append(r.clients.conns, c)
		timed := func(want string, words ...string) {
			time.Sleep(rand.N(200 * time.Millisecond))
			began := time.Now()
			if got, err := c.do(words...); got != want {
				r.fail("an error", "%s in the zone of %s: %.20q, %v", words[0], z.node, got, err)
			}
			z.mu.Lock()
			defer z.mu.Unlock()
			z.waits = append(z.waits, waited{began, time.Since(began)})
		}
		r.clients.repeat(0, func() {
			count++
			session := strconv.Itoa(count) + strings.Repeat("s", sessionBytes)
			timed("OK", "SET", "session:"+z.node.name, session)
			timed(session, "GET", "session:"+z.node.name)
			timed(strconv.Itoa(count), "INCR", "count:"+z.node.name)
		})
	}
	time.Sleep(2*time.Second + upTo(r.dice, 2*time.Second))
}

// waited returns the waits for the commands that were sent in a period.
func (z *zone) waited(from, to time.Time) (mean, longest time.Duration) {
	z.mu.Lock()
	defer z.mu.Unlock()
	var sum, count time.Duration
	for _, w := range z.waits {
		if w.began.After(from) && w.began.Before(to) {
			sum += w.took
			count++
			longest = max(longest, w.took)
		}
	}
	if count == 0 {
		return to.Sub(from), to.Sub(from)
	}
	return sum / count, longest
}

func (r *region) zoneOf(h *host) *zone { return r.zones[slices.Index(r.hosts, h)] }

func (r *region) follower() *host { return r.others(r.leader())[r.dice.IntN(len(r.hosts)-1)] }

// everyone returns the addresses of all nodes and agents.
func (r *region) everyone() []string {
	ips := addresses(r.hosts)
	for _, z := range r.zones {
		ips = append(ips, z.agent.ip)
	}
	return ips
}

// movements counts the elections, and the agents' changes of node.
func (r *region) movements() (elections int, agents int64) {
	for _, z := range r.zones {
		h := z.agent.nodes.Health()
		agents += h.Failovers + h.Moves
	}
	return r.log.failovers(), agents
}

// must runs a command that has to succeed, however long it takes.
func (r *region) must(c *respClient, words ...string) {
	if _, err := c.do(words...); err != nil {
		r.find("%.30q: %v", words, err)
	}
}

// dialNode returns a connection of the administrator, which stays open until the end.
func (r *region) dialNode(h *host) *respClient {
	c := r.dial(h.setupNow().ip)
	r.clients.conns = append(r.clients.conns, c)
	r.must(c, "AUTH", adminPassword)
	return c
}

// within reports whether something comes true in time.
func within(limit time.Duration, isTrue func() bool) bool {
	for began := time.Now(); !isTrue(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}
