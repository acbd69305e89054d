package drill

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// The kinds of fault that can be told apart from outside.
const (
	Failover = "failover"
	wentDown = "outage"
	stalled  = "stall"
)

// precedence orders the kinds. An incident is named after the first that it includes.
var precedence = []string{Failover, wentDown, returned, stalled}

const (
	silentTicks = 10 // without a reply while others reply, after which a node counts as down
	quietTicks  = 15 // with replies and without news, which end an incident
	lateTicks   = 10 // by which the news of a fault may follow its pause
	longWait    = 500 * time.Millisecond
)

// observer groups what happens to a load into incidents.
type observer struct {
	*Run
	posts    []*post
	recent   []delay // the longest of each tick that belongs to no incident yet
	calm     time.Duration
	incident *incident
	isBad    bool
}

// post is what the observer knows of a target.
type post struct {
	*target
	wasDown bool
	silence int // in ticks
}

// delay is a client's wait for a reply.
type delay struct{ end, length time.Duration }

type incident struct {
	kinds   []string
	news    []string
	longest delay
	quiet   int // in ticks
}

// Observe records the faults that others make, until ctx ends. failovers has a sentence for each change of the leader.
//
// A mortal address counts as down from a broken connection, or from a second of silence while others reply, until all its clients
// are served again. An error reply alone excuses nothing.
func (r *Run) Observe(ctx context.Context, failovers <-chan string) {
	o := &observer{Run: r}
	var askers sync.WaitGroup
	defer askers.Wait()
	for _, t := range r.Load.targets {
		o.posts = append(o.posts, &post{target: t})
		if len(r.Load.targets) > 1 && slices.Contains(r.Load.options.Mortal, t.addr) {
			askers.Go(func() { r.Load.keepAsking(ctx, t) })
		}
	}
	r.Load.Watch()
	ticks := time.Tick(Tick)
	for {
		select {
		case news := <-failovers:
			o.tell(Failover, news)
		case <-ticks:
			o.tick()
		case <-ctx.Done():
			o.finish()
			return
		}
	}
}

func (o *observer) tell(kind, news string) {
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
	for _, p := range o.posts {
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

// collectWaits takes the longest wait that has ended since the last call.
func (o *observer) collectWaits() {
	longest := delay{end: o.elapsed()}
	for _, c := range o.Load.clients {
		if wait := time.Duration(c.worst.Swap(0)); !c.target.isDown() {
			longest.length = max(longest.length, wait)
		}
	}
	o.recent = append(o.recent, longest)
	if longest.length >= longWait && o.incident == nil {
		o.tell(stalled, "")
	}
}

// assignWaits gives the recent waits to the incident. Without one, it keeps some for news that may still come.
func (o *observer) assignWaits(keep int) {
	if o.incident != nil {
		all := append(o.recent, o.incident.longest)
		o.incident.longest = slices.MaxFunc(all, func(a, b delay) int { return cmp.Compare(a.length, b.length) })
		o.recent = nil
	}
	for len(o.recent) > keep {
		o.calm = max(o.calm, o.recent[0].length)
		o.recent = o.recent[1:]
	}
}

// countSilence reports whether any target has replied in this tick. If none has, the silence is the cluster's and no node's.
func (o *observer) countSilence() bool {
	if !slices.ContainsFunc(o.posts, func(p *post) bool { return p.hasReplied.Load() }) {
		return false
	}
	for _, p := range o.posts {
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

// follow tells when a target goes down or comes back.
func (o *observer) follow(p *post) {
	switch {
	case !p.wasDown && p.isDown():
		p.wasDown = true
		o.tell(wentDown, p.addr+" went down")
	case p.wasDown && p.hasRecovered():
		o.collectWaits() // drops the waits for its return
		p.wasDown = false
		p.set(false)
		o.tell(returned, p.addr+" is back")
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

// finish gives a node that has just fallen silent the time to count as down. Waits that never end count until the clients stop.
func (o *observer) finish() {
	isUndecided := func(p *post) bool { return p.silence > 0 && !p.isDown() }
	for i := 0; i < silentTicks && slices.ContainsFunc(o.posts, isUndecided); i++ {
		time.Sleep(Tick)
		o.tick()
	}
	o.Load.Stop()
	for _, c := range o.Load.clients {
		if !c.troubled.IsZero() {
			c.worst.Store(int64(time.Since(c.troubled)))
		}
	}
	o.collectWaits()
	o.assignWaits(0)
	if o.incident != nil {
		o.closeIncident()
	}
	if o.calm > 0 {
		o.report.pauses[Calm] = Pauses{o.calm}
	}
	o.report.Order = append([]string{Calm}, precedence...)
	o.report.observed = true
}
