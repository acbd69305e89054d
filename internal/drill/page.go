package drill

import (
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"slices"
	"strings"
	"time"
)

//go:embed page.html
var pageHTML string

// Page is the content of an HTML report. The report loads nothing from the network.
type Page struct {
	Title    string
	Good     bool
	Verdict  string
	Summary  string
	Remarks  []string
	Tiles    []tile
	Timeline *chart
	Observed bool // the faults were only observed, so only the pauses that they caused are known
	Closeups []chart
	Groups   []Group // tables of the measured pauses
	Goals    []string
	Peers    []PeerTable
	Settings Settings
	Details  []string
	Notes    []string // paragraphs that explain the page
}

// PeerTable is a table in the HTML report that compares Holdfast with other stores, such as etcd and Redis, under one
// kind of fault.
type PeerTable struct {
	Title, Text string
	Columns     []string
	Rows        []PeerRow
	Goals       []string
	Pauses      Group
}

// PeerRow holds the figures for one store's clients in a PeerTable.
type PeerRow struct {
	Name  string
	Own   bool
	Cells []Cell
}

// Cell is one figure in a PeerRow.
type Cell struct {
	Text string
	Bad  bool
}

// tile is a headline figure at the top of the HTML report.
type tile struct {
	Name, Value string
	Bad         bool
}

// Group is a titled table of client pauses in the HTML report.
type Group struct {
	Title string
	Rows  []pauseRow
}

// pauseRow shows the pauses for one kind of fault: as percentiles, and as dots on a logarithmic scale.
type pauseRow struct {
	Name                    string
	N                       int
	Min, P50, P90, P99, Max string
	Marks                   []float64 // position of each pause on the scale, in per cent from the left
	Middle                  float64
}

// Add appends a row that shows the percentiles and the individual pauses of r.
func (g *Group) Add(r Row) {
	p := pauseRow{Name: r.Name, N: len(r.Pauses), Middle: 100 * scale(r.Percentile(50))}
	for _, at := range []struct {
		percent int
		text    *string
	}{{0, &p.Min}, {50, &p.P50}, {90, &p.P90}, {99, &p.P99}, {100, &p.Max}} {
		*at.text = Millis(r.Percentile(at.percent))
	}
	for _, pause := range r.Pauses {
		p.Marks = append(p.Marks, min(100, 100*scale(pause)))
	}
	g.Rows = append(g.Rows, p)
}

// Scale returns the axis labels for the logarithmic scale on which the pauses are drawn.
func (Group) Scale() (ticks []tick) {
	for _, wait := range []time.Duration{100 * time.Microsecond, time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, time.Second, 10 * time.Second} {
		ticks = append(ticks, tick{100 * scale(wait), shortDuration(wait)})
	}
	return ticks
}

// CheckWritable tests before a drill that WritePage will be able to write file afterwards. It leaves no empty file
// behind, and accepts "" for no report.
func CheckWritable(file string) error {
	if file == "" {
		return nil
	}
	_, missing := os.Lstat(file)
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	if missing != nil {
		os.Remove(file)
	}
	return f.Close()
}

// WritePage renders a page as HTML and writes it to file.
func WritePage(file string, p Page) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := template.Must(template.New("page").Parse(pageHTML)).Execute(f, p); err != nil {
		f.Close()
		return fmt.Errorf("write %s: %w", file, err)
	}
	return f.Close()
}

