package endings

import (
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// Log is the history of endings: a queue of blocks, from which Trim drops the oldest. The zero value is empty.
//
// It has no index, because endings are frequent and lookups are rare. A lookup skips most blocks by their
// Bloom filters.
type Log struct {
	since  int64 // the log has all entries from this Unix time on; 0 before the first Trim
	closed []*block
	bytes  int // the sum of block.bytes over closed
	open   block
}

// Limits bound a Log.
type Limits struct {
	Age   int64 // for how many milliseconds an entry is kept at most
	Bytes int
}

// blocksPerAge is how many blocks a Log closes within Limits.Age at least. Trim drops a block when its first entry is
// too old, so this number bounds how early the others go.
const blocksPerAge = 64

// Since returns the Unix time from which the log has all entries.
func (l *Log) Since() int64 { return l.since }

// IsEmpty reports whether the log has no entries.
func (l *Log) IsEmpty() bool { return len(l.closed)+len(l.open.rows) == 0 }

// Bytes returns the memory that the log takes, apart from its last few entries.
func (l *Log) Bytes() int { return l.bytes }

// Add appends an entry. now is the time on the clock that is never set back.
func (l *Log) Add(e Entry, now int64, undo session.Undo) {
	if len(l.open.rows) == blockRows {
		l.Save(undo)
		l.closeBlock()
	}
	b := &l.open
	rows, labels, latest := len(b.rows), len(b.labels), b.latest
	undo(func() { b.rows, b.labels, b.latest = b.rows[:rows], b.labels[:labels], latest })
	if rows == 0 {
		b.opened = now
	}
	b.add(&e)
}

// AddBulk records the end of all sessions of a database, in a time that does not depend on their number. e is what their
// entries have in common, and rules are the rules that have sessions there. If members is empty, the entries are Unlisted.
func (l *Log) AddBulk(e Entry, rules []*session.Rule, members session.Members, now int64, undo session.Undo) {
	l.Save(undo)
	l.closeBlock()
	bulk := &block{opened: now, isBulk: true, members: members}
	for _, rule := range rules {
		e.User, e.Prefix, e.App = uint64(rule.Group), rule.Prefix, rule.App
		bulk.add(&e)
	}
	l.append(bulk)
}

// Save records one inverse for all later additions.
func (l *Log) Save(undo session.Undo) {
	saved := *l
	undo(func() { *l = saved })
}

func (l *Log) closeBlock() {
	if len(l.open.rows) == 0 {
		return
	}
	b := l.open
	b.filter = filterOf(b.rows)
	l.append(&b)
	l.open = block{}
}

func (l *Log) append(b *block) {
	if len(l.closed) >= spanBlocks { // a short log is quick to search, and a span would double its memory
		b.join(l.closed[len(l.closed)-1])
	}
	l.closed = append(l.closed, b)
	l.bytes += b.bytes()
}

// Trim drops the oldest entries until the log is within its limits. unixNow and now are the time on the log's clock, and
// on the clock that is never set back. It cannot be rolled back.
func (l *Log) Trim(limits Limits, unixNow, now int64) {
	if l.since == 0 || l.since > unixNow+1 { // the log begins, or the clock was set back
		l.since = unixNow
	}
	if l.open.opened+limits.Age/blocksPerAge <= now {
		l.closeBlock()
	}
	for len(l.closed) > 0 && (l.bytes > limits.Bytes || l.closed[0].opened+limits.Age <= now) {
		oldest := l.closed[0]
		l.since = max(l.since, min(oldest.latest, unixNow)+1)
		l.bytes -= oldest.bytes()
		l.closed[0] = nil
		l.closed = l.closed[1:]
	}
	l.since = max(l.since, unixNow-limits.Age)
}

// Oldest returns when the oldest entry was added, on the clock that is never set back, or false if the log is empty.
func (l *Log) Oldest() (int64, bool) {
	if len(l.closed) > 0 {
		return l.closed[0].opened, true
	}
	return l.open.opened, !l.IsEmpty()
}

// Find iterates over the entries that a query selects and those that are Unlisted, the last added first.
func (l *Log) Find(q Query) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if !l.open.find(q, yield) {
			return
		}
		for _, b := range slices.Backward(l.closed) {
			if !b.find(q, yield) {
				return
			}
		}
	}
}

// Frozen returns a read-only copy of the log, which later changes do not affect. The two share their blocks, so it is quick.
func (l *Log) Frozen() Log {
	frozen := *l
	frozen.closed = slices.Clone(l.closed)
	return frozen
}
