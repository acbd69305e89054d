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

// reportLoads and reportTargets are the rows and columns of the table that follows the summary in docs/measurements.md. Every
// server does the same work for these loads, which rules out PUBLISH and touch policies.
var (
	reportLoads   = []load{expressLoad, web(1, 1), web(20, 1), web(100, 1), web(500, 1), loneWrite, {"SET", 50, 1, 0}, {"GET", 50, 1, 0}}
	reportTargets = []target{stock, always, leader, viaAgent}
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
	if complete(expressLoad, results) && complete(web(20, 1), results) {
		wait := func(t target) float64 { return median(results[benchmark{web(20, 1), t}], sample.getP50) }
		share := func(l load) float64 {
			return middle(comparison{load: l, mine: viaAgent, theirs: stock}.ratios(results))
		}
		fmt.Fprintf(&text, "Through an agent, an Express application serves **%.2f** of the requests that it serves on a default redis-server, which\n"+
			"neither syncs nor replicates a write. The store alone, with 20 concurrent requests, serves **%.2f**: a request waits %.1f ms\n"+
			"for its session (median) instead of %.1f ms.\n\n", share(expressLoad), share(web(20, 1)), wait(viaAgent), wait(stock))
	}
	rows := summary(results)
	for i, row := range rows {
		if rows[i] = row[:len(row)-1]; o.before == "" { // without the goals
			rows[i] = slices.Delete(rows[i], previousColumn, previousColumn+1)
		}
	}
	text.WriteString(markdown(rows))
	fmt.Fprintf(&text, "\n![Requests per second and latency, by the number of concurrent requests](%s)\n\n", filepath.Base(drawing))
	text.WriteString(markdown(table(results)))
	fmt.Fprintf(&text, "\nMedians of %d rounds of %v. Machine: %s.\n", o.rounds, o.duration, harness.Machine())
	text.WriteString(endMark + p.after)
	return errors.Join(os.WriteFile(drawing, []byte(draw(results)), 0o644), os.WriteFile(p.path, []byte(text.String()), 0o644))
}

// table returns the rates of reportLoads, each with its ratio to the redis-server that syncs.
func table(results map[benchmark][]sample) [][]string {
	rows := [][]string{{"Per second (÷ Redis with fsync)", "Default Redis", "Redis with fsync", "Leader", "Agent at a follower", "p50, ms"}}
	for _, l := range reportLoads {
		if !complete(l, results) {
			continue
		}
		row, waits := []string{title(l)}, []string{}
		for _, t := range reportTargets {
			samples := results[benchmark{l, t}]
			cell := fmt.Sprintf("%.0f", median(samples, sample.getRate))
			if t != always {
				cell += fmt.Sprintf(" (%.2f)", middle(compare(samples, results[benchmark{l, always}])))
			}
			row, waits = append(row, cell), append(waits, fmt.Sprintf("%.2f", median(samples, sample.getP50)))
		}
		rows = append(rows, append(row, strings.Join(waits, " / ")))
	}
	return rows
}

// complete reports whether a load was measured on all targets: --only can leave some out.
func complete(l load, results map[benchmark][]sample) bool {
	return !slices.ContainsFunc(reportTargets, func(t target) bool { return len(results[benchmark{l, t}]) == 0 })
}
