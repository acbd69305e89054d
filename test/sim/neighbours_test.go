package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// What a finding is about: the kinds of fault that an agent must not have.
const (
	kindFailover  = "failover without a fault"
	kindDeadline  = "wait beyond the deadline"
	kindSilence   = "silent connection"
	kindLeak      = "leak"
	kindLimits    = "limit of the node"
	kindIsolation = "disturbed client"
	kindReady     = "readiness"
)

// TestNeighbours runs well-behaved clients at an agent, beside badly behaved ones and through faults. In each episode some of
// the neighbours meet one of the troubles. The well-behaved clients see no error and no long wait, the agent fails over only after
// a fault of a node or a link, and its connections and goroutines return to their baseline.
//
//   - HOLDFAST_SIM_NEIGHBOURS: how many clusters. Default: 1, and 12 in `make test-long`.
//   - HOLDFAST_SEED: simulate only the cluster of this seed. Add -tags long to repeat one of `make test-long`.
func TestNeighbours(t *testing.T) {
	seeds := make([]uint64, harness.Setting(t, "HOLDFAST_SIM_NEIGHBOURS", need.Count(1, 12), strconv.Atoi))
	dice := rand.New(rand.NewPCG(need.Seed(t), 1))
	for i := range seeds {
		seeds[i] = dice.Uint64() >> 1
	}
	if os.Getenv("HOLDFAST_SEED") != "" {
		seeds = []uint64{harness.Seed(t)}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) { inStreet(t, seed, (*street).live) })
		})
	}
}

// live has every trouble once and every neighbour at least twice. `make test` has a quarter of the troubles, with one neighbour each.
func (s *street) live() {
	dice := s.dice(2)
	shuffled := func(names []string) []string {
		dice.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		return names
	}
	time.Sleep(settleTime)
	conns, goroutines := s.lastingConns(), lastingGoroutines()
	s.startCitizens()
	together := need.Count(1, 3)
	var queue []string
	for _, trouble := range need.Cases(len(troubles)/4, shuffled(slices.Sorted(maps.Keys(troubles)))...) {
		if len(queue) < together {
			queue = append(queue, shuffled(slices.Sorted(maps.Keys(neighbours)))...)
		}
		s.episode(trouble, queue[:together])
		if queue = queue[together:]; s.Failed() {
			break
		}
	}
	s.stopCitizens()
	time.Sleep(time.Minute + settleTime) // users without clients are kept for a minute
	if now := s.lastingConns(); now > conns {
		s.fail(kindLeak, "the agent has %d connections to the nodes, and had %d before its clients came", now, conns)
	}
	if now := lastingGoroutines(); total(now) > total(goroutines) {
		s.fail(kindLeak, "agents and client ports have the goroutines %v, and had %v before the clients came", now, goroutines)
	}
}

// lastingConns counts the agent's connections at two moments, because those of a survey come and go.
func (s *street) lastingConns() int {
	first := s.network.Conns(s.agent.ip)
	time.Sleep(time.Second)
	return min(first, s.network.Conns(s.agent.ip))
}

// settleTime is enough for an agent to close what is idle.
const settleTime = 22 * time.Second

// episode runs some neighbours beside a trouble.
func (s *street) episode(name string, beside []string) {
	s.Note("episode %s, beside %v", name, beside)
	t, failovers := troubles[name], s.unexplainedFailovers()
	s.now.Store(&episode{name: fmt.Sprint(name, " beside ", beside), trouble: t})
	bad := &crowd{}
	for i, name := range beside {
		n := neighbours[name]
		for k := range n.count {
			dice := s.dice(uint64(time.Since(s.start)) + uint64(100*i+k))
			bad.repeat(n.pause, func() { n.act(s, dice) })
		}
	}
	bad.repeat(100*time.Millisecond, s.countConns)
	time.Sleep(time.Second)
	t.do(s, s.dice(uint64(time.Since(s.start))))
	time.Sleep(3 * time.Second)
	bad.stop()
	if more := s.unexplainedFailovers() - failovers; more > 0 && !t.fault {
		s.fail(kindFailover, "%d failovers", more)
	}
	if err := s.agent.nodes.Health().Err; err != nil {
		s.fail(kindReady, "%v", err)
	}
}

// unexplainedFailovers counts the agent's failovers, except those that TestMoveAfterSnapshot describes.
func (s *street) unexplainedFailovers() int64 {
	return int64(s.agent.nodes.Health().Failovers) - s.log.snapshotFailovers.Load()
}

// mostConns is more than the clients that are at the agent at any one time, and far less than their logins.
const mostConns = 150

func (s *street) countConns() {
	if conns := s.network.Conns(s.agent.ip); conns > mostConns {
		s.fail(kindLeak, "the agent has %d connections to the nodes", conns)
	}
}
