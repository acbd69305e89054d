package endings

import (
	"slices"
)

// A trace is an Unlisted entry that stands for endings which a wave had no room for. They share its cause, label and database,
// and lie between its At and its Until.
const (
	maxTraces       = 1024
	maxTracesOfKind = 8 // every user's history shows them all, so the oldest are merged
)

func isSameKind(a, b *Entry) bool { return a.Cause == b.Cause && a.DB == b.DB && a.Label == b.Label }

// leaveTraces covers the endings of a block that a wave has dropped.
func (l *Log) leaveTraces(b *block, unixNow int64) {
	var added []Entry
	for _, r := range b.rows {
		e := b.entry(r)
		if e.Cause >= UserOrder {
			continue
		}
		trace := Entry{At: e.At, Until: e.At, Cause: e.Cause, DB: e.DB, Label: e.Label, Unlisted: true}
		i := slices.IndexFunc(added, func(earlier Entry) bool { return isSameKind(&earlier, &trace) })
		if i < 0 {
			added = append(added, trace)
		} else {
			added[i].cover(&trace)
		}
	}
	l.traces = slices.Clone(l.traces)
	for _, trace := range added {
		l.addTrace(&trace)
	}
	for len(l.traces) > maxTraces {
		l.loseUpTo(l.traces[0].Until, unixNow)
		l.traces = l.traces[1:]
	}
}

// cover widens a trace to the times of another.
func (e *Entry) cover(other *Entry) {
	e.At = min(e.At, other.At)
	e.Until = max(e.Until, other.Until)
}

// addTrace adds a trace, or widens the last one of its kind if the two belong to the same mass ending.
func (l *Log) addTrace(trace *Entry) {
	var ofKind []int
	for i := range l.traces {
		if isSameKind(&l.traces[i], trace) {
			ofKind = append(ofKind, i)
		}
	}
	if len(ofKind) > 0 {
		last := &l.traces[ofKind[len(ofKind)-1]]
		if trace.At <= last.Until+waveWindow {
			last.cover(trace)
			return
		}
	}
	if len(ofKind) == maxTracesOfKind {
		l.traces[ofKind[1]].cover(&l.traces[ofKind[0]])
		l.traces = slices.Delete(l.traces, ofKind[0], ofKind[0]+1)
	}
	l.traces = append(l.traces, *trace)
}
