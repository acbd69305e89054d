package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/internal/faults"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// life is how long a cluster lives, in virtual time.
const life = 2 * time.Minute

// totals are sums over all clusters.
type totals struct {
	sync.Mutex
	clusters, failovers  int
	distant, distantFive int // clusters that had distant nodes and the latest version; those with five voters
	refusals             int // of nodes to start from a damaged disk
	commands, open       int64
	moves                int64 // of agents
	simulated            time.Duration
	faults               faults.Counts
	switches             map[string]int // of the overlap rule, by the new mode
}

// run simulates one cluster, and returns what was found. If there is anything, the history and the
// log are kept: see world.keep.
func run(t *testing.T, seed uint64, nodes int, names []string, b bugs, sum *totals, dir string) (found []string) {
	t.Helper()
	return runFor(t, life, seed, nodes, names, b, sum, dir)
}

// runFor is run with a plan of another length.
func runFor(t *testing.T, life time.Duration, seed uint64, nodes int, names []string, b bugs, sum *totals, dir string) (found []string) {
	t.Helper()
	plan, err := faults.Plan(faults.Options{
		Seed: seed, Duration: life, Faults: names,
		Hold: 700 * time.Millisecond, Longest: 6 * time.Second, Gap: 500 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	simulate(t, func(t *testing.T) {
		w := newWorld(seed, nodes, b)
		trip, distant := w.spread()
		target := &bursting{world: w, trip: trip, cue: make(chan struct{})}
		for i, h := range w.hosts {
			h.setup.held = slices.Contains(names, "release") && seed%3 == 0 && i%2 == 0
			h.run()
		}
		workloads := consistency.Workloads()
		var counts faults.Counts
		var switches map[string]int
		if w.Ready() {
			if b == (bugs{}) { // clients of nodes find the planted bugs, and sooner without agents
				if err := w.startAgents(2); err != nil {
					t.Fatal(err)
				}
			}
			stop := make(chan struct{})
			running := w.startClients(workloads, stop)
			if b == (bugs{}) {
				touches := consistency.Touches()
				workloads = append(workloads, touches)
				w.startAtPorts(touches, life/2, running, stop) // under their policy, only busy connections overlap
				bursts := target.startBursts(running, stop)
				workloads = append(workloads, bursts)
				w.observePast(running, stop)
				audience := w.observeMessages()
				running.Go(func() {
					<-stop
					audience.finish()
				})
				running.Go(func() { switches = w.drift(trip, distant, stop) })
			}
			running.Go(func() { w.shuffleZones(stop) })
			counts = faults.Run(target, plan)
			w.Ready()
			close(stop)
			running.Wait()
		}
		if !w.Failed() {
			consistency.Evaluate(workloads, w.newClient(w.hosts[0]))
			w.agree()
		}
		lived := time.Since(w.start)
		w.close()
		found = w.found()
		if len(found) > 0 {
			kept, err := w.keep(dir)
			t.Logf("the history and the log are kept in %s (%v)", kept, err)
		}
		sum.Lock()
		defer sum.Unlock()
		sum.clusters++
		if distant && w.log.latestVersion.Load() {
			sum.distant++
			if nodes == 5 {
				sum.distantFive++
			}
		}
		sum.failovers += w.log.failovers()
		sum.moves += w.moves()
		sum.refusals += w.refusals
		sum.commands += w.book.Asked.Load()
		sum.open += w.book.Open.Load()
		sum.simulated += lived
		if sum.switches == nil {
			sum.switches = map[string]int{}
		}
		for mode, n := range switches {
			sum.switches[mode] += n
		}
		for name, n := range counts {
			sum.faults[name] += n
		}
	})
	return found
}

// voters returns the size of a seed's cluster.
func voters(seed uint64) int {
	if seed%4 == 3 {
		return 5
	}
	return 3
}

// TestSim breaks clusters in every way, in virtual time. They keep their guarantees.
//
//   - HOLDFAST_SIM: how long all clusters together live, in virtual time. Default: 30 seconds, which is enough for each
//     fault once, and 30 minutes in `make test-long`.
//   - HOLDFAST_SEED: simulate only the cluster of this seed. The same faults come at the same
//     moments, but goroutines may run in another order.
//   - HOLDFAST_SIM_FAULTS: the only faults that may come, as in "pause,cut"
//
// If something is found in a cluster, the history of its clients and the log are kept.
//
//	HOLDFAST_SIM=10h go test ./test/sim -run TestSim -timeout 2h -v
func TestSim(t *testing.T) {
	duration := harness.Setting(t, "HOLDFAST_SIM", time.Duration(need.Count(30, 1800))*time.Second, time.ParseDuration)
	names := harness.Setting(t, "HOLDFAST_SIM_FAULTS", slices.Sorted(maps.Keys(actions)), harness.ParseList)
	seeds := make([]uint64, max(1, int(duration/life)))
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	for i := range seeds {
		seeds[i] = dice.Uint64()>>3*3 + uint64(i+1)%3 // exactly every third starts at an earlier cluster version
	}
	if voters(seeds[0]) == 5 { // a single cluster has three, because five commit nothing early
		seeds[0] += 3
	}
	if os.Getenv("HOLDFAST_SEED") != "" {
		seeds = []uint64{harness.Seed(t)}
		duration = life
	}
	sum := &totals{faults: faults.Counts{}}
	began := time.Now()
	t.Run("seeds", func(t *testing.T) {
		for _, seed := range seeds {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				for _, text := range runFor(t, min(life, duration), seed, voters(seed), names, bugs{}, sum, "") {
					t.Errorf("HOLDFAST_SEED=%d: %s", seed, text)
				}
			})
		}
	})
	took := time.Since(began)
	t.Logf("%d clusters lived %v together, in %v: %d failovers (%.0f a real minute), %d commands, %d of them without an outcome",
		sum.clusters, sum.simulated.Round(time.Second), took.Round(time.Second), sum.failovers, float64(sum.failovers)/took.Minutes(), sum.commands, sum.open)
	t.Logf("faults: %v; %d nodes refused to start from a damaged disk", sum.faults, sum.refusals)
	t.Logf("%d clusters had distant nodes and the latest cluster version, %d of them with five voters", sum.distant, sum.distantFive)
	powerCuts := sum.faults["power"] + sum.faults["crash"]
	changes := sum.faults["leave"] + sum.faults["resize"] + sum.faults["new-id"] + sum.faults["empty"]
	if !t.Failed() && len(names) == len(actions) && min(powerCuts, changes) == 0 {
		t.Errorf("%d power cuts and %d changes of membership, want both", powerCuts, changes)
	}
	t.Logf("the overlap rule switched to %v", sum.switches)
	if len(sum.switches) < 3 && duration >= time.Hour {
		t.Error("the overlap rule has not switched to each of its modes")
	}
	t.Logf("agents moved %d times", sum.moves)
	if sum.moves == 0 && len(seeds) >= 3 && len(names) == len(actions) { // a single fault or cluster may leave them no calm moment
		t.Error("no agent has moved")
	}
}
