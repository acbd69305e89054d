package fsm

import (
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/pieces"
)

// rollbackLog records how to undo what a command changes, in case its handler panics or a script
// exceeds a limit: see Tx.handle. Every write pays for this and hardly any needs it, so it is cheap:
//
//   - A slot that is replaced or deleted is kept.
//   - Of a small value, the bytes are copied before its first change.
//   - Trees and lists record the inverse of each change, and long strings the bytes that are overwritten.
type rollbackLog struct {
	recording bool
	epoch     uint32 // the machine's
	steps     []rollbackStep
	fresh     []freshObject // may be changed in place
	freshSet  map[*object]struct{}
	edited    []freshObject      // those of them that may have changed since settle
	owners    []*container.Owner // of the trees and lists that record their changes
	strings   []savedString      // see saveString
	bytes     []byte             // of values, before they changed
}

type freshObject struct {
	d *database
	o *object
}

// savedString is a long string as it was. b[from:to] has changed since; the old bytes begin at
// rollbackLog.bytes[start].
type savedString struct {
	s               *str
	was             str
	from, to, start int
}

// rollbackStep undoes one change: it calls run, or gives an object the value that it had, or puts a slot back. If
// the slot was empty, it deletes the key of now.
type rollbackStep struct {
	run        func()
	d          *database
	was        slot
	now        *object
	useOnly    bool  // the slot only has to get back used and uses
	inPlace    bool  // the object had another value
	value      value // a collection, whose packed bytes have changed meanwhile; nil for a short string
	start, end int   // of the old bytes in rollbackLog.bytes
}

func (u *rollbackLog) begin(epoch uint32) { u.recording, u.epoch = true, epoch }

// settle counts the memory of the values that have changed in place, and goes on recording.
func (u *rollbackLog) settle() {
	for _, f := range u.edited {
		f.d.keys.recount(f.o)
	}
	clear(u.edited)
	u.edited = u.edited[:0]
}

// stop ends the recording, and keeps what was recorded.
func (u *rollbackLog) stop() {
	u.recording = false
	for _, o := range u.owners {
		o.RecordTo(nil)
	}
}

// end forgets everything.
func (u *rollbackLog) end() {
	const most = 1024 // of the memory that is kept for the next command
	u.stop()
	for _, f := range u.fresh {
		f.d.keys.recount(f.o)
	}
	clear(u.steps)
	clear(u.fresh)
	clear(u.edited)
	clear(u.owners)
	clear(u.strings)
	u.steps = u.steps[:0]
	u.fresh = u.fresh[:0]
	u.edited = u.edited[:0]
	u.owners = u.owners[:0]
	u.strings = u.strings[:0]
	u.bytes = u.bytes[:0]
	u.freshSet = nil
	if cap(u.steps)+cap(u.fresh)+cap(u.edited)+cap(u.strings) > most || cap(u.bytes) > 64*most {
		*u = rollbackLog{}
	}
}

// rollback undoes everything and ends the recording.
func (u *rollbackLog) rollback() {
	u.stop()
	for _, s := range slices.Backward(u.strings) {
		copy(s.was.b[s.from:s.to], u.bytes[s.start:])
		*s.s = s.was
	}
	for _, s := range slices.Backward(u.steps) {
		switch old := u.bytes[s.start:s.end]; {
		case s.run != nil:
			s.run()
		case s.useOnly:
			s.d.setUse(&s.was, u.epoch)
		case s.inPlace && s.value == nil:
			s.d.keys.setText(s.now, old)
		case s.inPlace:
			copy(bytesInPlace(s.value), old)
			s.d.restoreValue(s.was, s.value)
		case s.was.missing():
			s.d.delete(s.was.hash, s.now.keyBytes(), u.epoch)
		default:
			if now := s.d.keys.get(s.was.hash, s.was.keyBytes()); !now.missing() {
				s.was.used, s.was.uses = now.used, now.uses // other steps undo them
			}
			s.d.put(s.was, u.epoch)
		}
	}
	u.end()
}

// add records how to undo a change.
func (u *rollbackLog) add(rollback func()) {
	if u != nil && u.recording {
		u.steps = append(u.steps, rollbackStep{run: rollback})
	}
}

// Record implements container.UndoLog.
func (u *rollbackLog) Record(undo func()) { u.add(undo) }

