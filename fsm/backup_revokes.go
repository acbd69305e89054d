package fsm

import (
	"iter"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// Revokes are the revokes that a state's history has recorded.
type Revokes struct {
	entries []endings.Entry
	undone  map[session.Handle]int64 // when an import has last taken back a session's ending
}

// Revokes returns the revokes in the history.
func (m *Machine) Revokes() Revokes {
	all := Revokes{undone: map[session.Handle]int64{}}
	for e := range m.sessions.endings.All() {
		switch {
		case e.Cause == endings.Undone:
			all.undone[e.Handle] = e.At
		case e.Cause.IsOrder(), e.Cause == endings.Revoke && e.Command == "session|revoke":
			all.entries = append(all.entries, e)
		}
	}
	return all
}

// mistakeWithin is how soon after a restore point a SESSION REVOKEALL must follow to count as the reason for that point.
const mistakeWithin = 60_000

// WithoutMistake leaves out each SESSION REVOKEALL that a restore of the given state is meant to take back.
func (r Revokes) WithoutMistake(restored *Machine) Revokes {
	r.entries = slices.DeleteFunc(slices.Clone(r.entries), func(e endings.Entry) bool {
		return e.Cause == endings.UserOrder && e.User == 0 && e.At <= int64(restored.clock)+mistakeWithin
	})
	return r
}

// RepeatRevokes ends the sessions that another state of the same cluster knows to be revoked, and returns their number.
// The machine must not be in use.
func (m *Machine) RepeatRevokes(other Revokes) (ended int) {
	known := map[endings.Entry]bool{}
	for _, e := range m.Revokes().entries {
		known[e] = true
	}
	tx := Tx{m: m, now: m.clock}
	for _, e := range other.entries {
		if known[e] {
			continue
		}
		for _, s := range tx.revokedBy(e) {
			if s.Began <= e.At && other.undone[s.Handle] < e.At {
				m.endSession(s.db, s.rule, s.Record, s.slot, ending{endings.Revoke, Millis(e.At), e.Command, e.By})
				ended++
			}
		}
		if e.Cause.IsOrder() && m.since(guardedImports) {
			m.record(e)
		}
	}
	return ended
}

// revokedBy returns the live sessions that an order selects, or the one that an ending names.
func (tx *Tx) revokedBy(e endings.Entry) (found []liveSession) {
	if e.Cause == endings.Revoke {
		e.Cause, e.Began = endings.KeyOrder, 0
	}
	for db, d := range tx.m.dbs {
		for r := range candidatesFor(&e, &d.sessions) {
			s, isLive := tx.live(db, r)
			if isLive && covers(&e, db, s.rule, &r) {
				found = append(found, s)
			}
		}
	}
	return found
}

// candidatesFor returns the records of the user or the handle that an order names.
func candidatesFor(order *endings.Entry, index *session.Index) iter.Seq[session.Record] {
	return func(yield func(session.Record) bool) {
		if order.Cause == endings.UserOrder && order.User == 0 {
			for r := range index.From(0) {
				if (r.User != session.Nobody || r.Unreadable) && !yield(r) {
					return
				}
			}
			return
		}
		for _, handle := range handlesOf(order, index.Members()) {
			for r := range index.From(handle) {
				if r.Handle != handle {
					break
				}
				if (order.User == 0 || order.User == r.User[0]) && !yield(r) {
					return
				}
			}
		}
	}
}

func handlesOf(order *endings.Entry, members session.Members) (handles []session.Handle) {
	if order.Cause == endings.KeyOrder {
		return []session.Handle{order.Handle}
	}
	for at := range members.Of(session.User{order.User}) {
		handles = append(handles, at.Handle)
	}
	return handles
}
