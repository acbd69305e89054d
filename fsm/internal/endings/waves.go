package endings

import (
	"cmp"
	"iter"
	"slices"
)

// class is what all entries of one mass ending have in common.
type class struct {
	cause       Cause
	command, by string
}

func (b *block) classOf(r row) class {
	label := &b.labels[r.label]
	return class{r.cause &^ causeFlags, label.Command, label.By}
}

// wave holds the mass endings of one class.
type wave struct {
	class
	through int64 // the wave takes its entries from the recent blocks that were opened up to this time
	queue
}

// A mass ending is one whose class adds waveRows entries within waveWindow milliseconds, or fewer entries that take the
// fraction waveShare of Limits.Bytes.
const (
	waveWindow = 60_000
	waveRows   = 1000
	waveShare  = 64
)

const maxWaves = 64 // bounds the time of a lookup; the entries of further classes count as single endings

// census has the size of each class in the first closed blocks of Log.recent.
type census struct {
	blocks int
	bytes  map[class]int
}

// count adds a block's entries to the census if sign is 1, and removes them if it is -1.
func (c *census) count(b *block, sign int) {
	if c.bytes == nil {
		c.bytes = map[class]int{}
	}
	c.blocks += sign
	for of, rows := range b.runs() {
		bytes := len(rows) * rowBytes
		if b.isBulk {
			bytes = b.bytes()
		}
		c.bytes[of] += sign * bytes
		if c.bytes[of] == 0 {
			delete(c.bytes, of)
		}
	}
}

// runs iterates over the block's consecutive rows of one class. A bulk is a single run.
func (b *block) runs() iter.Seq2[class, []row] {
	return func(yield func(class, []row) bool) {
		for rest := b.rows; len(rest) > 0; {
			of, n := b.classOf(rest[0]), 1
			for n < len(rest) && b.classOf(rest[n]) == of {
				n++
			}
			if !yield(of, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// sortRecent moves the recent entries that have waited long enough to singles or to their waves. They wait less if they fill
// half of the room for mass endings.
func (l *Log) sortRecent(limits Limits, now int64) {
	window := min(waveWindow, limits.Age/2) // no entry may grow too old while it waits
	l.recent.closeBlockOf(now - window/4)
	for _, b := range l.recent.closed[l.census.blocks:] {
		l.census.count(b, 1)
	}
	through := l.recent.newest()
	threshold := min(waveRows*rowBytes, limits.Bytes/waveShare)
	for l.recent.hasBlockOf(now-window) || l.recent.bytes > limits.Bytes/2 {
		b := l.recent.pop()
		for of, rows := range b.runs() {
			if l.census.bytes[of] >= threshold {
				l.extendWave(of, through)
			}
			l.queueFor(of, b.opened).takeOver(b, rows)
		}
		l.census.count(b, -1)
	}
}

func (l *Log) waveOf(of class) *wave {
	for i := range l.waves {
		if l.waves[i].class == of {
			return &l.waves[i]
		}
	}
	return nil
}

// extendWave makes the recent entries of a class a mass ending, up to the block that was opened at the given time.
func (l *Log) extendWave(of class, through int64) {
	switch w := l.waveOf(of); {
	case w != nil:
		w.through = through
	case len(l.waves) < maxWaves:
		l.waves = append(l.waves, wave{class: of, through: through})
	}
}

// queueFor returns where the entries of a class belong that are in a recent block, given when that was opened.
func (l *Log) queueFor(of class, opened int64) *queue {
	w := l.waveOf(of)
	if w == nil || opened > w.through {
		return &l.singles
	}
	return &w.queue
}

// takeOver appends rows of a block that has left another queue. They keep their age.
func (q *queue) takeOver(b *block, rows []row) {
	if b.isBulk {
		bulk := *b
		bulk.span, bulk.place = nil, 0
		q.addBulk(&bulk, noUndo)
		return
	}
	for _, r := range rows {
		e := b.entry(r)
		q.add(&e, b.opened, noUndo)
	}
}

// trimWaves replaces the oldest entries of the largest waves by traces until the mass endings fit their room, and forgets the
// waves and traces that are over.
func (l *Log) trimWaves(limits Limits, unixNow, now int64) {
	for excess := l.Bytes() - l.singles.bytes - limits.Bytes; excess > 0 && len(l.waves) > 0; {
		largest := slices.MaxFunc(l.waves, func(a, b wave) int { return cmp.Compare(a.bytes, b.bytes) })
		if largest.bytes == 0 {
			break
		}
		b := l.waveOf(largest.class).pop()
		excess -= b.bytes()
		l.leaveTraces(b, unixNow)
	}
	l.waves = slices.DeleteFunc(l.waves, func(w wave) bool { return w.isEmpty() && w.through+waveWindow < now })
	for len(l.traces) > 0 && l.traces[0].Until < unixNow-limits.Age {
		l.traces = l.traces[1:]
	}
}
