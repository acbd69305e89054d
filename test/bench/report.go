package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/test/kit/harness"
)

// reportLoads and reportTargets are the rows and columns of the tables in docs/measurements.md. Every
// server does the same work for these loads, which rules out PUBLISH and touch policies.
var (
	reportLoads   = []load{web(1, 1), web(20, 1), web(100, 1), web(500, 1), loneWrite, {"SET", 50, 1, 0}, {"GET", 50, 1, 0}}
	reportTargets = []target{stock, always, leader, leaderAgent, viaAgent}
)

// The Express application is compared on two stores only. Its rate depends more on which process of Node.js runs it than on
// the path to the leader, so further columns would show noise.
var (
	expressOnRedis = benchmark{expressLoad, stock}
	expressOnAgent = benchmark{expressLoad, viaAgent}
)

// page is a Markdown page. The text between the two marks is replaced.
type page struct{ path, before, after string }

const (
	beginMark = "<!-- begin: written by scripts/bench --report -->\n"
	zonesMark = "<!-- begin: written by scripts/bench --zones --report -->\n"
	endMark   = "<!-- end -->\n"
)

// mark returns the line after which a run writes its results.
func (o options) mark() string {
	if o.zones {
		return zonesMark
	}
	return beginMark
}

// readPage reads a page whose results follow the mark begin. If there is none, a new one will have only the results.
func readPage(path, begin string) (p page, err error) {
	p.path = path
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	before, rest, begins := strings.Cut(string(text), begin)
	_, after, ends := strings.Cut(rest, endMark)
	if err == nil && !(begins && ends) {
		err = fmt.Errorf("%s has no lines %q and %q", path, strings.TrimSpace(begin), strings.TrimSpace(endMark))
	}
	p.before, p.after = before, after
	return p, err
}

// write writes the page, and a drawing beside it that has the same name.
func (p page) write(o options, results map[benchmark][]sample) error {
	drawing := strings.TrimSuffix(p.path, filepath.Ext(p.path)) + ".svg"
	var text strings.Builder
	text.WriteString(p.before + beginMark)
	text.WriteString(pages(results))
	text.WriteString("**Requests per second at the store alone,** with the median latency.\n\n")
	text.WriteString(markdown(rates(results)))
	fmt.Fprintf(&text, "\n![Requests per second and latency, by the number of concurrent requests](%s)\n", filepath.Base(drawing))
	fmt.Fprintf(&text, "\nEach store has %d sessions. Rates are means of %d rounds of %v;%s marks a range above a fifth of the mean.\n", o.sessions, o.rounds, o.duration, unsteady)
	fmt.Fprintf(&text, "Machine: %s.\n", harness.Machine())
	text.WriteString(endMark + p.after)
	return errors.Join(os.WriteFile(drawing, []byte(draw(results)), 0o644), os.WriteFile(p.path, []byte(text.String()), 0o644))
}

// pages returns a paragraph about the Express application, or "" if --only has left it out.
func pages(results map[benchmark][]sample) string {
	mine, theirs := results[expressOnAgent], results[expressOnRedis]
	if len(mine) == 0 || len(theirs) == 0 {
		return ""
	}
	return fmt.Sprintf("**An Express application** serves %.0f pages per second through an agent at a follower, and %.0f on a default Redis.\n"+
		"The mean of the rounds' ratios is %s.\n\n", mean(mine, sample.getRate), mean(theirs, sample.getRate), meanWithRange(compare(mine, theirs)))
}

// rates returns the rate and the latency of each load on each target.
func rates(results map[benchmark][]sample) [][]string {
	rows := [][]string{{"Load", "Default Redis", "Redis with fsync", "Leader", "Agent at the leader", "Agent at a follower"}}
	for _, l := range reportLoads {
		if !complete(l, results) {
			continue
		}
		row := []string{title(l)}
		for _, t := range reportTargets {
			samples := results[benchmark{l, t}]
			row = append(row, fmt.Sprintf("%.0f, %.2f ms", mean(samples, sample.getRate), median(samples, sample.getP50)))
		}
		rows = append(rows, row)
	}
	return rows
}

// worstDisturbance returns the most CPUs that other processes took in any sample.
func worstDisturbance(results map[benchmark][]sample) (most float64) {
	for _, samples := range results {
		for _, s := range samples {
			most = max(most, s.others)
		}
	}
	return most
}

// unsteady marks a ratio whose range exceeds a fifth of its median.
const unsteady = " †"

// withRange returns the median of the ratios of some rounds, and their range.
func withRange(ratios []float64) string { return around(middle(ratios), ratios) }

// meanWithRange is like withRange, with their mean.
func meanWithRange(ratios []float64) string { return around(average(ratios), ratios) }

func around(centre float64, ratios []float64) string {
	least, most := slices.Min(ratios), slices.Max(ratios)
	text := fmt.Sprintf("%.2f (%.2f to %.2f)", centre, least, most)
	if most-least > centre/5 {
		text += unsteady
	}
	return text
}

// method explains the figures of withRange.
func method(o options) string {
	return fmt.Sprintf("\nMedians of %d rounds of %v, with their range;%s marks a range above a fifth of the median.\n", o.rounds, o.duration, unsteady)
}

// complete reports whether a load was measured on all targets: --only can leave some out.
func complete(l load, results map[benchmark][]sample) bool {
	return !slices.ContainsFunc(reportTargets, func(t target) bool { return len(results[benchmark{l, t}]) == 0 })
}
