package drill

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"slices"
	"time"
)

const (
	Watch  = time.Second // least time to watch clients after a fault
	Settle = time.Second // further time after a node's return, until the next fault

	questions = 30 // to a silent node
)

// Calm is no fault at all: it shows how long clients wait anyway.
const Calm = "nothing"

// The ways in which a node comes back.
const (
	Restart  = "restart"
	Resume   = "resume"
	Rejoin   = "rejoin"
	returned = "return" // in a way that is not known
)

var returns = []string{Restart, Resume, Rejoin, returned}

// Run is a load and the record of its faults. It prints a line for each fault. Only Say and Serving are safe for concurrent use.
type Run struct {
	Load  *Load
	Label string // precedes the line of each fault that the caller makes

	out    *log.Logger
	report Report
}

// fault is a fault that has happened. Times count from the beginning of the run.
type fault struct {
	kind     string
	victim   string
	at, back time.Duration // when the node was broken, and when its return began
	pause    time.Duration // of clients of the other nodes
}

// Begin starts a load.
func Begin(out io.Writer, addrs []string, options Options) *Run {
	options.Timeline = NewTimeline()
	return &Run{Load: Start(addrs, options), out: log.New(out, "", 0), report: Report{pauses: map[string]Pauses{}}}
}

func (r *Run) elapsed() time.Duration { return time.Since(r.Load.timeline.Began) }

// Say prints a line with the time.
func (r *Run) Say(format string, args ...any) {
	r.out.Printf("%6.1fs  %s", r.elapsed().Seconds(), Printable(fmt.Sprintf(format, args...)))
}

func (r *Run) keepPause(row string, pause time.Duration) {
	r.report.pauses[row] = append(r.report.pauses[row], pause)
}

// keepFault keeps a fault that has been made, and prints its line.
func (r *Run) keepFault(f fault, more string) {
	r.report.faults = append(r.report.faults, f)
	r.keepPause(f.kind, f.pause)
	r.Say("%s%-27s clients paused for %5s ms%s", r.Label, inWords(f.kind)+" ("+f.victim+"):", Millis(f.pause), more)
}

// Record notes a fault that the caller has measured, and that ends now.
func (r *Run) Record(kind, victim string, began time.Time, pause time.Duration) {
	r.keepFault(fault{kind, victim, began.Sub(r.Load.timeline.Began), r.elapsed(), pause}, "")
}

// Rest measures a time without a fault.
func (r *Run) Rest() error {
	pause, err := r.Load.Measure(Watch, func() error { return nil })
	if err == nil {
		r.keepPause(Calm, pause)
	}
	return err
}

// Step is a fault to make.
type Step struct {
	Kind         string // such as kill-leader
	Victim, Addr string
	Break        func() error

	// Return is Restart, Resume or Rejoin. Without one the fault is planned: it leaves nothing to mend, and excuses no client.
	Return           string
	Mend, AwaitReady func() error

	// IsBrief mends a silent node as soon as the others serve again, before its own timers tell it that it is deposed.
	IsBrief bool
}

// Inflict breaks a node and mends it, and measures the pause of each.
func (r *Run) Inflict(s Step) error {
	if s.Return == "" {
		return r.inflictPlanned(s)
	}
	ask, broken, mended := questions, Watch, Watch+Settle
	if s.Return == Restart {
		ask = 0
	}
	if s.IsBrief {
		broken, mended = 0, Watch/2
	}
	asked, err := r.Load.Prepare(s.Addr, ask)
	if err != nil {
		return err
	}
	defer asked.Close()
	r.Load.Down(s.Addr)
	began := r.elapsed()
	pause, err := r.Load.Measure(broken, func() error {
		if err := s.Break(); err != nil || ask == 0 {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		asked.awaitOutdated(ctx) // the measurement fails if the others do not go on
		return asked.Ask()
	})
	if err != nil {
		return err
	}
	made := fault{s.Kind, s.Victim, began, r.elapsed(), pause}
	atReturn, err := r.mend(s, mended)
	if err != nil {
		r.keepFault(made, ", and it has not returned")
		return err
	}
	r.keepFault(made, ", and for "+Millis(atReturn)+" ms at its return")
	r.keepPause(s.Return, atReturn)
	defer r.Load.Up(s.Addr)
	return asked.Answers()
}

func (r *Run) inflictPlanned(s Step) (err error) {
	made := fault{kind: s.Kind, victim: s.Victim, at: r.elapsed()}
	made.pause, err = r.Load.Measure(Watch+Settle, func() error {
		err := s.Break()
		made.back = r.elapsed()
		return err
	})
	if err == nil {
		r.keepFault(made, "")
	}
	return err
}

func (r *Run) mend(s Step, watch time.Duration) (pause time.Duration, err error) {
	return r.Load.Measure(watch, func() error {
		began := time.Now()
		if err := s.Mend(); err != nil {
			return err
		}
		err := s.AwaitReady()
		r.report.Returns = append(r.report.Returns, time.Since(began))
		return err
	})
}

// Serving returns the address that has last answered a client.
func (r *Run) Serving() string {
	latest := slices.MaxFunc(r.Load.clients, func(a, b *client) int { return cmp.Compare(a.answered.Load(), b.answered.Load()) })
	return latest.target.addr
}

// Finish stops the clients, and checks their keys at an address.
func (r *Run) Finish(addr string) *Report {
	report := &r.report
	report.lasted = r.elapsed()
	r.Load.Stop()
	moments := r.Load.timeline.Moments()
	report.moments = moments[:min(len(moments), int(report.lasted/Tick))] // without the last one, which is not over
	if _, err := r.Load.Verify(addr); err != nil {
		report.Unfinished = fmt.Errorf("look for lost writes at %s: %w", addr, err)
	}
	report.Findings = r.Load.Findings()
	return report
}
