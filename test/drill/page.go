package main

import (
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/test/internal/loadgen"
)

//go:embed page.html
var pageHTML string

var pageTemplate = template.Must(template.New("page").Parse(pageHTML))

// page is the content of an HTML report. The report loads nothing from the network.
type page struct {
	Title    string
	Good     bool
	Verdict  string
	Summary  string
	Tiles    []tile
	Timeline *chart
	Closeups []chart
	Groups   []group // pauses
	Goals    []string
	Peers    []peerTable
	Settings settings
	Details  []string
	Notes    []string // explanations
}

// tile is an important figure at the top.
type tile struct {
	Name, Value string
	Bad         bool
}

// group is a table of pauses with a title.
type group struct {
	Title string
	Rows  []pauseRow
}

// pauseRow has the pauses of one kind: as text, and as marks on a logarithmic scale.
type pauseRow struct {
	Name                    string
	N                       int
	Min, P50, P90, P99, Max string
	Marks                   []float64 // per cent from the left
	Middle                  float64
}

func newPauseRow(r row) pauseRow {
	p := pauseRow{Name: r.name, N: len(r.Pauses), Middle: 100 * scale(r.Percentile(50))}
	for _, at := range []struct {
		percent int
		text    *string
	}{{0, &p.Min}, {50, &p.P50}, {90, &p.P90}, {99, &p.P99}, {100, &p.Max}} {
		*at.text = ms(r.Percentile(at.percent))
	}
	for _, pause := range r.Pauses {
		p.Marks = append(p.Marks, min(100, 100*scale(pause)))
	}
	return p
}

// Scale returns the labels below the marks.
func (group) Scale() (ticks []tick) {
	for _, wait := range []time.Duration{100 * time.Microsecond, time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, time.Second, 10 * time.Second} {
		ticks = append(ticks, tick{100 * scale(wait), shortDuration(wait)})
	}
	return ticks
}

func writePage(file string, p page) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	if err := pageTemplate.Execute(f, p); err != nil {
		f.Close()
		return fmt.Errorf("write %s: %w", file, err)
	}
	return f.Close()
}

// page returns the report as a page for a browser.
func (r *report) page() page {
	f := r.findings
	p := page{
		Title: "Holdfast failover drill", Good: r.good(), Verdict: r.verdict(), Summary: r.summary(),
		Tiles: []tile{
			{"errors at " + r.served(), thousands(f.Errors), f.Errors > 0},
			{"acknowledged writes lost", thousands(f.Lost), f.Lost > 0},
			{"duplicated increments", thousands(f.Duplicated), f.Duplicated > 0},
			{"stale reads", thousands(f.Stale), f.Stale > 0},
		},
		Settings: r.settings, Details: f.Details, Goals: r.goals(),
		Notes: []string{
			"A pause is the longest that any client of " + r.served() + " waited for a reply after a fault. A command that was on its way counts from the fault on.",
			"kill is SIGKILL, pause is SIGSTOP, stop is SIGTERM; cut separates a node from the others: every packet is lost, without an error. failover is CLUSTER FAILOVER at a follower: the old leader keeps running, so the clients of all nodes are counted. kill-loaded-leader comes while clients do not rest between their commands. The leader is the node that all writes go through, a follower one of the other two. \"nothing\" is a second without any fault: what clients wait anyway.",
			"restart, resume and rejoin are the pauses while the broken node comes back.",
			"Each client increments a counter, sets a register, leaves keys with a deadline behind, and reads the counter of another client, which must not be behind what that client had been told. At the end every counter, register and key is compared with what was acknowledged, and the nodes' states with each other.",
			"Errors and missing answers at the broken node itself are expected and not counted: its clients have to connect elsewhere.",
		},
	}
	equal := tile{"final states of the nodes", "equal", false}
	if r.differ != nil {
		equal.Value, equal.Bad = "DIFFER", true
		p.Details = append(p.Details, r.differ.Error())
	}
	p.Tiles = append(p.Tiles, equal)
	if _, pause := r.worst(); pause > 0 {
		p.Tiles = append(p.Tiles, tile{"longest pause", ms(pause) + " ms", false})
	}

	rates := topRate(r.moments)
	if len(r.moments) > 0 {
		c := newChart(r.moments, 0, len(r.moments), r.faults, rates)
		c.timeAxis(0, time.Duration(len(r.moments))*loadgen.Tick, 0)
		p.Timeline = &c
	}
	for _, k := range kinds {
		if f, ok := r.typical(k.name); ok {
			p.Closeups = append(p.Closeups, r.closeup(f, rates))
		}
	}
	groups := []group{{Title: "While a node breaks"}, {Title: "While it comes back"}}
	for _, row := range r.rows() {
		i := 0
		if slices.Contains(returns, row.name) {
			i = 1
		}
		groups[i].Rows = append(groups[i].Rows, newPauseRow(row))
	}
	for _, g := range groups {
		if len(g.Rows) > 0 {
			p.Groups = append(p.Groups, g)
		}
	}
	return p
}

// typical returns the fault of a kind whose pause is closest to the median.
func (r *report) typical(kind string) (middle fault, ok bool) {
	median := r.pauses[kind].Percentile(50)
	for _, f := range r.faults {
		if f.kind == kind && (!ok || (f.pause-median).Abs() < (middle.pause-median).Abs()) {
			middle, ok = f, true
		}
	}
	return middle, ok
}

const (
	closeupBefore = 500 * time.Millisecond
	closeupAfter  = 2500 * time.Millisecond
)

// closeup returns a chart of a fault, from shortly before it until after it.
func (r *report) closeup(f fault, rates float64) chart {
	from, to := int((f.at-closeupBefore)/loadgen.Tick), int((f.at+closeupAfter)/loadgen.Tick)
	c := newChart(r.moments, from, to, []fault{f}, rates)
	c.Title = f.kind
	c.Subtitle = fmt.Sprintf("pause %s ms", ms(f.pause))
	begin := time.Duration(max(0, from)) * loadgen.Tick
	c.timeAxis(begin, begin+time.Duration(c.Columns)*loadgen.Tick, f.at)
	return c
}

// Verbs returns the kinds of fault in a chart, for its legend.
func (c chart) Verbs() (list []string) {
	for _, f := range c.Faults {
		if !slices.Contains(list, f.Verb) {
			list = append(list, f.Verb)
		}
	}
	slices.Sort(list)
	return list
}

// Few reports whether there is room for a label at each fault.
func (c chart) Few() bool { return len(c.Faults) <= 8 }

// Percent returns the position of a column.
func (c chart) Percent(x float64) string {
	return number(100*x/float64(max(1, c.Columns))) + "%"
}

// Label returns a short name of the fault.
func (m mark) Label() string {
	kind, _, _ := strings.Cut(m.Title, ",")
	return strings.ReplaceAll(kind, "-", " ")
}
