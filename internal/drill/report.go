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

// Report holds the results of a drill. Run.Finish fills in the measurements, and the caller adds what only it knows,
// such as Settings and Missing.
type Report struct {
	Findings   Findings
	Compared   bool     // the nodes' final states were compared
	Differ     error    // how the nodes' final states differ; nil if they are equal
	Missing    error    // why not all members are up at the end; nil if they are
	Unfinished error    // why the drill could not do all that it was asked to; nil if it could
	Shortened  string   // why the drill ended early without an error; "" if it ran to its end
	Served     string   // what the report calls the servers whose clients must get no errors; "" means "surviving nodes"
	Order      []string // kinds of fault in the order of the report's rows; unlisted kinds follow
	Goals      []string
	Remarks    []string // sentences that qualify the verdict
	Settings   Settings
	Returns    Pauses // time that each repaired node took to become ready again

	pauses   map[string]Pauses
	faults   []fault
	moments  []Moment
	lasted   time.Duration
	observed bool // the faults were detected by Run.Observe instead of being injected by Run.Inject
}

// Settings describe the run and the machine in the HTML report.
type Settings []Setting

// Setting is one name-value line in the HTML report.
type Setting struct{ Name, Value string }

// Add appends a setting whose value is formatted with fmt.Sprintf.
func (s *Settings) Add(name, format string, args ...any) {
	*s = append(*s, Setting{name, fmt.Sprintf(format, args...)})
}

// AddFlags appends a setting that lists the names of the nodes' extra flags. It omits their values, which may be
// secrets.
func (s *Settings) AddFlags(args []string) {
	var names []string
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		if strings.HasPrefix(name, "--") {
			names = append(names, name)
		}
	}
	s.Add("Extra flags of nodes, without their values", "%s", cmp.Or(strings.Join(names, " "), "none"))
}

// Pauses returns the pauses that were measured for one kind of fault.
func (r *Report) Pauses(kind string) Pauses { return r.pauses[kind] }

// Row holds the pauses for one kind of fault, or for one kind of recovery such as Restart.
type Row struct {
	Name string
	Pauses
}

// Rows returns a Row for each kind of fault or recovery that has pauses, beginning with the kinds in Report.Order.
func (r *Report) Rows() (rows []Row) {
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

// Good reports whether the drill finished, every guarantee held, and all members were up at the end.
func (r *Report) Good() bool { return len(r.Broken()) == 0 && r.Missing == nil && r.Unfinished == nil }

// verdict returns the drill's result as text, with one sentence for each reason why it failed.
func (r *Report) verdict() string {
	var reasons []string
	if broken := r.Broken(); len(broken) > 0 {
		reasons = append(reasons, "A guarantee was broken: "+strings.Join(broken, ", "))
	}
	if r.Missing != nil {
		reasons = append(reasons, "The cluster has not fully recovered: "+Printable(r.Missing.Error()))
	}
	if r.Unfinished != nil {
		reasons = append(reasons, "The drill could not finish")
	}
	return cmp.Or(strings.Join(reasons, ". "), "No errors at "+r.served()+", no write lost or applied twice, and no stale read")
}

// Broken describes each guarantee that was violated.
func (r *Report) Broken() (list []string) {
	f := r.Findings
	for _, count := range []struct {
		n    int
		what string
	}{
		{f.Errors, "errors at " + r.served()}, {f.Lost, "acknowledged writes lost"},
		{f.Duplicated, "writes applied twice"}, {f.Stale, "stale reads"},
		{f.BadMessages, "messages lost, repeated or reordered"}, {f.BadJobs, "jobs lost or repeated"},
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

// worst returns the kind of fault or recovery that caused the longest pause, and that pause.
func (r *Report) worst() (name string, pause time.Duration) {
	for _, row := range r.Rows() {
		if longest := row.Percentile(100); row.Name != NoFault && longest > pause {
			name, pause = row.Name, longest
		}
	}
	return name, pause
}

// summary returns a sentence with the numbers of faults and answered commands, and the longest pause.
func (r *Report) summary() string {
	faults := Thousands(len(r.faults)) + " faults"
	if len(r.faults) == 1 {
		faults = "1 fault"
	}
	text := fmt.Sprintf("%s in %s; %s commands answered", faults, Length(r.lasted), Thousands(r.Findings.Writes+r.Findings.Reads))
	if f := r.Findings; f.Messages+f.Jobs > 0 {
		text += fmt.Sprintf(", %s messages and %s jobs delivered", Thousands(f.Messages), Thousands(f.Jobs))
	}
	if n := r.Findings.Disconnected; n > 0 {
		text += fmt.Sprintf("; disconnections of subscribers at %s: %s", r.served(), Thousands(n))
	}
	if name, pause := r.worst(); name != "" {
		text += fmt.Sprintf("; the longest pause was %s ms (%s)", Millis(pause), inWords(name))
	}
	if r.Shortened != "" {
		text += "; " + r.Shortened
	}
	return text
}

// Publish prints the report to w, and also writes it to file as an HTML page unless file is "".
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
	for _, detail := range r.details() {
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

// details returns descriptions of the first violations, followed by any difference between the nodes' states.
func (r *Report) details() []string {
	if r.Differ != nil {
		return append(slices.Clone(r.Findings.Details), r.Differ.Error())
	}
	return r.Findings.Details
}

// inWords turns the name of a kind of fault, such as "kill-leader", into words for the report, such as "leader killed".
func inWords(kind string) string {
	verb, role, _ := strings.Cut(kind, "-")
	done := map[string]string{"kill": "killed", "pause": "frozen", "cut": "cut off", "stop": "shut down", "failover": "handed over"}[verb]
	switch {
	case kind == NoFault:
		return "no fault"
	case kind == FollowersLink:
		return "follower link cut"
	case kind == LeaderLink:
		return "leader link cut"
	case role == "brief-leader":
		return "leader briefly " + done
	case role == "" || done == "":
		return kind
	}
	return role + " " + done
}

// Length formats a duration in whole seconds or, from two minutes on, in whole minutes.
func Length(d time.Duration) string {
	if d < 2*time.Minute {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}

// Millis formats a duration as milliseconds with one decimal, without a unit.
func Millis(d time.Duration) string { return fmt.Sprintf("%.1f", float64(d.Microseconds())/1000) }

// Thousands formats a number with commas between groups of three digits.
func Thousands(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Printable replaces unprintable characters, so that text from a server cannot send control sequences to the terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
