package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

// valueBytes is the size of the values that redis-benchmark writes.
const valueBytes = 300

// attempts bounds how often a disturbed run is repeated. The other guests of a shared host can stay busy for minutes.
const attempts = 300

// load is a command with a number of clients.
type load struct {
	command  string // SET and GET are redis-benchmark's own tests; for others see typedCommands
	clients  int
	pipeline int

	connections int // of a web application: see webLoads; otherwise each client has one
}

func (l load) String() string {
	s := fmt.Sprintf("%s c%d", l.command, l.clients)
	if l.connections > 0 {
		s += fmt.Sprintf(" on %d", l.connections)
	}
	if l.pipeline > 1 {
		s += fmt.Sprintf(" P%d", l.pipeline)
	}
	return s
}

var loneWrite = load{"SET", 1, 1, 0}

// stringLoads are the commands that sessions need, in the order of the table.
var stringLoads = []load{
	loneWrite, {"SET", 50, 1, 0}, {"SET", 50, 16, 0}, {"SET", 500, 1, 0},
	{"GET", 50, 1, 0}, {"GET", 50, 16, 0}, {"GET", 500, 1, 0},
}

// plan says what is measured, in the order of the table.
type plan []step

// step is a load and the targets that take turns with it.
type step struct {
	load
	targets []target
}

// with adds every load on every target, unless the plan has it.
func (p plan) with(loads []load, targets ...target) plan {
	for _, l := range loads {
		i := slices.IndexFunc(p, func(s step) bool { return s.load == l })
		if i < 0 {
			i, p = len(p), append(p, step{load: l})
		}
		for _, t := range targets {
			if !slices.Contains(p[i].targets, t) {
				p[i].targets = append(p[i].targets, t)
			}
		}
	}
	return p
}

func (p plan) has(t target) bool {
	return slices.ContainsFunc(p, func(s step) bool { return slices.Contains(s.targets, t) })
}

func (o options) plan() plan {
	loads, on := stringLoads, []target{leader, follower, viaAgent, spread, always, inMemory}
	switch {
	case o.report != "":
		express := plan{}.with([]load{expressLoad}, expressOnRedis.target, expressOnAgent.target)
		return express.with(reportLoads, reportTargets...)
	case o.agent:
		return summaryPlan(o.before != "")
	case o.console:
		loads, on = webLoads, []target{leader, watched, always}
	case o.archive:
		loads, on = webLoads, []target{leader, archiving, always}
	case o.web:
		loads, on = webLoads, []target{leader, follower, viaAgent, leaderAgent, always, stock}
	case o.types:
		loads, on = typeLoads(), []target{leader, always, inMemory}
	}
	if o.plain {
		on = append(on, plain)
	}
	if o.before != "" {
		for _, t := range slices.Clone(on) {
			on = append(on, t.earlier())
		}
	}
	return plan{}.with(loads, on...)
}

// sample is the result of one run.
type sample struct {
	rate     float64 // operations per second
	p50, p99 float64 // ms
	others   float64 // CPUs that other processes used

	// CPU time per operation, in µs: of the leader, or of redis-server, of one follower, and of the agent.
	leader, follower, agent float64
}

// benchmark is a load on a target.
type benchmark struct {
	load
	target
}

func (b benchmark) String() string { return fmt.Sprintf("%s %s", b.load, string(b.target)) }

// run measures a load. It repeats the run if the leader has changed, or if other processes used
// too much of the machine.
func (s *servers) run(b benchmark, o options, requests int) (got sample, err error) {
	for range attempts {
		before, err := s.addrs(b.target)
		if err != nil {
			return got, err
		}
		if got, err = s.runOnce(before, b, o, requests); err != nil {
			return got, fmt.Errorf("%s: %w", b, err)
		}
		after, err := s.addrs(b.target)
		if err != nil {
			return got, err
		}
		if slices.Equal(before, after) && got.others <= o.others {
			return got, nil
		}
		time.Sleep(time.Second)
	}
	return got, fmt.Errorf("%s: no undisturbed run; at the last try others took %.2f CPUs", b, got.others)
}

