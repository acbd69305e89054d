// Bench compares a cluster with redis-server, by redis-benchmark, and prints medians and ratios.
// All servers run on the same machine at the same time. Each load gets several rounds, in which the
// targets take turns. A ratio compares two runs of the same round.
//
//   - main.go, usage.go: the flags, and which of them can be combined
//   - rounds.go, measure.go, table.go: the order of the runs, operations per second, and the table of results
//   - types.go: the commands of each data type (--types)
//   - web.go: the requests of a web application (--web)
//   - summary.go, express.go: what the path through an agent costs, also for a real application (--agent)
//   - console.go: the same beside an open console (--console)
//   - archive.go: the same with an archive of the log (--archive)
//   - capacity.go, capacity_*.go: the processor time of each process for a request, at saturation (--capacity)
//   - durable.go, durable_*.go: the rate beside other stores that put each write on two disks (--durable)
//   - connections.go: the memory of idle connections (--connections)
//   - zones.go, zones_*.go: how long a request waits across three zones (--zones)
//   - report.go, draw.go: the table and the drawing of docs/measurements.md (--report)
//   - memory.go, elements.go: memory per session, and per element of each data type
//   - eviction.go, cache.go, workloads.go: how often a cache has a key when memory is full (--eviction)
//   - policies.go: what session policies cost (--policies)
//   - outages.go: what clients lose while another node is away or returns (--outages)
//   - idle.go, large.go, failover.go: idle nodes (--idle), and nodes with many sessions (--large)
//   - full.go, full_limit.go: what a request costs a full node beside a nearly empty one, and its memory (--full)
//   - restart.go, restart_state.go: how long a node takes to restart, and a follower to catch up (--restart)
//   - jobs.go, jobs_waits.go: how long other clients wait during large work, such as a mass expiry (--jobs)
//   - fleet.go, fleet_*.go: what many agents cost the nodes, when idle and after faults (--fleet)
//   - sessions.go: the sessions of an application
//   - servers.go, agents.go, cpu.go: the servers, and how busy the machine was
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
	"time"

	"holdfast/internal/lan"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// options has the flags.
type options struct {
	rounds      int
	duration    time.Duration // of one run
	turns       int           // into which a run is cut
	warmUp      int           // requests in the first run of a load, for each client and each place in its pipeline
	keys        int
	others      float64        // CPUs that other processes may use during a run
	only        *regexp.Regexp // matches names such as "SET c50 P16 leader"; nil: all
	types       bool
	web         bool
	agent       bool
	console     bool
	archive     bool
	zones       bool
	capacity    bool
	durable     bool
	connections int           // how many --connections opens; 0 without it
	calm        time.Duration // the time that agents get to choose their nodes, and that --connections leaves its connections idle
	report      string        // a Markdown page
	plain       bool
	before      string // another binary of the node
	memory      bool
	sessions    int
	perElement  bool
	eviction    bool
	outages     bool
	idle        bool
	large       bool
	restart     bool
	full        bool
	container   int64 // bytes of the cgroup in --full
	kind        sessions.Kind
	jobs        bool
	policies    bool
	fleet       bool
	fleetSizes  []int // numbers of agents
	fleetTimes  fleetTimes
	nodeCPU     int   // of --fleet: the percentage of a processor that each node has in the stall
	elements    int   // in all, for each type and size
	sizes       []int // number of elements of a key
	dir         string
	flags       []string // of every node
}