// page converts the report into the content of an HTML page.
func (r *Report) page() Page {
	f := r.Findings
	p := Page{
		Title: "Holdfast failover drill", Good: r.Good(), Verdict: r.verdict(), Summary: r.summary(),
		Tiles: []tile{
			{"errors at " + r.served(), Thousands(f.Errors), f.Errors > 0},
			{"acknowledged writes lost", Thousands(f.Lost), f.Lost > 0},
			{"writes applied twice", Thousands(f.Duplicated), f.Duplicated > 0},
			{"stale reads", Thousands(f.Stale), f.Stale > 0},
		},
		Settings: r.Settings, Details: r.details(), Goals: r.Goals, Remarks: r.Remarks, Observed: r.observed,
		Notes: r.notes(),
	}
	if f.Messages+f.Jobs > 0 {
		bad := f.BadMessages + f.BadJobs
		p.Tiles = append(p.Tiles, tile{"messages and jobs lost or repeated", Thousands(bad), bad > 0})
	}
	equal := tile{"final states of the nodes", "equal", false}
	if r.Differ != nil {
		equal.Value, equal.Bad = "DIFFER", true
	}
	if r.Compared {
		p.Tiles = append(p.Tiles, equal)
	}
	if r.Unfinished != nil {
		p.Details = append(p.Details, r.Unfinished.Error())
	}
	if _, pause := r.worst(); pause > 0 {
		p.Tiles = append(p.Tiles, tile{"longest pause", Millis(pause) + " ms", false})
	}

	rates := topRate(r.moments)
	if len(r.moments) > 0 {
		c := newChart(r.moments, 0, len(r.moments), r.faults, rates)
		c.timeAxis(0, time.Duration(len(r.moments))*Tick, 0)
		p.Timeline = &c
	}
	for _, row := range r.Rows() {
		if f, ok := r.typical(row.Name); ok {
			p.Closeups = append(p.Closeups, r.closeup(f, rates))
		}
	}
	groups := []Group{{Title: "During the fault"}, {Title: "During recovery"}}
	for _, row := range r.Rows() {
		i := 0
		if slices.Contains(returns, row.Name) {
			i = 1
		}
		groups[i].Add(Row{inWords(row.Name), row.Pauses})
	}
	for _, g := range groups {
		if len(g.Rows) > 0 {
			p.Groups = append(p.Groups, g)
		}
	}
	return p
}

// notes returns the paragraphs that explain the HTML page to its reader.
func (r *Report) notes() []string {
	kinds := "A node is killed with SIGKILL, frozen with SIGSTOP and shut down with SIGTERM. While it is cut off (partitioned), every packet between it and the others is silently dropped. A follower link is that between the two followers, and a leader link that between the leader and one follower. A leader that hands over keeps running, so the clients of all nodes are counted. A brief freeze ends as soon as the others serve again. A loaded leader has clients that send commands back to back. The leader is the node that all writes go through, a follower one of the other two. \"no fault\" is the baseline latency. restart, resume and rejoin are the pauses while the broken node comes back."
	if r.observed {
		kinds = "failover is a change of the leader or of the server's process. outage is a node that stopped serving without one, and return is its recovery. stall is a long wait without a known cause. \"no fault\" is the longest wait apart from these."
	}
	return []string{
		"A pause is the longest that any client of " + r.served() + " waited for a reply after a fault. A command in flight is timed from the fault.",
		kinds,
		"Each client increments a counter, sets a register, writes keys with a TTL, and reads the counter of another client, which must not be behind what that client had been told. At the end every counter, register and key is compared with what was acknowledged.",
		"Where messages and jobs are counted, each address also has a publisher, a subscriber and a blocked worker, whose waits are not measured. Every acknowledged message must reach each subscriber that stays connected, and every job exactly one worker, unless that worker's connection breaks.",
		"Errors and missing answers at the broken node itself are expected and not counted: its clients have to connect elsewhere.",
	}
}

// typical returns, among the faults of one kind, the fault whose pause is closest to the median.
func (r *Report) typical(kind string) (middle fault, ok bool) {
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

// closeup returns a chart of the time from closeupBefore before a fault to closeupAfter after it. rates is the top of
// the chart's axis of replies per second.
func (r *Report) closeup(f fault, rates float64) chart {
	from, to := int((f.at-closeupBefore)/Tick), int((f.at+closeupAfter)/Tick)
	c := newChart(r.moments, from, to, []fault{f}, rates)
	c.Title = inWords(f.kind)
	c.Subtitle = fmt.Sprintf("pause %s ms", Millis(f.pause))
	begin := time.Duration(max(0, from)) * Tick
	c.timeAxis(begin, begin+time.Duration(c.Columns)*Tick, f.at)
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

// Few reports whether the chart has few enough faults to label each of them.
func (c chart) Few() bool { return len(c.Faults) <= 8 }

// Percent converts a position in columns to a CSS percentage of the chart's width.
func (c chart) Percent(x float64) string {
	return number(100*x/float64(max(1, c.Columns))) + "%"
}

// Label returns a short name for the fault that the span shows.
func (m chartSpan) Label() string {
	kind, _, _ := strings.Cut(m.Title, ",")
	return kind
}
