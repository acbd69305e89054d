package fsm

import (
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/pieces"
)

// rollbackLog records how to undo a command's changes, in case its handler panics or a script exceeds a limit: see
// Tx.handle. Every write pays for this recording and hardly any is rolled back, so the recording has to be cheap:
//
//   - For a key that is replaced or deleted, it keeps the old slot.
//   - For a small value, it copies the bytes before their first change.
//   - Trees and lists record the inverse of each change, and long strings the bytes that are overwritten.
type rollbackLog struct {
	recording bool
	epoch     uint32 // Machine.epoch when the recording began
	steps     []rollbackStep
	fresh     []freshObject // objects that are new or already saved since begin, and so may be changed in place
	freshSet  map[*object]struct{}
	edited    []freshObject      // the objects in fresh that may have changed since rollbackLog.settle last recounted their memory
	owners    []*container.Owner // the owners of the trees and lists that are recording their changes here
	strings   []savedString      // earlier states of long strings: see saveString
	bytes     []byte             // buffer with the old bytes of values that have changed in place
}

type freshObject struct {
	d *database
	o *object
}

// savedString records how to restore the long string s. The field was is its earlier state. The byte range from:to has
// been overwritten since, and the old bytes begin at rollbackLog.bytes[start].
type savedString struct {
	s               *str
	was             str
	from, to, start int
}

// rollbackStep undoes one change. It calls the function run, or restores an object's earlier value, or puts back the
// earlier slot, which is in the field was. If that slot is empty, the key did not exist, and the step deletes the key
// of the object in the field now.
type rollbackStep struct {
	run        func()
	d          *database
	was        slot
	now        *object
	useOnly    bool  // restore only the slot's access statistics, used and uses
	inPlace    bool  // restore the value of an object that was changed in place
	value      value // shallow copy of the earlier collection, if inPlace is set; nil for a short string
	start, end int   // the range of the value's old bytes in rollbackLog.bytes, if inPlace is set
}

func (u *rollbackLog) begin(epoch uint32) { u.recording, u.epoch = true, epoch }

// settle recounts the memory of the values that have changed in place. Unlike rollbackLog.end, it keeps recording
// changes.
func (u *rollbackLog) settle() {
	for _, f := range u.edited {
		f.d.keys.recount(f.o)
	}
	clear(u.edited)
	u.edited = u.edited[:0]
}

// stop ends the recording, but keeps the recorded steps.
func (u *rollbackLog) stop() {
	u.recording = false
	for _, o := range u.owners {
		o.RecordTo(nil)
	}
}

// end commits the changes: it stops the recording, recounts the memory of changed values, and discards the recorded
// steps.
func (u *rollbackLog) end() {
	const most = 1024 // total capacity, in elements, up to which the slices are reused for the next command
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

// rollback undoes all recorded changes in reverse order, and ends the recording.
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
				s.was.used, s.was.uses = now.used, now.uses // separate useOnly steps restore the access statistics
			}
			s.d.put(s.was, u.epoch)
		}
	}
	u.end()
}

// add records a function that undoes a change. It does nothing if u is nil or not recording.
func (u *rollbackLog) add(rollback func()) {
	if u != nil && u.recording {
		u.steps = append(u.steps, rollbackStep{run: rollback})
	}
}

// without runs change without recording it. The caller must have recorded its inverse.
func (u *rollbackLog) without(change func()) {
	defer func(recording bool) { u.recording = recording }(u.recording)
	u.recording = false
	change()
}

// Record implements container.UndoLog.
func (u *rollbackLog) Record(undo func()) { u.add(undo) }

// replaced records that a key's slot has changed from old to now. Either slot may be empty. The old slot's object must
// not be changed afterwards, unless both slots have the same object.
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

// saveAccessStats records a key's access statistics before they are changed.
func (u *rollbackLog) saveAccessStats(d *database, was slot) {
	if u != nil && u.recording {
		u.steps = append(u.steps, rollbackStep{d: d, was: was, useOnly: true})
	}
}

const fewFresh = 16 // for up to this many objects in rollbackLog.fresh, a linear search is faster than a map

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

// mayChange reports whether the value in s may be changed in place, and if so records what is needed to undo that. If
// it returns false, the caller must copy the object first.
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
		}
		if v.byHash != nil {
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

// bytesInPlace returns the packed bytes of a small collection, which commands change in place.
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

// saveString records a long string before it changes, including its bytes in the range from:to, which are about to be
// overwritten. Bytes beyond the string's end need no saving.
func (u *rollbackLog) saveString(s *str, from, to int) {
	if u != nil && u.recording {
		from, to = min(from, len(s.b)), min(to, len(s.b))
		u.strings = append(u.strings, savedString{s, *s, from, to, len(u.bytes)})
		if to-from > cap(u.bytes)-len(u.bytes) {
			u.bytes = pieces.Grow(u.bytes, len(u.bytes)+to-from) // grow in one step; append would copy a long buffer about five times
		}
		u.bytes = pieces.Append(u.bytes, s.b[from:to])
	}
}