func (s *servers) runOnce(addrs []string, b benchmark, o options, requests int) (got sample, err error) {
	lead, other, err := s.nodes(b.target)
	if err != nil {
		return got, err
	}
	if b.target == watched {
		stop := openConsole(lead.HTTP)
		defer func() { err = errors.Join(err, stop()) }()
	}
	agent, err := s.agent(b.target)
	if err != nil {
		return got, err
	}
	keys := o.keys
	if b.connections > 0 {
		keys = o.sessions
	}
	run := func() (sample, error) { return runAt(addrs, b.load, keys, requests) }
	if b.load == expressLoad {
		web, err := s.website(addrs[0])
		if err != nil {
			return got, err
		}
		run = func() (sample, error) { return web.visit(requests) }
	}
	begin, err := s.cpuTimes()
	if err != nil {
		return got, err
	}
	if got, err = run(); err != nil {
		return got, err
	}
	if err := awaitRest(s.all()...); err != nil { // so that the rest of its work counts for this target, and delays no other
		return got, err
	}
	end, err := s.cpuTimes()
	if err != nil {
		return got, err
	}
	cost := func(n *harness.Node) float64 {
		return float64((end.each[n] - begin.each[n]).Microseconds()) / float64(requests)
	}
	got.others, got.leader, got.follower, got.agent = end.others(begin), cost(lead), cost(other), cost(agent)
	return got, nil
}

// runAt spreads the clients over several addresses. The rate counts all requests until the last
// one is answered. The latencies are those of the slowest address.
func runAt(addrs []string, l load, keys, requests int) (sample, error) {
	type outcome struct {
		sample
		err error
	}
	outcomes := make(chan outcome)
	total := 0
	addrs = addrs[:min(len(addrs), l.clients)]
	for i, addr := range addrs {
		// If the clients cannot be divided evenly, the first addresses get one more.
		share := l
		share.clients = (l.clients + len(addrs) - 1 - i) / len(addrs)
		share.connections = l.connections * share.clients / l.clients
		n := max(requests*share.clients/l.clients, share.clients*l.pipeline)
		total += n
		go func() {
			run := redisBenchmark
			if l.connections > 0 {
				run = webRequests
			}
			got, err := run(addr, share, keys, n)
			got.rate = float64(n) / got.rate // until here, rate has the seconds
			outcomes <- outcome{got, err}
		}()
	}
	var all sample
	var errs []error
	for range addrs {
		got := <-outcomes
		errs = append(errs, got.err)
		all.rate = max(all.rate, got.rate)
		all.p50, all.p99 = max(all.p50, got.p50), max(all.p99, got.p99)
	}
	all.rate = float64(total) / all.rate
	return all, errors.Join(errs...)
}

// redisBenchmark runs redis-benchmark once.
func redisBenchmark(addr string, l load, keys, requests int) (sample, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return sample{}, err
	}
	number := strconv.Itoa
	args := []string{"-h", host, "-p", port, "--csv", "-c", number(l.clients), "-P", number(l.pipeline), "-n", number(requests)}
	if t, ok := typedCommand(l.command); ok {
		args = append(args, "-r", number(collections))
		args = append(args, t.args...)
	} else {
		args = append(args, "-d", number(valueBytes), "-r", number(keys), "-t", strings.ToLower(l.command))
	}
	cmd := exec.Command("redis-benchmark", args...)
	out, err := cmd.Output()
	if err != nil { // an error reply ends redis-benchmark as well
		return sample{}, fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	s, err := parse(l.command, string(out))
	s.rate = min(s.rate, 1000*float64(requests)) // it counts whole milliseconds, and prints inf for none
	return s, err
}

// parse finds the line of a command in the output of redis-benchmark --csv. Its columns are name,
// requests per second, and latencies: mean, minimum, 50th, 95th and 99th percentile, maximum.
func parse(command, out string) (s sample, err error) {
	records, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil {
		return s, fmt.Errorf("redis-benchmark printed %q: %w", out, err)
	}
	for _, record := range records {
		if name, _, _ := strings.Cut(record[0], " "); name != command || len(record) < 8 {
			continue
		}
		for field, to := range map[int]*float64{1: &s.rate, 4: &s.p50, 6: &s.p99} {
			if *to, err = strconv.ParseFloat(record[field], 64); err != nil {
				return s, err
			}
		}
		return s, nil
	}
	return s, fmt.Errorf("redis-benchmark printed no line for %s: %q", command, out)
}
