package fsm

import "math"

var (
	errStreamGone = NewError("UNBLOCKED", "the stream key no longer exists")
	errGroupGone  = NewError("NOGROUP", "the consumer group this client was blocked on no longer exists")
)

// serveGroups delivers new entries of a stream to the clients blocked on it in XREADGROUP. In each consumer group, the
// client that has waited longest goes first, and gets all new entries unless it has set COUNT.
//
// If the stream or the group is gone, its clients get an error, as in Redis 7.0. Unlike in 7.0, and as in later Redis
// versions, a client keeps waiting if an entry was added and deleted again.
func (m *Machine) serveGroups(tx *Tx, k awaitedKey) {
	w := m.waiters
	for at := 0; w.byKey[k] != nil && at < w.byKey[k].Len(); {
		if w.entryBytes >= w.maxBytes {
			m.interruptServing(k)
			return
		}
		x := w.byKey[k].At(at)
		reply := tx.readForWaiter(x, k)
		if isNull(reply) { // no new entries for this consumer group, so skip its other waiters too
			w.entryLookups++
			at = w.byKey[k].Rank(&waiter{group: x.group, arrival: math.MaxUint64})
			continue
		}
		m.serve(x, reply)
	}
}

// readForWaiter runs the XREADGROUP of a blocked client on one stream. It returns the reply, or a null if there are no
// new entries.
func (tx *Tx) readForWaiter(x *waiter, k awaitedKey) Reply {
	slot := tx.peek(k.db, []byte(k.key))
	if slot.missing() {
		return ErrorReply(errStreamGone)
	}
	s, ok := slot.value().(*stream)
	if !ok {
		return ErrorReply(errStreamGone)
	}
	group, ok := s.groups.group([]byte(x.group))
	if !ok {
		return ErrorReply(errGroupGone)
	}
	if !s.hasAfter(group.last) {
		return NilArray
	}
	defer func(replied int) { tx.replied = replied }(tx.replied)
	tx.replied = 0 // the other replies of this log entry must not count against the size limit of this client's reply
	return tx.runForWaiter(x, k)
}
