package fsm

import (
	"iter"
	"slices"

	"holdfast/fsm/internal/container"
)

// fieldDeadlines tracks the deadlines of a hash's fields. Like keys, fields expire by the log's clock, which is the
// latest leader timestamp in the applied entries. Applying an entry deletes (reaps) the fields whose deadline is not
// after that clock. Until then an expired field stays in the hash, and commands ignore it: see hash.liveFields.
type fieldDeadlines struct {
	earliest Millis                       // earliest deadline of any field; orders the hashes in database.timedHashes
	latest   Millis                       // latest deadline of any field; 0 if some field has no deadline
	byTime   *container.Tree[fieldByTime] // the fields that have a deadline, earliest first; nil in a packed hash
	heapPos  int32                        // index in the heap database.timedHashes; -1 if not in it
}

func newFieldDeadlines(h *hash) *fieldDeadlines {
	t := &fieldDeadlines{heapPos: -1}
	if h.tree != nil {
		t.byTime = container.NewTree[fieldByTime]()
	}
	return t
}

func (t *fieldDeadlines) clone() *fieldDeadlines {
	if t == nil {
		return nil
	}
	c := *t
	if t.byTime != nil {
		c.byTime = t.byTime.Clone()
	}
	return &c
}

func orderByDeadline(fields *container.Tree[fieldByHash]) *container.Tree[fieldByTime] {
	order := container.NewTree[fieldByTime]()
	for item := range fields.From(0) {
		if item.field().deadline != 0 {
			order.Set(item.byTime())
		}
	}
	return order
}

// updateDeadlines recomputes the earliest and the latest deadline in h.deadlines, which must not be nil. It returns
// false if no field has a deadline.
func (h *hash) updateDeadlines() bool {
	t := h.deadlines
	count := 0
	t.earliest, t.latest = 0, 0
	if h.tree != nil {
		count = t.byTime.Len()
		if count > 0 {
			t.earliest, t.latest = t.byTime.At(0).deadline, t.byTime.At(count-1).deadline
		}
	} else {
		for f := range h.all() {
			if f.deadline == 0 {
				continue
			}
			count++
			if t.earliest == 0 || f.deadline < t.earliest {
				t.earliest = f.deadline
			}
			t.latest = max(t.latest, f.deadline)
		}
	}
	if count < h.len() {
		t.latest = 0
	}
	return count > 0
}

// deleteExpired deletes the fields whose deadline is not after now, earliest first, and returns how many it deleted.
// The last argument is the maximum number to delete.
func (h *hash) deleteExpired(now Millis, most int) (reaped int) {
	var names [][]byte
	if h.tree != nil {
		for f := range h.deadlines.byTime.From(0) {
			if f.deadline > now || len(names) == most {
				break
			}
			names = append(names, []byte(f.name))
		}
	} else {
		var dead []fieldByTime
		for f := range h.all() {
			if f.deadline != 0 && f.deadline <= now {
				dead = append(dead, newFieldByHash(f).byTime())
			}
		}
		slices.SortFunc(dead, fieldByTime.Compare)
		for _, f := range dead[:min(most, len(dead))] {
			names = append(names, []byte(f.name))
		}
	}
	for _, name := range names {
		h.delete(name)
	}
	return len(names)
}

// liveField returns the named field. ok is false if it is missing or has expired.
func (h *hash) liveField(tx *Tx, name []byte) (f hashField, ok bool) {
	tx.chargeSearch(h.shape())
	f, ok = h.get(name)
	if !ok || tx.passed(f.deadline) {
		return hashField{}, false
	}
	return f, true
}

// liveFields visits the fields that have not expired.
func (h *hash) liveFields(tx *Tx) iter.Seq[hashField] {
	return func(yield func(hashField) bool) {
		for f := range h.all() {
			if !tx.passed(f.deadline) && !yield(f) {
				return
			}
		}
	}
}

// liveCount counts the fields that have not expired.
func (h *hash) liveCount(tx *Tx) int {
	switch {
	case h.deadlines == nil || h.deadlines.earliest > tx.horizon():
		return h.len()
	case h.tree == nil:
		n := 0
		for range h.liveFields(tx) {
			n++
		}
		return n
	}
	dead := h.deadlines.byTime.Search(func(f fieldByTime) bool { return f.deadline <= tx.now })
	tx.passed(h.deadlines.byTime.At(dead - 1).deadline)
	return h.len() - dead
}

// liveByRank returns the number n of fields that have not expired, and a function that returns those fields by
// position, from 0 to n-1. Pass true if that function will be called many times.
func (h *hash) liveByRank(tx *Tx, often bool) (byRank func(rank int) hashField, n int) {
	n = h.liveCount(tx)
	switch {
	case n < h.len():
		live := slices.Collect(h.liveFields(tx))
		return func(rank int) hashField { return live[rank] }, n
	case often:
		return h.byRank(), n
	}
	return h.at, n
}

// setField sets the field f in h, the editable hash at key, and counts that against the request's work limit. added is
// true if the field did not exist or had expired.
func (h *hash) setField(tx *Tx, key []byte, f hashField) (added bool) {
	before := h.shape()
	old, replaced := h.set(f)
	tx.chargeChange(before, h.shape())
	return !replaced || tx.wasExpired(key, old)
}

// deleteField deletes the named field from h, the editable hash at key, and counts that against the request's work
// limit. It returns false if the field did not exist or had expired.
func (h *hash) deleteField(tx *Tx, key, name []byte) bool {
	old, ok := h.removeField(tx, name)
	return ok && !tx.wasExpired(key, old)
}

// removeField deletes a field like hash.delete, and counts that against the request's work limit. Unlike deleteField,
// it does not check whether the field had expired.
func (h *hash) removeField(tx *Tx, name []byte) (old Millis, ok bool) {
	before := h.shape()
	old, ok = h.delete(name)
	tx.chargeChange(before, h.shape())
	return old, ok
}

// wasExpired reports whether a hash field that was just deleted or replaced had already expired, given its deadline. If
// so, it also counts the expiry and notifies clients of it.
func (tx *Tx) wasExpired(key []byte, deadline Millis) bool {
	if !tx.passed(deadline) {
		return false
	}
	tx.m.expiredFields++
	tx.m.reportExpiredFields(tx.db, string(key))
	return true
}

// finish must be called after a command has changed a hash. It updates the hash's position in the database's heap of
// field deadlines, and deletes the key if no field is left.
func (h *hash) finish(tx *Tx, key []byte) {
	if h.deadlines != nil {
		tx.chargeSearch(h.shape())
		d := tx.m.dbs[tx.db]
		updateFieldDeadlines(d, d.keys.get(hashOf(key), key), h)
	}
	tx.deleteIfEmpty(key, h.len())
}

// live returns a copy of the hash without its expired fields.
func (h *hash) live(tx *Tx) *hash {
	live := newHash()
	for f := range h.liveFields(tx) {
		live.set(f)
	}
	if live.deadlines != nil {
		live.updateDeadlines()
	}
	return live
}
