package endings

import (
	"slices"

	"holdfast/fsm/session"
)

// queue is a sequence of blocks, to whose last one entries are added. The zero value is empty.
//
// It has no index, because endings are frequent and lookups are rare. A lookup skips most blocks by their Bloom filters.
type queue struct {
	closed []*block
	bytes  int // the sum of block.bytes over closed
	open   block
}

func (q *queue) isEmpty() bool { return len(q.closed)+len(q.open.rows) == 0 }

// add appends an entry. now is the time on the clock that is never set back.
func (q *queue) add(e *Entry, now int64, undo session.Undo) {
	if len(q.open.rows) == blockRows {
		q.save(undo)
		q.closeBlock()
	}
	b := &q.open
	rows, labels, latest := len(b.rows), len(b.labels), b.latest
	undo(func() { b.rows, b.labels, b.latest = b.rows[:rows], b.labels[:labels], latest })
	if rows == 0 {
		b.opened = now
	}
	b.add(e)
}

func noUndo(func()) {}

// addBulk appends a block that stands for all sessions of a database.
func (q *queue) addBulk(bulk *block, undo session.Undo) {
	q.save(undo)
	q.closeBlock()
	q.append(bulk)
}

// save records one inverse for all later additions.
func (q *queue) save(undo session.Undo) {
	saved := *q
	undo(func() { *q = saved })
}

func (q *queue) closeBlock() {
	if len(q.open.rows) == 0 {
		return
	}
	b := q.open
	b.filter = filterOf(b.rows)
	q.append(&b)
	q.open = block{}
}

// closeBlockOf closes the open block if it was opened at the given time or earlier.
func (q *queue) closeBlockOf(opened int64) {
	if q.open.opened <= opened {
		q.closeBlock()
	}
}

func (q *queue) append(b *block) {
	if len(q.closed) >= spanBlocks { // a short queue is quick to search, and a span would double its memory
		b.join(q.closed[len(q.closed)-1])
	}
	q.closed = append(q.closed, b)
	q.bytes += b.bytes()
}

// hasBlockOf reports whether a closed block was opened at the given time or earlier.
func (q *queue) hasBlockOf(opened int64) bool {
	return len(q.closed) > 0 && q.closed[0].opened <= opened
}

// pop removes the oldest closed block, and returns it.
func (q *queue) pop() *block {
	oldest := q.closed[0]
	q.bytes -= oldest.bytes()
	q.closed[0] = nil
	q.closed = q.closed[1:]
	return oldest
}

// oldest returns when the oldest entry was added, on the clock that is never set back, or false if the queue is empty.
func (q *queue) oldest() (int64, bool) {
	if len(q.closed) > 0 {
		return q.closed[0].opened, true
	}
	return q.open.opened, !q.isEmpty()
}

// newest returns when the last block was opened, or 0 if the queue is empty.
func (q *queue) newest() int64 {
	switch {
	case len(q.open.rows) > 0:
		return q.open.opened
	case len(q.closed) > 0:
		return q.closed[len(q.closed)-1].opened
	}
	return 0
}

// find yields the entries that a query selects and those that are Unlisted, the last added first. It returns false if yield does.
func (q *queue) find(query Query, yield func(Entry) bool) bool {
	if !q.open.find(query, yield) {
		return false
	}
	for _, b := range slices.Backward(q.closed) {
		if !b.find(query, yield) {
			return false
		}
	}
	return true
}

// frozen returns a read-only copy of the queue, which shares its blocks.
func (q *queue) frozen() queue {
	frozen := *q
	frozen.closed = slices.Clone(q.closed)
	return frozen
}
