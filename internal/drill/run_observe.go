package drill

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// The kinds of fault that Run.Observe can distinguish from a client's point of view.
const (
	Failover = "failover"
	wentDown = "outage"
	stalled  = "stall"
)

// precedence ranks the kinds of observed fault. An incident that includes several kinds is named after the first of
// them in this list.
var precedence = []string{Failover, wentDown, returned, stalled}

const (
	silentTicks = 10 // a node counts as down after this many ticks (see Tick) in which only other nodes replied
	quietTicks  = 15 // an incident ends after this many ticks with replies and without a new event
	lateTicks   = 10 // a fault may be detected up to this many ticks after the pause that it caused
	longWait    = 500 * time.Millisecond
)

// observer watches a load and groups events that are close in time, such as failovers, outages and stalls, into
// incidents.
type observer struct {
	*Run
	states   []*targetState
	recent   []delay // longest wait of each recent tick that is not yet assigned to an incident
	baseline time.Duration
	incident *incident
	isBad    bool
}

// targetState is what the observer tracks about one target.
type targetState struct {
	*target
	wasDown bool
	silence int // number of ticks since the target's last reply in which other targets replied
}

// delay is one wait of a client for a reply: when it ended, relative to the beginning of the run, and how long it
// lasted.
type delay struct{ end, length time.Duration }

type incident struct {
	kinds   []string
	news    []string
	longest delay
	quiet   int // number of ticks with replies since the incident's last event
}

// Observe detects and records faults that Run.Inject did not cause, until ctx ends, and then stops the load. failovers
// delivers a description of each change of the leader.
//
// An address in Options.MayGoDown counts as down after a broken connection, or after a second of silence while other
// addresses reply, until all its clients are served again. An error reply alone does not make it count as down.
func (r *Run) Observe(ctx context.Context, failovers <-chan string) {
	o := &observer{Run: r}
	var askers sync.WaitGroup
	defer askers.Wait()
	for _, t := range r.Load.targets {
		o.states = append(o.states, &targetState{target: t})
		if len(r.Load.targets) > 1 && slices.Contains(r.Load.options.MayGoDown, t.addr) {
			askers.Go(func() { r.Load.keepProbing(ctx, t) })
		}
	}
	r.Load.Watch()
	ticks := time.Tick(Tick)
	for {
		select {
		case news := <-failovers:
			o.addEvent(Failover, news)
		case <-ticks:
			o.tick()
		case <-ctx.Done():
			o.finish()
			return
		}
	}
}

func (o *observer) addEvent(kind, news string) {
	if o.incident == nil {
		o.incident = new(incident)
	}
	o.incident.kinds = append(o.incident.kinds, kind)
	if news != "" {
		o.incident.news = append(o.incident.news, news)
	}
	o.incident.quiet = 0
}

func (o *observer) tick() {
	o.collectWaits()
	isServed := o.countSilence()
	for _, p := range o.states {
		o.follow(p)
	}
	if findings := o.Load.Findings(); findings.Bad() && !o.isBad {
		o.isBad = true
		o.Say("a guarantee is broken: %s", strings.Join((&Report{Findings: findings, Served: "clients"}).Broken(), ", "))
	}
	o.assignWaits(lateTicks)
	if o.incident != nil && isServed {
		o.incident.quiet++
		if o.incident.quiet >= quietTicks {
			o.closeIncident()
		}
	}
}

// collectWaits appends to o.recent the longest wait for a reply that has ended since the previous call, ignoring
// targets that are down. If no incident is open, a wait of longWait or more opens one, as a stall.
func (o *observer) collectWaits() {
	longest := delay{end: o.elapsed()}
	for _, c := range o.Load.clients {
		if wait := time.Duration(c.worst.Swap(0)); !c.target.isDown() {
			longest.length = max(longest.length, wait)
		}
	}
	o.recent = append(o.recent, longest)
	if longest.length >= longWait && o.incident == nil {
		o.addEvent(stalled, "")
	}
}

// assignWaits attributes the clients' waits for replies in o.recent to the open incident. If no incident is open, it
// retains the given number of the newest waits, because a fault that caused them may still be detected. Older waits
// count towards o.baseline, the longest wait without a fault.
func (o *observer) assignWaits(keep int) {
	if o.incident != nil {
		all := append(o.recent, o.incident.longest)
		o.incident.longest = slices.MaxFunc(all, func(a, b delay) int { return cmp.Compare(a.length, b.length) })
		o.recent = nil
	}
	for len(o.recent) > keep {
		o.baseline = max(o.baseline, o.recent[0].length)
		o.recent = o.recent[1:]
	}
}

// countSilence updates each target's count of silent ticks, and reports whether any target has replied in this tick. If
// none has, it counts nothing, because the whole cluster is stalled rather than one node.
func (o *observer) countSilence() bool {
	if !slices.ContainsFunc(o.states, func(p *targetState) bool { return p.hasReplied.Load() }) {
		return false
	}
	for _, p := range o.states {
		p.silence++
		if p.hasReplied.Swap(false) {
			p.silence = 0
		}
		if p.silence == silentTicks {
			o.Load.suspect(p.target)
		}
	}
	return true
}

// follow adds an event to the current incident when a target has gone down or has recovered.
func (o *observer) follow(p *targetState) {
	switch {
	case !p.wasDown && p.isDown():
		p.wasDown = true
		o.addEvent(wentDown, p.addr+" went down")
	case p.wasDown && p.hasRecovered():
		// Collect the clients' waits for replies while the target still counts as down, so that the long wait for its
		// recovery is discarded.
		o.collectWaits()
		p.wasDown = false
		p.set(false)
		o.addEvent(returned, p.addr+" is back")
	}
}

func (o *observer) closeIncident() {
	in := o.incident
	o.incident = nil
	kind := precedence[slices.IndexFunc(precedence, func(kind string) bool { return slices.Contains(in.kinds, kind) })]
	wait := in.longest
	story := cmp.Or(strings.Join(in.news, ", then "), "a stall without a known cause")
	if kind != returned {
		o.report.faults = append(o.report.faults, fault{kind, story, wait.end - wait.length, wait.end, wait.length})
	}
	o.keepPause(kind, wait.length)
	o.Say("%s: clients paused for %s ms", story, Millis(wait.length))
}

// finish ends the observation and completes the report. It first gives a node that has just fallen silent enough time
// to count as down. A wait that never got a reply is counted up to the moment when the clients stop.
func (o *observer) finish() {
	isUndecided := func(p *targetState) bool { return p.silence > 0 && !p.isDown() }
	for i := 0; i < silentTicks && slices.ContainsFunc(o.states, isUndecided); i++ {
		time.Sleep(Tick)
		o.tick()
	}
	o.Load.Stop()
	for _, c := range o.Load.clients {
		if !c.failingSince.IsZero() {
			c.worst.Store(int64(time.Since(c.failingSince)))
		}
	}
	o.collectWaits()
	o.assignWaits(0)
	if o.incident != nil {
		o.closeIncident()
	}
	if o.baseline > 0 {
		o.report.pauses[NoFault] = Pauses{o.baseline}
	}
	o.report.Order = append([]string{NoFault}, precedence...)
	o.report.observed = true
}
