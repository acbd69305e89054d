package drill

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Report has the results of a drill. Whoever has run the drill adds what only it knows.
type Report struct {
	Findings   Findings
	Compared   bool     // the states of the nodes were compared
	Differ     error    // nil if all nodes have the same state
	Unfinished error    // why the drill could not do all that it was asked to
	Shortened  string   // why it ended early without an error; "": it did not
	Served     string   // names what may never fail a client; "": surviving nodes
	Order      []string // of the kinds of fault; others follow
	Goals      []string
	Remarks    []string // sentences that qualify the verdict
	Settings   Settings

	pauses   map[string]Pauses
	returns  Pauses // how long nodes took until they were ready again
	faults   []fault
	moments  []Moment
	lasted   time.Duration
	observed bool // the faults come from Run.Observe
}

// Settings describe the run and the machine.
type Settings []Setting

// Setting is a line of the page.
type Setting struct{ Name, Value string }

// Add appends a setting.
func (s *Settings) Add(name, format string, args ...any) {
	*s = append(*s, Setting{name, fmt.Sprintf(format, args...)})
}

// Pauses returns those of one kind of fault.
func (r *Report) Pauses(kind string) Pauses { return r.pauses[kind] }

// Row has the pauses of one kind of fault, or of one kind of return.
type Row struct {
	Name string
	Pauses
}

// rows returns all rows that have pauses.
func (r *Report) rows() (rows []Row) {
	left := maps.Clone(r.pauses)
	for _, name := range slices.Concat(r.Order, returns, slices.Sorted(maps.Keys(left))) {
		if len(left[name]) > 0 {
			rows = append(rows, Row{name, left[name]})
		}
		delete(left, name)
	}
	return rows
}

func (r *Report) served() string { return cmp.Or(r.Served, "surviving nodes") }

// Good reports whether the drill was finished and every promise was kept.
func (r *Report) Good() bool { return !r.Findings.Bad() && r.Differ == nil && r.Unfinished == nil }

// verdict returns the outcome in one sentence.
func (r *Report) verdict() string {
	if broken := r.Broken(); len(broken) > 0 {
		return "A promise was broken: " + strings.Join(broken, ", ")
	}
	if r.Unfinished != nil {
		return "The drill could not finish"
	}
	return "Every promise was kept: no errors, and nothing lost, doubled or stale"
}

// Broken lists the promises that were broken.
func (r *Report) Broken() (list []string) {
	f := r.Findings
	for _, count := range []struct {
		n    int
		what string
	}{
		{f.Errors, "errors at " + r.served()}, {f.Lost, "acknowledged writes lost"},
		{f.Duplicated, "duplicated increments"}, {f.Stale, "stale reads"},
	} {
		if count.n > 0 {
			list = append(list, fmt.Sprintf("%s %s", Thousands(count.n), count.what))
		}
	}
	if r.Differ != nil {
		list = append(list, "the states of the nodes differ")
	}
	return list
}

// worst returns the fault with the longest pause.
func (r *Report) worst() (name string, pause time.Duration) {
	for _, row := range r.rows() {
		if longest := row.Percentile(100); row.Name != Calm && longest > pause {
			name, pause = row.Name, longest
		}
	}
	return name, pause
}

// summary says how much was done, and names the longest pause.
func (r *Report) summary() string {
	faults := Thousands(len(r.faults)) + " faults"
	if len(r.faults) == 1 {
		faults = "1 fault"
	}
	text := fmt.Sprintf("%s in %s; %s commands answered", faults, Length(r.lasted), Thousands(r.Findings.Writes+r.Findings.Reads))
	if name, pause := r.worst(); name != "" {
		text += fmt.Sprintf("; the longest pause %s ms (%s)", Millis(pause), name)
	}
	if r.Shortened != "" {
		text += "; " + r.Shortened
	}
	return text
}

// Publish prints the report, and writes it as a page unless file is "".
func (r *Report) Publish(w io.Writer, file string) error {
	r.print(w)
	if file == "" {
		return nil
	}
	if err := WritePage(file, r.page()); err != nil {
		return err
	}
	fmt.Fprintln(w, "report:", file)
	return nil
}

func (r *Report) print(w io.Writer) {
	fmt.Fprintf(w, "\npause: the longest that any client of %s waited for a reply, in ms\n\n", r.served())
	printRows(w, "fault", r.rows())
	for i, line := range r.Goals {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, line)
	}

	if len(r.returns) > 0 {
		fmt.Fprintf(w, "\na node that came back was ready after %.1f s (median), at most %.1f s, in %d returns\n",
			r.returns.Percentile(50).Seconds(), r.returns.Percentile(100).Seconds(), len(r.returns))
	}
	f := r.Findings
	fmt.Fprintf(w, "\n%d writes and %d reads answered in %.0f s, %.0f a second; at nodes that were down %d errors and %d writes without an answer\n\n",
		f.Writes, f.Reads, r.lasted.Seconds(), float64(f.Writes+f.Reads)/r.lasted.Seconds(), f.Excused, f.Unknown)
	const line = "%-32s %v\n"
	fmt.Fprintf(w, line, "errors at "+r.served(), f.Errors)
	fmt.Fprintf(w, line, "lost writes", f.Lost)
	fmt.Fprintf(w, line, "duplicated increments", f.Duplicated)
	fmt.Fprintf(w, line, "stale reads", f.Stale)
	switch {
	case r.Differ != nil:
		fmt.Fprintf(w, line, "final state equal on all nodes", "NO: "+r.Differ.Error())
	case r.Compared:
		fmt.Fprintf(w, line, "final state equal on all nodes", "yes")
	}
	for _, detail := range f.Details {
		fmt.Fprintln(w, detail)
	}
	grade := "PASS"
	if !r.Good() {
		grade = "FAIL"
	}
	fmt.Fprintf(w, "\n%s. %s.\n%s.\n", grade, r.verdict(), r.summary())
	for _, remark := range r.Remarks {
		fmt.Fprintln(w, remark)
	}
}

// printRows prints a table of pauses, with a drawing of their distribution.
func printRows(w io.Writer, title string, rows []Row) {
	fmt.Fprintf(w, "%-18s %5s %8s %8s %8s %8s %8s   %s\n", title, "n", "min", "p50", "p90", "p99", "max", "  1ms   10ms  100ms 1s    10s")
	for _, row := range rows {
		fmt.Fprintf(w, "%-18s %5d", row.Name, len(row.Pauses))
		for _, percent := range []int{0, 50, 90, 99, 100} {
			fmt.Fprintf(w, " %8s", Millis(row.Percentile(percent)))
		}
		fmt.Fprint(w, "   ")
		for _, bar := range row.Bars() { // twice as wide, to leave room for the scale above
			fmt.Fprintf(w, "%c%c", bar, bar)
		}
		fmt.Fprintln(w)
	}
}

// Length writes a duration for people.
func Length(d time.Duration) string {
	if d < 2*time.Minute {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}

// Millis writes a duration as a number of milliseconds.
func Millis(d time.Duration) string { return fmt.Sprintf("%.1f", float64(d.Microseconds())/1000) }

// Thousands writes a number in groups of three digits.
func Thousands(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Printable keeps what a server has sent from steering the terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
