package fsm

import (
	"holdfast/fsm/internal/container"
	"holdfast/fsm/session"
)

// database holds the keys of one database (Redis: SELECT), the heap of its hashes with expiring fields, and its session
// index.
type database struct {
	keys        *keyspace
	timedHashes container.Heap[timedHash]
	sessions    session.Index
	rollback    *rollbackLog // the machine's rollback log
}

func newDatabase(rollback *rollbackLog) *database {
	return &database{keys: newKeyspace(), rollback: rollback}
}

// put stores a key. It returns the slot that it replaces, which is empty if the key is new.
func (d *database) put(s slot, epoch uint32) (old slot) {
	old = d.keys.put(s, epoch)
	d.rollback.replaced(d, old, s)
	d.removeTimed(old)
	d.addTimed(s)
	return old
}

// delete removes a key and returns its slot, or an empty slot if the key did not exist.
func (d *database) delete(hash uint64, key []byte, epoch uint32) (old slot) {
	old = d.keys.delete(hash, key, epoch)
	d.rollback.replaced(d, old, slot{hash: hash})
	d.removeTimed(old)
	return old
}

func (d *database) addTimed(s slot) {
	if !s.missing() && fieldDeadlinesOf(s.object) != nil {
		d.timedHashes.Add(timedHash{s.hash, s.object})
	}
}

// removeTimed removes a hash from timedHashes. The hash may not be in that heap yet, if its command was aborted before
// updateFieldDeadlines.
func (d *database) removeTimed(s slot) {
	if !s.missing() && fieldDeadlinesOf(s.object) != nil && fieldDeadlinesOf(s.object).heapPos >= 0 {
		d.timedHashes.Remove(timedHash{s.hash, s.object})
	}
}

// own returns the slot of an existing key, with an object that the caller may change in place. It first copies the
// object if a snapshot or the rollback log may still refer to it. The slot is valid until the next change of the
// keyspace.
func (d *database) own(hash uint64, key []byte, epoch uint32) *slot {
	b := d.keys.own(hash, epoch)
	i, _ := b.find(hash, key)
	s := &b.slots[i]
	if !s.shared && d.rollback.mayChange(d, *s) {
		return s
	}
	old := *s
	s.object, s.shared = old.object.clone(), false
	d.rollback.replaced(d, old, *s)
	if fieldDeadlinesOf(s.object) != nil {
		d.timedHashes.Replace(timedHash{hash, old.object}, timedHash{hash, s.object})
	}
	return s
}

// share makes the next change of a key copy its object, as if a snapshot held it. s may be empty.
func (d *database) share(s slot, epoch uint32) {
	if !s.missing() {
		b := d.keys.own(s.hash, epoch)
		i, _ := b.find(s.hash, s.keyBytes())
		b.slots[i].shared = true
		d.keys.recount(s.object) // the copy will inherit the object's accounted memory, so bring that up to date first
	}
}

// putBack restores a key to the given earlier slot, or deletes the key if that slot is empty. The earlier slot's object
// must not have been changed in the meantime: see database.share.
func (d *database) putBack(hash uint64, key []byte, was slot, epoch uint32) {
	if was.missing() {
		d.delete(hash, key, epoch)
		return
	}
	s := was
	s.shared = true
	if now := d.keys.get(hash, key); !now.missing() {
		// Keep the key's current access statistics until setUse restores the earlier ones, because the rollback log
		// expects only setUse to change them.
		s.used, s.uses = now.used, now.uses
	}
	d.put(s, epoch)
	d.setUse(&was, epoch)
}

// setDeadline changes the deadline of an existing key. 0 means never.
func (d *database) setDeadline(hash uint64, key []byte, deadline Millis, epoch uint32) {
	b := d.keys.own(hash, epoch)
	i, _ := b.find(hash, key)
	d.moveDeadline(b, &b.slots[i], deadline)
}

// moveDeadline is setDeadline for a slot whose bucket no snapshot shares.
func (d *database) moveDeadline(b *bucket, s *slot, deadline Millis) {
	old := *s
	if old.deadline == deadline {
		return
	}
	s.deadline = deadline
	d.rollback.replaced(d, old, *s)
	switch {
	case old.deadline == 0:
		d.keys.expires++
	case deadline == 0:
		d.keys.expires--
	}
	d.keys.reschedule(b, old.deadline, deadline)
}

// restoreValue puts an earlier value v back into the object in s, which must hold a collection or a long string (see
// the type boxed). It updates timedHashes accordingly.
func (d *database) restoreValue(s slot, v value) {
	d.removeTimed(s)
	s.object.box().value = v
	d.addTimed(s)
}

// updateFieldDeadlines updates a hash's position in timedHashes, and must be called after its fields have changed. s
// must come from database.own.
func updateFieldDeadlines(d *database, s slot, h *hash) {
	timed := timedHash{s.hash, s.object}
	switch t := h.deadlines; {
	case t == nil:
	case !h.updateDeadlines():
		if t.heapPos >= 0 {
			d.timedHashes.Remove(timed)
		}
		h.deadlines = nil
	case t.heapPos < 0:
		d.timedHashes.Add(timed)
	default:
		d.timedHashes.Fix(timed)
	}
}
