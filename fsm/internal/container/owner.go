package container

// Owner is the identity of a copy-on-write structure, such as a Tree. Each part of the structure points to the Owner that
// may change it in place; any other has to copy it first. The Owner also knows where the structure records how to undo
// its changes. The zero Owner records nothing.
type Owner struct {
	log     UndoLog // nil unless changes are recorded
	changes int     // announced to Plan since RecordTo
}

// UndoLog collects functions that undo changes. It has to stop the recording before it calls them, in reverse order.
type UndoLog interface{ Record(undo func()) }

// maxInverses is the number of changes beyond which it is cheaper to keep the old structure than to undo each.
const maxInverses = 64

// RecordTo starts recording changes in log, or stops it if log is nil.
func (o *Owner) RecordTo(log UndoLog) { o.log, o.changes = log, 0 }

// Recording reports whether changes are recorded.
func (o *Owner) Recording() bool { return o.log != nil }

// Plan announces a number of changes, and says how to make them undoable. With inverse, the structure has to Record the
// inverse of each. With fork, it has to Record how to return to its present parts, and continue under a new Owner.
func (o *Owner) Plan(changes int) (inverse, fork bool) {
	if !o.Recording() {
		return false, false
	}
	o.changes += changes
	return o.changes <= maxInverses, o.changes > maxInverses
}

// Record passes undo to the log, if there is one.
func (o *Owner) Record(undo func()) {
	if o.Recording() {
		o.log.Record(undo)
	}
}