// replaced records that a slot now has the place of another one. Either may be empty. The object of the old one must
// not be changed any more, unless both have the same.
func (u *rollbackLog) replaced(d *database, old, now slot) {
	if u == nil || !u.recording || old.object == nil && now.object == nil {
		return
	}
	old.hash = now.hash
	u.steps = append(u.steps, rollbackStep{d: d, was: old, now: now.object})
	if now.object != nil && now.object != old.object {
		u.addFresh(d, now.object)
	}
}

// useChanges records when and how often a key was used.
func (u *rollbackLog) useChanges(d *database, was slot) {
	if u != nil && u.recording {
		u.steps = append(u.steps, rollbackStep{d: d, was: was, useOnly: true})
	}
}

const fewFresh = 16 // a search in a list is faster than in a map

func (u *rollbackLog) addFresh(d *database, o *object) {
	u.fresh = append(u.fresh, freshObject{d, o})
	u.edited = append(u.edited, freshObject{d, o})
	if u.freshSet != nil {
		u.freshSet[o] = struct{}{}
	} else if len(u.fresh) > fewFresh {
		u.freshSet = make(map[*object]struct{}, 2*fewFresh)
		for _, f := range u.fresh {
			u.freshSet[f.o] = struct{}{}
		}
	}
}

func (u *rollbackLog) isFresh(o *object) bool {
	if u.freshSet != nil {
		_, ok := u.freshSet[o]
		return ok
	}
	return slices.ContainsFunc(u.fresh, func(f freshObject) bool { return f.o == o })
}

// mayChange reports whether the value of an object may be changed in place, and makes sure that this
// can be undone. Otherwise the object has to be copied first.
func (u *rollbackLog) mayChange(d *database, s slot) bool {
	if u == nil || !u.recording {
		return true
	}
	if u.isFresh(s.object) {
		u.edited = append(u.edited, freshObject{d, s.object})
		return true
	}
	step := rollbackStep{d: d, was: s, now: s.object, inPlace: true, start: len(u.bytes)}
	switch v := s.value().(type) {
	case short:
		u.bytes = append(u.bytes, v.shortBytes()...)
	case *str:
		u.saveString(v, 0, 0)
		step.inPlace = false
	case *list:
		u.watch(v.owner)
		step.inPlace = false
	case *set:
		before := *v
		step.value = &before
		if v.tree != nil {
			u.watch(v.tree.Owner())
		}
	case *zset:
		before := *v
		step.value = &before
		if v.byScore != nil {
			u.watch(v.byScore.Owner())
			u.watch(v.byHash.Owner())
		}
	case *stream:
		before := *v
		step.value = &before
		for _, o := range v.owners() {
			u.watch(o)
		}
	case *hash:
		if v.deadlines != nil {
			return false
		}
		before := *v
		step.value = &before
		if v.tree != nil {
			u.watch(v.tree.Owner())
		}
	}
	if step.value != nil {
		u.bytes = append(u.bytes, bytesInPlace(step.value)...)
	}
	step.end = len(u.bytes)
	if step.inPlace {
		u.steps = append(u.steps, step)
	}
	u.addFresh(d, s.object)
	return true
}

// bytesInPlace returns the bytes of a small collection, which change in place.
func bytesInPlace(v value) []byte {
	switch v := v.(type) {
	case *set:
		if v.form == intsForm {
			return v.ints.Bytes()
		}
		return v.packed.Bytes()
	case *zset:
		return v.packed.Bytes()
	case *hash:
		return v.packed.Bytes()
	}
	return nil
}

func (u *rollbackLog) watch(o *container.Owner) {
	o.RecordTo(u)
	u.owners = append(u.owners, o)
}

// saveString records a string before it changes, with those of its bytes that change in place. Bytes
// behind its end do not matter.
func (u *rollbackLog) saveString(s *str, from, to int) {
	if u != nil && u.recording {
		from, to = min(from, len(s.b)), min(to, len(s.b))
		u.strings = append(u.strings, savedString{s, *s, from, to, len(u.bytes)})
		if to-from > cap(u.bytes)-len(u.bytes) {
			u.bytes = pieces.Grow(u.bytes, len(u.bytes)+to-from) // append would copy a long log five times over
		}
		u.bytes = pieces.Append(u.bytes, s.b[from:to])
	}
}
