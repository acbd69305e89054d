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
	Watch  = time.Second // minimum time for which clients are measured after a fault
	Settle = time.Second // extra time after a node's recovery, before the next fault

	probeCount = 30 // number of read probes sent to a frozen or partitioned node
)

// NoFault is the kind of the baseline measurement, which shows how long clients wait without any fault.
const NoFault = "nothing"

// The kinds of recovery: how a broken node comes back.
const (
	Restart  = "restart"
	Resume   = "resume"
	Rejoin   = "rejoin"
	returned = "return" // an observed recovery whose cause is unknown
)

var returns = []string{Restart, Resume, Rejoin, returned}

// Run is a Load together with the record of its faults. It prints a line for each fault. Only Say and Serving are safe
// for concurrent use.
type Run struct {
	Load  *Load
	Label string // prefix for the printed line of each fault that the caller injects

	out    *log.Logger
	report Report
}

// fault records a fault that has happened. Its times are relative to the beginning of the run.
type fault struct {
	kind     string
	victim   string
	at, back time.Duration // when the node was broken, and when its recovery began
	pause    time.Duration // longest wait for a reply among the clients of the nodes that were not broken
}

// Begin starts a load at addrs, and returns the Run that records its faults and prints them to out.
func Begin(out io.Writer, addrs []string, options Options) *Run {
	options.Timeline = NewTimeline()
	return &Run{Load: Start(addrs, options), out: log.New(out, "", 0), report: Report{pauses: map[string]Pauses{}}}
}

func (r *Run) elapsed() time.Duration { return time.Since(r.Load.timeline.Began) }

// Say prints a line, preceded by the seconds since the run began.
func (r *Run) Say(format string, args ...any) {
	r.out.Printf("%6.1fs  %s", r.elapsed().Seconds(), Printable(fmt.Sprintf(format, args...)))
}

func (r *Run) keepPause(row string, pause time.Duration) {
	r.report.pauses[row] = append(r.report.pauses[row], pause)
}

// keepFault adds a fault to the report, and prints a line about it that ends with the text in more.
func (r *Run) keepFault(f fault, more string) {
	r.report.faults = append(r.report.faults, f)
	r.keepPause(f.kind, f.pause)
	r.Say("%s%-27s clients paused for %5s ms%s", r.Label, inWords(f.kind)+" ("+f.victim+"):", Millis(f.pause), more)
}

// Record adds a fault that the caller has injected and measured itself. The fault lasted from began until the call.
func (r *Run) Record(kind, victim string, began time.Time, pause time.Duration) {
	r.keepFault(fault{kind, victim, began.Sub(r.Load.timeline.Began), r.elapsed(), pause}, "")
}

// MeasureBaseline measures the clients' longest wait during a period without a fault, and records it under NoFault.
func (r *Run) MeasureBaseline() error {
	pause, err := r.Load.Measure(Watch, func() error { return nil })
	if err == nil {
		r.keepPause(NoFault, pause)
	}
	return err
}

// Step describes a fault for Run.Inject to inject, and how to repair it.
type Step struct {
	Kind         string // name of the kind of fault, such as "kill-leader"
	Victim, Addr string
	Break        func() error

	// Return is the kind of recovery: Restart, Resume or Rejoin. If it is "", the step is a planned operation such as a
	// handover, which needs no repair and exempts no client's errors or waits.
	Return             string
	Repair, AwaitReady func() error

	// IsBrief makes Run.Inject repair a frozen or partitioned node as soon as the other nodes serve again, before its
	// own timers tell it that it has been deposed.
	IsBrief bool
}

// Inject breaks a node and then repairs it, and measures the clients' pause during both. It probes a frozen or
// partitioned node for stale reads.
func (r *Run) Inject(s Step) error {
	if s.Return == "" {
		return r.injectPlanned(s)
	}
	ask, broken, repaired := probeCount, Watch, Watch+Settle
	if s.Return == Restart {
		ask = 0
	}
	if s.IsBrief {
		broken, repaired = 0, Watch/2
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
		ctx, cancel := context.WithTimeout(context.Background(), HangTimeout)
		defer cancel()
		// Before sending the probes for stale reads, wait until the other nodes serve clients without the broken node.
		// A timeout is ignored here, because measuring the clients' pause then fails anyway.
		asked.awaitOutdated(ctx)
		return asked.Send()
	})
	if err != nil {
		return err
	}
	made := fault{s.Kind, s.Victim, began, r.elapsed(), pause}
	atReturn, err := r.repair(s, repaired)
	if err != nil {
		r.keepFault(made, ", and it has not returned")
		return err
	}
	r.keepFault(made, ", and for "+Millis(atReturn)+" ms at its return")
	r.keepPause(s.Return, atReturn)
	defer r.Load.Up(s.Addr)
	return asked.Receive()
}

func (r *Run) injectPlanned(s Step) (err error) {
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

func (r *Run) repair(s Step, watch time.Duration) (pause time.Duration, err error) {
	return r.Load.Measure(watch, func() error {
		began := time.Now()
		if err := s.Repair(); err != nil {
			return err
		}
		err := s.AwaitReady()
		r.report.Returns = append(r.report.Returns, time.Since(began))
		return err
	})
}

// Serving returns the address that has most recently answered a client.
func (r *Run) Serving() string {
	latest := slices.MaxFunc(r.Load.clients, func(a, b *client) int { return cmp.Compare(a.answered.Load(), b.answered.Load()) })
	return latest.target.addr
}

// Finish stops the clients, verifies their keys at addr, and returns the report.
func (r *Run) Finish(addr string) *Report {
	report := &r.report
	report.lasted = r.elapsed()
	r.Load.Stop()
	moments := r.Load.timeline.Moments()
	report.moments = moments[:min(len(moments), int(report.lasted/Tick))] // drop the timeline's last Tick, which is incomplete
	if _, err := r.Load.Verify(addr); err != nil {
		report.Unfinished = fmt.Errorf("look for lost writes at %s: %w", addr, err)
	}
	report.Findings = r.Load.Findings()
	return report
}
