package endings

import (
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// Log is the history of endings. The zero value is empty.
//
// One mass ending can have more entries than the history has room for, and must neither displace the others nor lose its
// cause. The log therefore keeps two kinds of entries apart, each within Limits.Bytes:
//
//  1. A new entry waits in the queue recent, until the entries after it show whether it belongs to a mass ending.
//  2. If it does not, it goes to singles. That queue drops its oldest entries for room, which advances Since.
//  3. If it does, it goes to the wave of its class. The largest wave drops its oldest entries for room, and leaves a trace
//     of their cause and time, so Since stays.
type Log struct {
	since   int64 // no entry from this Unix time on is missing without a trace; 0 before the first Trim
	singles queue
	recent  queue
	waves   []wave
	traces  []Entry // in the order of their beginnings; never modified in place

	census   census // derived from recent
	coverage []coverage
}

// Limits bound a Log.
type Limits struct {
	Age   int64 // for how many milliseconds an entry is kept at most
	Bytes int   // the room for single endings, and likewise for mass endings
}

// blocksPerAge is how many blocks a queue closes within Limits.Age at least. Trim drops a block when its first entry is
// too old, so this number bounds how early the others go.
const blocksPerAge = 64

// Since returns the Unix time after which the log has lost no entry without a trace.
func (l *Log) Since() int64 { return l.since }

// queues iterates over all queues that hold entries or may get some.
func (l *Log) queues(yield func(*queue) bool) {
	if !yield(&l.singles) {
		return
	}
	for i := range l.waves {
		if !yield(&l.waves[i].queue) {
			return
		}
	}
	yield(&l.recent)
}

// IsEmpty reports whether the log has no entries.
func (l *Log) IsEmpty() bool {
	_, hasEntries := l.Oldest()
	return !hasEntries && len(l.traces) == 0
}

// Bytes returns the memory that the log takes, apart from its traces and its last few entries.
func (l *Log) Bytes() (bytes int) {
	for q := range l.queues {
		bytes += q.bytes
	}
	return bytes
}

// Add appends an entry. now is the time on the clock that is never set back.
func (l *Log) Add(e Entry, now int64, undo session.Undo) { l.recent.add(&e, now, undo) }

// AddBulk records the end of all sessions of a database, in a time that does not depend on their number. e is what their
// entries have in common, and rules are the rules that have sessions there. If members is empty, the entries are Unlisted.
func (l *Log) AddBulk(e Entry, rules []*session.Rule, members session.Members, now int64, undo session.Undo) {
	l.recent.addBulk(newBulk(e, rules, members, now), undo)
}

// Save records one inverse for all later additions.
func (l *Log) Save(undo session.Undo) {
	l.singles.save(undo)
	l.recent.save(undo)
}

// Trim sorts the recent entries, and drops entries until the log is within its limits. unixNow and now are the time on the
// log's clock, and on the clock that is never set back. It cannot be rolled back.
func (l *Log) Trim(limits Limits, unixNow, now int64) {
	if l.since == 0 || l.since > unixNow+1 { // the log begins, or the clock was set back
		l.since = unixNow
	}
	l.sortRecent(limits, now)
	for q := range l.queues {
		q.closeBlockOf(now - limits.Age/blocksPerAge)
		for q.hasBlockOf(now - limits.Age) {
			l.loseUpTo(q.pop().latest, unixNow)
		}
	}
	for l.singles.bytes > limits.Bytes {
		l.loseUpTo(l.singles.pop().latest, unixNow)
	}
	l.since = max(l.since, unixNow-limits.Age)
	l.trimWaves(limits, unixNow, now)
}

// loseUpTo notes that entries up to a Unix time are gone without a trace.
func (l *Log) loseUpTo(at, unixNow int64) { l.since = max(l.since, min(at, unixNow)+1) }

// Oldest returns when the oldest entry was added, on the clock that is never set back, or false if there is none. Traces do
// not count, because they have no personal data.
func (l *Log) Oldest() (oldest int64, exists bool) {
	for q := range l.queues {
		at, hasEntries := q.oldest()
		if hasEntries && (!exists || at < oldest) {
			oldest, exists = at, true
		}
	}
	return oldest, exists
}

// Find returns the entries that a query selects and those that are Unlisted. Each of the sequences has the last added first.
// The first has the single endings.
func (l *Log) Find(q Query) []iter.Seq[Entry] {
	all := []iter.Seq[Entry]{func(yield func(Entry) bool) {
		if l.recent.find(q, yield) {
			l.singles.find(q, yield)
		}
	}}
	for i := range l.waves {
		all = append(all, func(yield func(Entry) bool) { l.waves[i].find(q, yield) })
	}
	return append(all, func(yield func(Entry) bool) {
		for _, e := range slices.Backward(l.traces) {
			if !yield(e) {
				return
			}
		}
	})
}

// Frozen returns a read-only copy of the log, which later changes do not affect. The two share their blocks, so it is quick.
func (l *Log) Frozen() Log {
	frozen := *l
	frozen.waves, frozen.census = slices.Clone(l.waves), census{}
	for q := range frozen.queues {
		*q = q.frozen()
	}
	return frozen
}
