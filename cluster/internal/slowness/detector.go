package slowness

import (
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/degradation"
)

// sample is one round's measurement of a resource. The zero value means that there was nothing to measure.
type sample struct {
	took  time.Duration
	usual time.Duration // see health.Slowness.Usual
	slow  bool
}

// lingerTime is how long an episode stays open after its last slow round. It keeps the finding visible to an operator who
// comes a little late, and joins the bursts of an intermittent fault, which bounds the log lines and events.
const lingerTime = 30 * time.Second

// calmAfter is the time without a slow round from which an open episode is described as past.
const calmAfter = 5 * time.Second

// detector turns the samples of one resource into episodes of slowness. It is not safe for concurrent use.
type detector struct {
	record   degradation.Record
	open     bool      // an episode has begun and not ended
	began    time.Time // the first slow round of the open episode, or of the run that may become one
	lastSlow time.Time // the last slow round of the open episode
	slowness health.Slowness
}

// change is what a round does to a detector's episode.
type change int

const (
	unchanged change = iota
	begun
	ended
)

// add evaluates the sample of a round.
func (d *detector) add(s sample, now time.Time) change {
	if s.slow && !d.open && d.record.IsClean() {
		d.began, d.slowness.Takes = now, s.took
	}
	if s != (sample{}) {
		d.record.Add(s.slow)
	}
	if s.slow && (!d.open || d.record.Degraded) {
		d.slowness.Takes += (s.took - d.slowness.Takes) / 4 // a moving average
		d.slowness.Usual = s.usual
	}
	switch {
	case s.slow && d.record.Degraded:
		d.lastSlow = now
		if !d.open {
			d.open = true
			return begun
		}
	case d.open && now.Sub(d.lastSlow) >= lingerTime:
		d.open, d.record = false, degradation.Record{}
		return ended
	}
	return unchanged
}

// isSuspicious reports whether one of the last five samples was slow.
func (d *detector) isSuspicious() bool { return !d.record.IsClean() }

// describe returns the state of the latest episode.
func (d *detector) describe(now time.Time) health.Slowness {
	s := d.slowness
	if calm := now.Sub(d.lastSlow); calm >= calmAfter {
		s.Calm = calm
	}
	return s
}
