package fsm

import (
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/pieces"
)

// setString sets a key to a copy of b, with the given deadline. It reuses the memory of the old string unless that is
// too small or too large, because a session is usually replaced by one of about the same size.
func (tx *Tx) setString(key, b []byte, deadline Millis) {
	if deadline == 0 || deadline > tx.horizon() {
		done := tx.overwrite(key, b, deadline)
		if done {
			return
		}
	}
	if len(key)+len(b) > maxShort {
		tx.put(key, &str{b: pieces.Append(nil, b)}, deadline)
		return
	}
	tx.putObject(tx.db, newShort(key, b), deadline)
}

// replaceString is like setString, but the key keeps its deadline.
func (tx *Tx) replaceString(key, b []byte) { tx.setString(key, b, tx.lookup(key).deadline) }

// maxOverwritten is the length in bytes of the longest string that Tx.overwrite replaces in place. It is limited
// because the rollback log must copy the old bytes.
const maxOverwritten = 64 << 10

// overwrite tries to replace the string at a key in place, and reports whether it did. That requires that b fits the
// old string's memory, and that no snapshot or other key shares that memory.
func (tx *Tx) overwrite(key, b []byte, deadline Millis) bool {
	d := tx.m.dbs[tx.db]
	bucket, s := d.keys.inPlace(hashOf(key), key, tx.m.epoch)
	if s == nil || tx.expired(s) {
		return false
	}
	fits := func(room int) bool { return len(b) <= room && !container.Oversized(len(key)+len(b), len(key)+room) }
	long, isLong := s.value().(*str)
	switch {
	case isLong:
		if long.shared || !fits(cap(long.b)) || len(long.b) > maxOverwritten || len(key)+len(b) <= maxShort {
			return false
		}
	case s.object.isBoxed || !fits(int(s.object.room)):
		return false
	}
	tx.stores(len(key), stringMemory(b))
	d.rollback.mayChange(d, *s)
	if tx.m.memory.tracksUse() {
		tx.uses(tx.db, *s)
	}
	if isLong {
		d.rollback.saveString(long, 0, len(long.b))
		long.b = append(long.b[:0], b...)
		d.keys.recount(s.object)
	} else {
		d.keys.setText(s.object, b)
	}
	d.moveDeadline(bucket, s, deadline)
	return true
}

// appendString appends to the string at a key, which is created if it does not exist.
func (tx *Tx) appendString(key, more []byte) {
	s := tx.lookup(key)
	if s.missing() {
		tx.setString(key, more, 0)
		return
	}
	if _, isLong := s.value().(*str); isLong {
		tx.own(key).value().(*str).append(more)
		return
	}
	b, _ := bytesOf(s.value())
	tx.put(key, &str{b: pieces.Append(slices.Clip(b), more)}, s.deadline)
}

// openString returns the string at a key, so that the caller can modify the bytes in the range [from:to]. It pads a
// shorter string with zeros up to the end of that range, and creates a missing key. The caller must not change other
// bytes, and may use the result only until the next change of the keyspace.
func (tx *Tx) openString(key []byte, from, to int) ([]byte, error) {
	b, exists, err := getString(tx, key)
	if err != nil {
		return nil, err
	}
	if !tx.m.hasRoom(to - len(b)) {
		return nil, errOOM
	}
	if len(key)+len(b) <= maxShort && (!exists || len(b) < to) {
		old := tx.lookup(key)
		tx.copies(to - len(b))
		grown := make([]byte, to)
		copy(grown, b)
		tx.put(key, &str{b: grown}, old.deadline)
	}
	s := tx.own(key)
	long, isLong := s.value().(*str)
	if !isLong {
		return s.object.shortBytes(), nil
	}
	long.own()
	tx.m.rollback.saveString(long, from, to)
	if more := to - len(long.b); more > 0 {
		tx.copies(more)
		long.b = pieces.Append(long.b, make([]byte, more))
	}
	return long.b, nil
}
