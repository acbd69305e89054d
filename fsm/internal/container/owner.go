package container

// Owner is the identity of a copy-on-write structure, such as a Tree. Each part of the structure points to the Owner
// that may change it in place; a structure with a different Owner must copy the part first. An Owner also holds the
// UndoLog in which its structure records how to undo changes. The zero Owner records nothing.
type Owner struct {
	log     UndoLog // receives the undo functions; nil unless changes are being recorded
	changes int     // number of changes announced to Plan since the last RecordTo
}

// UndoLog collects functions that undo changes. To roll back, it must first stop the recording with
// Owner.RecordTo(nil), and then call the functions in reverse order.
type UndoLog interface{ Record(undo func()) }

// maxInverses is the number of changes beyond which keeping the whole old structure for a rollback is cheaper than
// recording the inverse of each change.
const maxInverses = 64

// RecordTo starts recording changes in log, or stops it if log is nil.
func (o *Owner) RecordTo(log UndoLog) { o.log, o.changes = log, 0 }

// Recording reports whether changes are recorded.
func (o *Owner) Recording() bool { return o.log != nil }

// Plan announces a number of upcoming changes, and tells the owner's structure how to make them undoable. If inverse is
// true, the structure must Record the inverse of each change. If fork is true, it must Record one function that
// restores its current parts, and continue copy-on-write under a new Owner. Both are false if no changes are being
// recorded.
func (o *Owner) Plan(changes int) (inverse, fork bool) {
	if !o.Recording() {
		return false, false
	}
	o.changes += changes
	return o.changes <= maxInverses, o.changes > maxInverses
}

// Record adds undo to the owner's UndoLog. It does nothing if no changes are being recorded.
func (o *Owner) Record(undo func()) {
	if o.Recording() {
		o.log.Record(undo)
	}
}
