//go:build long

package main

import (
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Every load has a row for every target, with figures. It has a ratio if there is something to
// compare with. The test does not check the figures.
func TestTable(t *testing.T) { testTable(t, options{keys: 1000}) }

// The same for the commands of each type.
func TestTypes(t *testing.T) { testTable(t, options{types: true}) }

// The same for a web application, on this version and another one.
func TestWeb(t *testing.T) {
	binary, err := harness.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	testTable(t, options{web: true, before: binary})
}

// The same beside an open console.
func TestConsole(t *testing.T) { testTable(t, options{web: true, console: true}) }

// The same with an archive of the log.
func TestArchive(t *testing.T) { testTable(t, options{web: true, archive: true}) }

// A report has a row for every load and a drawing. It leaves the rest of the page as it was.
func TestReport(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	need.NodeModules(t, filepath.Join(harness.Root(), "examples", "express-login"))
	dir := t.TempDir()
	page, drawing := filepath.Join(dir, "page.md"), filepath.Join(dir, "page.svg")
	o := options{keys: 1000, sessions: 1000, report: page, only: regexp.MustCompile("WEB|EXPRESS"), rounds: 1, turns: 2, duration: 50 * time.Millisecond, warmUp: 1, others: 1e9, dir: dir}
	for _, marks := range []string{"", beginMark, endMark + beginMark} {
		writeFile(t, page, "before\n"+marks+"after\n")
		if err := run(o, io.Discard); err == nil || !strings.Contains(err.Error(), "has no lines") {
			t.Errorf("a page with the marks %q: %v", marks, err)
		}
	}
	writeFile(t, page, "before\n"+beginMark+"old\n"+endMark+"after\n")
	if err := run(o, io.Discard); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(string(text), "before\n"+beginMark) || !strings.HasSuffix(string(text), endMark+"after\n") || strings.Contains(string(text), "old\n") {
		t.Errorf("the page:\n%s", text)
	}
	for row, want := range map[string]int{
		`serves \d+ pages .* and \d+ on .*\nThe mean .* ratios is \d`: 1,
		`(?m)^\| web[^|]*( \| \d+, \d+\.\d\d ms){5} \|$`:              4,
	} {
		if rows := regexp.MustCompile(row).FindAll(text, -1); len(rows) != want {
			t.Errorf("%d rows like %s, want %d:\n%s", len(rows), row, want, text)
		}
	}
	if text, err = os.ReadFile(drawing); err != nil {
		t.Fatal(err)
	}
	var svg struct {
		Lines []struct {
			Points string `xml:"points,attr"`
		} `xml:"polyline"`
	}
	if err := xml.Unmarshal(text, &svg); err != nil || len(svg.Lines) != 2*len(lines) {
		t.Errorf("%d lines, %v:\n%s", len(svg.Lines), err, text)
	}
	for _, line := range svg.Lines {
		if !regexp.MustCompile(`^(\d+\.\d,\d+\.\d ?){4}$`).MatchString(line.Points) {
			t.Errorf("points of a line: %s", line.Points)
		}
	}
}

// The plan of --agent has what each comparison needs, and each divides the right pair, round by round.
func TestSummary(t *testing.T) {
	rates := map[target]float64{leader: 100, viaAgent: 85, leaderAgent: 95, stock: 200, before: 125, beforeAgent: 50, beforeLeaderAgent: 76}
	summarize := func(o options) (rows []string) {
		results := map[benchmark][]sample{}
		for _, step := range o.plan() {
			for _, to := range step.targets {
				for _, speed := range []float64{1, 3, 2} { // of the machine
					b := benchmark{step.load, to}
					results[b] = append(results[b], sample{rate: rates[to] * speed, agent: 1, leader: 2, follower: 3})
				}
			}
		}
		for _, row := range summary(results)[1:] {
			rows = append(rows, strings.Join(row, "|"))
		}
		return rows
	}
	rows := summarize(options{agent: true, before: "binary"})
	for _, want := range []string{
		"web: 100 requests, 1 connection|agent at a follower ÷ leader|0.85 (0.85 to 0.85)|0.40|170|1.0 / 2.0 / 3.0|≥ 0.90: missed",
		"web: 20 requests, 1 connection|agent at the leader ÷ leader|0.95 (0.95 to 0.95)|0.61|190|1.0 / 2.0 / 3.0|≥ 0.80: reached",
		"Express, 20 browsers|agent at a follower ÷ default Redis|0.42 (0.42 to 0.42)|0.25|170|1.0 / 2.0 / 3.0|≥ 0.85: missed",
		"SET, 1 client|time: agent at a follower ÷ previous build|0.59 (0.59 to 0.59)||170|1.0 / 2.0 / 3.0|≤ 0.75: reached",
		"SET, 1 client|time: agent at the leader ÷ previous build|0.80 (0.80 to 0.80)||190|1.0 / 2.0 / 3.0|≤ 0.75: missed",
		"web: 20 requests, 1 connection|leader ÷ previous build|0.80 (0.80 to 0.80)||200|1.0 / 2.0 / 3.0|≥ 1.00: missed",
	} {
		if len(rows) != len(comparisons) || !slices.Contains(rows, want) {
			t.Errorf("want %d rows, among them\n%s\ngot\n%s", len(comparisons), want, strings.Join(rows, "\n"))
		}
	}
	if rows := summarize(options{agent: true}); len(rows) != 6 {
		t.Errorf("without --before:\n%s", strings.Join(rows, "\n"))
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTicks(t *testing.T) {
	for _, test := range []struct {
		least, most float64
		want        string
	}{{0.5, 18, "[0.5 1 2 5 10 20]"}, {230, 36100, "[200 500 1000 2000 5000 10000 20000 50000]"}, {1, 1, "[1 2]"}, {7, 8, "[5 10]"}} {
		if got := fmt.Sprint(ticks(test.least, test.most)); got != test.want {
			t.Errorf("from %g to %g: %s, want %s", test.least, test.most, got, test.want)
		}
	}
}

func testTable(t *testing.T, o options) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	var out strings.Builder
	o.sessions, o.rounds, o.duration, o.warmUp, o.others, o.dir = 1000, 1, 50*time.Millisecond, 1, 1e9, t.TempDir()
	if err := run(o, &out); err != nil {
		t.Fatal(err)
	}
	plan := o.plan()
	blocks := strings.Split(strings.TrimSpace(out.String()), "\n\n")[1:] // without the heading
	if len(blocks) != len(plan) {
		t.Fatalf("%d blocks for %d loads:\n%s", len(blocks), len(plan), out.String())
	}
	figures := `\s+\d+(\s+\d+\.\d+){3}( / \d+\.\d+){0,2}`
	compared := `\s+\d+\.\d\d \(\d+\.\d\d \.\. \d+\.\d\d\) of `
	for i, block := range blocks {
		l, targets, lines := plan[i].load, plan[i].targets, strings.Split(block, "\n")
		if len(lines) != 1+len(targets) || !strings.HasPrefix(lines[0], title(l)) {
			t.Errorf("block of %s:\n%s", title(l), block)
			continue
		}
		for k, to := range targets {
			row := regexp.QuoteMeta(to.String()) + figures
			if goal, ok := goalOf(benchmark{l, to}); ok {
				row += compared + goal.of.String()
				if goal.share > 0 {
					row += `, to reach 0\.\d\d: (reached|missed)$`
				}
			}
			if !regexp.MustCompile(row).MatchString(lines[1+k]) {
				t.Errorf("row of %s, %s: %q", title(l), to, lines[1+k])
			}
		}
	}
}

// Every stage has a row. A session takes at least as many bytes as it contains.
func TestMemory(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	var out strings.Builder
	if err := run(options{memory: true, sessions: 20_000, dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	for _, stage := range stages {
		row := regexp.MustCompile(stage.name + ` +[12]0000 +(\d+) +(\d+) +(\d+) +(\d+) +\d+\.\d\d\n`).FindStringSubmatch(out.String())
		if row == nil {
			t.Fatalf("no row for %q:\n%s", stage.name, out.String())
		}
		for _, cost := range row[1:] {
			if bytes, err := strconv.Atoi(cost); err != nil || bytes < 310 {
				t.Errorf("%s: a session of over 310 bytes is held in %s", stage.name, cost)
			}
		}
	}
}

// Every policy has a row. It has hit rates and numbers of keys for each workload.
func TestEviction(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	var out strings.Builder
	if err := run(options{eviction: true, duration: 50 * time.Millisecond, dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	for _, policy := range policies {
		if row := fmt.Sprintf(`%s( +\d+\.\d +[1-9]\d*){%d} *\n`, policy, 2*len(workloads)); !regexp.MustCompile(row).MatchString(out.String()) {
			t.Errorf("no row for %s:\n%s", policy, out.String())
		}
	}
}

// Every outage has a row with figures. If a node returns, the row also has the time that it took.
func TestOutages(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	var out strings.Builder
	if err := run(options{outages: true, rounds: 1, duration: 50 * time.Millisecond, sessions: 500, only: regexp.MustCompile("c800"), dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	row := ` +[1-9]\d* +[1-9]\d* +(\d+\.\d)? +\d+\.\d\d \(\d+\.\d\d \.\. \d+\.\d\d\), to reach 0\.[89]0: (reached|missed)\n`
	for _, event := range outages {
		rows := regexp.MustCompile(event.name+row).FindAllStringSubmatch(out.String(), -1)
		if len(rows) != 1 || event.behind != nil && rows[0][1] == "" {
			t.Errorf("rows of %q are missing:\n%s", event.name, out.String())
		}
	}
}

// Every job has a row with figures, and each has ended the sessions that it should.
func TestJobs(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := run(options{jobs: true, rounds: 1, duration: 50 * time.Millisecond, sessions: 18_000, dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	for _, j := range jobs {
		if !regexp.MustCompile(`(?m)^  ` + j.name + `( +\d+\.\d+){9}  (reached|missed)$`).MatchString(out.String()) {
			t.Errorf("the row of %q is missing:\n%s", j.name, out.String())
		}
	}
}

// Every type has a row. An element takes at least as many bytes as it contains.
func TestElements(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", "redis-benchmark")
	var out strings.Builder
	// Other memory changes by some 100 KB, which is two bytes per element here.
	o := options{perElement: true, elements: 50_000, sizes: []int{100}, dir: t.TempDir()}
	if err := run(o, &out); err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^[A-Z]+ +\d+ +(\d+)\.\d +(\d+)\.\d +\d+\.\d\d$`).FindAllStringSubmatch(out.String(), -1)
	if len(rows) != len(filled)*len(o.sizes) {
		t.Fatalf("rows are missing:\n%s", out.String())
	}
	for _, row := range rows {
		for _, cost := range row[1:] {
			if bytes, err := strconv.Atoi(cost); err != nil || bytes < 18 {
				t.Errorf("an element of 20 bytes is held in %s: %s", cost, row[0])
			}
		}
	}
}

// Each cost of session policies has a row with figures.
func TestPolicies(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := run(options{policies: true, sessions: 2000, rounds: 1, warmUp: 1, duration: 50 * time.Millisecond, dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	if rows := regexp.MustCompile(`(maxmemory|second|revoke)( +\d+\.\d\d){3}`).FindAllString(out.String(), -1); len(rows) != 3 {
		t.Errorf("rows are missing:\n%s", out.String())
	}
}
