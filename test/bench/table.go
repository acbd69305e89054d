package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
)

// goal is the rate that a row should reach: a share of another target's rate under the same load.
type goal struct {
	of    target
	share float64 // 0: no goal, only for information
}

// goals are the shares that loads should reach of the rate of redis-server with appendfsync always.
var goals = map[string]float64{
	"WEB c20 on 1 leader": 0.45, "WEB c100 on 1 leader": 0.42, "WEB c500 on 1 leader": 0.62, "WEB c100 on 10 leader": 0.4,
	"WEB c20 on 1 follower": 0.35, "WEB c100 on 1 follower": 0.35, "WEB c500 on 1 follower": 0.5, "WEB c100 on 10 follower": 0.28,
	"TOUCH c100 on 1 leader": 0.85, "TOUCH c100 on 1 follower": 0.65,
	"SET c50 leader": 0.55, "SET c50 P16 leader": 0.6, "SET c500 leader": 0.6, "GET c50 leader": 0.65, "GET c50 P16 leader": 0.85,
}

// goalOf returns the goal of a row. ok is false if there is nothing to compare with.
func goalOf(b benchmark) (g goal, ok bool) {
	if t, ok := typedCommand(b.command); ok {
		if b.target != leader {
			return goal{}, false
		}
		if t.reads {
			return goal{inMemory, typeShare}, true
		}
		return goal{always, typeShare}, true
	}
	switch b.target {
	case always, inMemory:
		return goal{}, false
	case plain, watched, archiving:
		return goal{leader, 0}, true
	case before, beforeFollower, beforeAgent, beforeLeaderAgent:
		return goal{b.target.current(), 0}, true
	}
	return goal{always, goals[b.String()]}, true
}

// print prints the figures of all runs and the ratios.
func print(out io.Writer, o options, results map[benchmark][]sample) {
	what := fmt.Sprintf("redis-benchmark has %d keys of %d bytes", o.keys, valueBytes)
	if o.types {
		what = fmt.Sprintf("%d collections of %d elements of each type", collections, elements)
	}
	fmt.Fprintf(out, "%d Express sessions under their preset; %s; %d CPUs\n"+
		"means of %d rounds of %v, and medians of their latencies; ratios within a round: mean (least .. most)\n"+
		"µs: CPU time per operation, of the leader / of one follower / of the agent\n",
		o.sessions, what, runtime.NumCPU(), o.rounds, o.duration)
	printOthers(out, results)
	for _, step := range o.plan() {
		l, headed := step.load, false
		for _, t := range step.targets {
			b := benchmark{l, t}
			samples := results[b]
			if len(samples) == 0 {
				continue
			}
			if !headed {
				fmt.Fprintf(out, "\n%-34s %9s %8s %8s %21s   %s\n", title(l), "ops/s", "p50 ms", "p99 ms", "µs", "ratio")
				headed = true
			}
			fmt.Fprintf(out, "  %-32s %9.0f %8.2f %8.2f %21s   %s\n", t, mean(samples, sample.getRate), median(samples, sample.getP50),
				median(samples, sample.getP99), costs(samples), ratio(b, results))
		}
	}
}

// printSummary prints the comparisons alone.
func printSummary(out io.Writer, o options, results map[benchmark][]sample) {
	fmt.Fprintf(out, "%d Express sessions under their preset, %d CPUs, means of %d rounds of %v; ", o.sessions, runtime.NumCPU(), o.rounds, o.duration)
	printOthers(out, results)
	columns := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range summary(results) {
		fmt.Fprintln(columns, strings.Join(row, "\t"))
	}
	columns.Flush()
}

func printOthers(out io.Writer, results map[benchmark][]sample) {
	var all []sample
	for _, samples := range results {
		all = append(all, samples...)
	}
	fmt.Fprintf(out, "others took %.2f CPUs (median over all runs)\n", median(all, func(s sample) float64 { return s.others }))
}

func title(l load) string {
	if l == expressLoad {
		return "Express, " + count(l.clients, "browser")
	}
	if l.connections > 0 {
		return fmt.Sprintf("%s: %s, %s", strings.ToLower(l.command), count(l.clients, "request"), count(l.connections, "connection"))
	}
	s := l.command + ", " + count(l.clients, "client")
	if l.pipeline > 1 {
		s += fmt.Sprintf(", pipeline %d", l.pipeline)
	}
	return s
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// ratio compares a row with the row that its goal names, round by round.
func ratio(b benchmark, results map[benchmark][]sample) string {
	g, ok := goalOf(b)
	if !ok {
		return ""
	}
	mine, theirs := results[b], results[benchmark{b.load, g.of}]
	if len(mine) != len(theirs) {
		return "" // --only has left it out
	}
	ratios := compare(mine, theirs)
	s := fmt.Sprintf("%.2f (%.2f .. %.2f) of %s", average(ratios), slices.Min(ratios), slices.Max(ratios), g.of)
	switch {
	case g.share == 0:
	case average(ratios) >= g.share:
		s += fmt.Sprintf(", to reach %.2f: reached", g.share)
	default:
		s += fmt.Sprintf(", to reach %.2f: missed", g.share)
	}
	return s
}

// compare returns the ratio of the rates in each round.
func compare(mine, theirs []sample) (ratios []float64) {
	for i := range mine {
		ratios = append(ratios, mine[i].rate/theirs[i].rate)
	}
	return ratios
}

// costs returns the CPU time per operation: of the leader, a follower and the agent, or of redis-server.
func costs(samples []sample) string {
	s := fmt.Sprintf("%.1f", mean(samples, sample.getLeader))
	follower, agent := mean(samples, sample.getFollower), mean(samples, sample.getAgent)
	if follower > 0 || agent > 0 {
		s += fmt.Sprintf(" / %.1f", follower)
	}
	if agent > 0 {
		s += fmt.Sprintf(" / %.1f", agent)
	}
	return s
}

func (s sample) getRate() float64     { return s.rate }
func (s sample) getP50() float64      { return s.p50 }
func (s sample) getP99() float64      { return s.p99 }
func (s sample) getLeader() float64   { return s.leader }
func (s sample) getFollower() float64 { return s.follower }
func (s sample) getAgent() float64    { return s.agent }

func middle(values []float64) float64 { return median(values, func(v float64) float64 { return v }) }

func average(values []float64) float64 { return mean(values, func(v float64) float64 { return v }) }

// mean is for rates and processor times. A large heap is collected in few of the rounds, so a median would hide that cost.
func mean[T any](samples []T, of func(T) float64) (sum float64) {
	for _, s := range samples {
		sum += of(s)
	}
	return sum / float64(len(samples))
}

func median[T any](samples []T, of func(T) float64) float64 {
	values := make([]float64, len(samples))
	for i, s := range samples {
		values[i] = of(s)
	}
	slices.Sort(values)
	n := len(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