func main() {
	var o options
	seconds := flag.Float64("seconds", 2, "how long one run lasts, about")
	flag.Func("only", "run what matches a regular `expression`: \"SET c50 P16 leader\" is one run", func(pattern string) (err error) {
		o.only, err = regexp.Compile(pattern)
		return err
	})
	flag.IntVar(&o.rounds, "rounds", 3, "how often each run is repeated")
	flag.IntVar(&o.turns, "turns", 1, "cut each run into so many turns, which alternate with those of the other servers, and take the means of their figures; for the default table, --web, --agent, --types, --capacity and --report without --zones")
	flag.IntVar(&o.keys, "keys", 100_000, "how many keys the loads of redis-benchmark use, beside the sessions")
	flag.Float64Var(&o.others, "others", float64(runtime.NumCPU()), "repeat a run, up to 300 times, while others take more than so many `CPUs`")
	flag.BoolVar(&o.plain, "plain", false, "measure a second cluster as well, whose nodes do not encrypt their connections")
	flag.StringVar(&o.before, "before", "", "measure a second cluster as well, which runs this `binary`: an earlier version")
	flag.BoolVar(&o.web, "web", false, "measure instead a web application that has one connection for many requests, or ten")
	flag.BoolVar(&o.agent, "agent", false, "measure instead what the path through an agent costs: the web load, an Express application, and (with --before) one write at a time")
	flag.BoolVar(&o.console, "console", false, "measure instead the load of --web through the leader, with and without a console polling it")
	flag.BoolVar(&o.archive, "archive", false, "measure instead the load of --web through the leader, in a cluster with an archive of the log and one without; with --zones, archive the log of each cluster and report the bytes per second")
	flag.BoolVar(&o.zones, "zones", false, "measure instead how long the requests of web frameworks wait across three zones, by default in 5 rounds of 0.7 seconds; \"express 5ms local\" is one run, and --report writes only this section")
	flag.BoolVar(&o.capacity, "capacity", false, "measure instead the processor time of leader, followers and agents for a request at saturation, beside a Redis with two replicas, by default in 5 rounds of 4 turns; --only selects among \"express\", \"saving\", \"pool\", \"phpredis\", \"handler\" and \"spring\"")
	flag.BoolVar(&o.durable, "durable", false, "measure instead the rate with --sessions beside Valkey, Redis, PostgreSQL and etcd, all with each write on two disks, by default in 5 rounds of 1.2 seconds; \"separate 100 leader\" and \"batched 20 etcd\" are runs")
	flag.IntVar(&o.connections, "connections", 0, "measure instead the memory of an agent, a node and Redis with this `number` of idle connections")
	flag.StringVar(&o.report, "report", "", "measure instead the throughput that docs/measurements.md shows, and write it into this `page`; a round has 37 runs")
	flag.BoolVar(&o.types, "types", false, "measure the main commands of each data type instead, at pipeline 16")
	flag.BoolVar(&o.memory, "memory", false, "measure memory instead: resident bytes per session")
	flag.IntVar(&o.sessions, "sessions", 1_000_000, "how many sessions each store holds; --connections, --elements, --eviction and the idle part of --fleet store none")
	flag.BoolVar(&o.perElement, "elements", false, "measure memory instead: bytes per element of each data type")
	flag.BoolVar(&o.eviction, "eviction", false, "measure instead how often keys are found when memory is full, under each maxmemory-policy")
	flag.BoolVar(&o.outages, "outages", false, "measure instead what clients lose while another node is out, and while it catches up")
	flag.BoolVar(&o.idle, "idle", false, "measure instead the processor time of idle nodes, and their failover, also through an agent")
	flag.BoolVar(&o.large, "large", false, "measure instead writes, memory, disk, failover and restart as a cluster grows to --sessions; --only selects between \"grow present\" and \"grow before\"")
	flag.BoolVar(&o.full, "full", false, "measure instead the processor time and the memory of one node with --sessions, beside one with a twentieth of them, by default in 5 rounds of 6 seconds and 6 turns; --only selects among \"express\", \"spring\" and \"limit\", which fills a cgroup of 1 GiB and needs root")
	flag.BoolVar(&o.restart, "restart", false, "measure instead how long a node with --sessions takes to restart; --only selects among the longest log of \"single\" writes, that of \"batches\", a \"snapshot\" alone beside Valkey, and a \"follower\" that catches up")
	flag.Func("kind", "the `framework` whose sessions --restart and --large store (default express)", func(name string) (err error) {
		o.kind, err = sessions.Parse(name)
		return err
	})
	flag.BoolVar(&o.jobs, "jobs", false, "measure instead how long other clients wait during large jobs, by default in 1 round; --only selects among \"count\", \"list\", \"rejoin\", \"revoke\", \"expiry\" and \"revokeall\"")
	flag.BoolVar(&o.policies, "policies", false, "measure instead what POLICY PRESET express costs, beside a cluster without policies (which runs the binary of --before, if given)")
	flag.BoolVar(&o.fleet, "fleet", false, "measure instead what fleets of agents cost, by default in 1 round; --only selects among \"idle\", which lasts for --seconds (default 20), \"kill\" of the leader and \"stall\" of all nodes")
	o.fleetSizes = []int{10, 100}
	flag.Func("agents", "the `numbers` of agents in the fleets of --fleet (default 10,100)", func(list string) (err error) {
		o.fleetSizes, err = parseFleetSizes(list)
		return err
	})
	flag.IntVar(&o.nodeCPU, "node-cpu", 12, "the `percent` of a processor, at least 5, to which the stall of --fleet limits each node")
	flag.StringVar(&o.dir, "dir", "", "where data is written (default a temporary directory)")
	flag.Parse()
	if o.zones { // it has many runs, and a range needs several rounds
		o.rounds, *seconds = 5, 0.7
		flag.Parse() // again, so that the flags override these defaults
	}
	if o.fleet { // each round takes minutes
		o.rounds, *seconds = 1, 20
		flag.Parse()
	}
	if o.capacity { // the speed of a shared machine changes within seconds, and a large heap is seldom collected
		o.rounds, o.turns, *seconds = 5, 4, 4
		flag.Parse()
	}
	if o.full { // a round must include garbage collections
		o.rounds, o.turns, *seconds = 5, 6, 6
		flag.Parse()
	}
	if o.durable { // it has many runs, and a range needs several rounds
		o.rounds, *seconds = 5, 1.2
		flag.Parse()
	}
	if o.jobs { // each round fills a cluster
		o.rounds = 1
		flag.Parse()
	}
	o.duration = time.Duration(*seconds * float64(time.Second))
	if err := o.check(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	o.web = o.web || o.console || o.archive
	o.flags = flag.Args()
	o.warmUp, o.elements, o.sizes = 10, 300_000, []int{1, 10, 1000, 100_000}
	o.container = 1 << 30
	o.calm = 15 * time.Second
	o.fleetTimes = defaultFleetTimes
	err := isolate(o)
	if err == nil {
		err = run(o, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// isolate restarts a run of --fleet in a network namespace, whose counters then include only its own connections. If the
// machine allows none, the run continues without those counters.
func isolate(o options) error {
	if !o.fleet {
		return nil
	}
	if err := lan.Isolate(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return nil
	}
	_, err := lan.New(0) // brings up the namespace's loopback interface
	return err
}

// run starts the servers, measures them and prints the results.
func run(o options, out io.Writer) error {
	dir, err := os.MkdirTemp(o.dir, "holdfast-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := harness.Build(dir)
	if err != nil {
		return err
	}
	var page page
	if o.report != "" {
		if page, err = readPage(o.report, o.mark()); err != nil {
			return err
		}
	}
	s := &servers{}
	defer s.close()
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(interrupted)
	go func() {
		if _, ok := <-interrupted; ok {
			os.RemoveAll(dir)
			os.RemoveAll(inMemoryDir(dir))
			os.Exit(1) // the servers end with this process
		}
	}()

	switch {
	case o.zones:
		return reportZones(binary, dir, o, page, out)
	case o.capacity:
		return measureCapacity(binary, dir, o, out)
	case o.durable:
		return measureDurable(binary, dir, o, out, os.Stderr)
	case o.connections > 0:
		return measureConnections(s, binary, dir, o, out)
	case o.memory:
		return measureMemory(s, binary, dir, o, out)
	case o.perElement:
		return measureElements(s, binary, dir, o, out)
	case o.eviction:
		return measureEviction(binary, dir, o, out)
	case o.policies:
		return measurePolicies(s, binary, dir, o, out)
	case o.fleet:
		return measureFleet(binary, dir, o, out)
	case o.idle:
		return measureIdle(binary, dir, o, out)
	case o.large:
		return measureLarge(binary, dir, o, out)
	case o.full:
		return measureFull(binary, dir, o, out)
	case o.restart:
		return measureRestarts(binary, dir, o, out)
	case o.jobs:
		return measureJobs(binary, dir, o, out)
	case o.outages:
		return measureOutages(s, binary, dir, o, out, os.Stderr)
	}
	if err := s.start(binary, dir, o); err != nil {
		return err
	}
	results, err := measure(s, o, os.Stderr)
	if err != nil {
		return err
	}
	if o.agent {
		printSummary(out, o, results)
	} else {
		print(out, o, results)
	}
	if o.report != "" {
		fmt.Fprintf(out, "Other processes took at most %.2f CPUs in a round. Publish only the figures of a quiet machine.\n", worstDisturbance(results))
		return page.write(o, results)
	}
	return nil
}
