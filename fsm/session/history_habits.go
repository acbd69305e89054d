package session

import (
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// Habits counts how an application treats marks and session ids in ordinary traffic, from cluster version 9 on. The counts
// show whether a fence can tell its logins from late writes. They only inform the operator, and decide no write.
type Habits struct {
	// Kept and Lost count the recent saves of logged-in sessions that have come back with a mark, and without one.
	Kept, Lost uint64

	Renewed uint64 // logins on a new key, right after the deletion of one without a user
	Reused  uint64 // logins on a key that had a fence, or an anonymous session from an earlier request
	Changed uint64 // sessions that have continued under a new id, or with another user, without a mark
}

// RequestMillis is the time within which two writes are taken for those of one web request.
const RequestMillis = 2000

const (
	recentSaves = 256 // at this count, Kept and Lost are halved, so that they follow a change of the application
	leastCount  = 3   // fewer events may be chance, such as requests that began before the policy
)

// LosesMarks reports whether too many saves have lacked the mark for a late write to be known by it. Some always do, because
// a login can empty a session that is still logged in.
func (h Habits) LosesMarks() bool { return h.Lost >= leastCount && h.Lost > min(h.Kept, 16+h.Kept/8) }

// RenewsIDs reports whether every login has taken a new id, so that a fence needs no mark to let logins pass.
func (h Habits) RenewsIDs() bool { return h.Renewed >= leastCount && h.Reused == 0 }

// ChangesIDs reports whether sessions go on without their marks often enough to rule out chance.
func (h Habits) ChangesIDs() bool { return h.Changed >= leastCount }

// deletion is the latest deletion of a key under a rule.
type deletion struct {
	at   int64
	user User
}

// SawSave counts a save of a logged-in session under a prefix, which has kept its mark or not.
func (h *History) SawSave(prefix string, kept bool, undo Undo) {
	t := h.tallies[prefix]
	own, other := &t.Lost, &t.Kept
	if kept {
		own, other = other, own
	}
	switch {
	case kept && t.Kept == 0: // the losses so far may have been those of logins
		t.Kept, t.Lost = 1, 0
	case *own < recentSaves:
		*own++
	case *other > 0:
		*own /= 2
		*other /= 2
	default:
		return
	}
	h.set(prefix, t, undo)
}

// SawDeletion notes that a client has deleted a key under a prefix, whose user may be Nobody. The key need not have existed.
func (h *History) SawDeletion(prefix string, user User, now int64, undo Undo) {
	t := h.tallies[prefix]
	t.deletion = deletion{now, user}
	h.set(prefix, t, undo)
}

// JustDeleted returns the user of the key under a prefix that the current request may have deleted, or Nobody.
func (h *History) JustDeleted(prefix string, now int64) User {
	if last := h.tallies[prefix].deletion; now-last.at <= RequestMillis {
		return last.user
	}
	return Nobody
}

// SawNewKey counts a login without a login's mark on a key that its own request has created.
func (h *History) SawNewKey(prefix string, user User, now int64, undo Undo) {
	t := h.tallies[prefix]
	switch last := t.deletion; {
	case last.at == 0 || now-last.at > RequestMillis:
		return
	case last.user == Nobody:
		t.Renewed++
	case last.user == user:
		t.Changed++
	default:
		return
	}
	t.deletion = deletion{}
	h.set(prefix, t, undo)
}

// SawOldKey counts a login on a session id that was in use before its request.
func (h *History) SawOldKey(prefix string, undo Undo) {
	t := h.tallies[prefix]
	t.Reused++
	h.set(prefix, t, undo)
}

// SawChange counts a session that has continued without a mark, in a way that SawNewKey cannot see.
func (h *History) SawChange(prefix string, undo Undo) {
	t := h.tallies[prefix]
	t.Changed++
	h.set(prefix, t, undo)
}

// EncodeHabits serializes the fields of the tallies that cluster version 9 has added. It returns nil if all are zero:
//
//	{ prefix | kept | lost | renewed | reused | changed | time of the deletion | its user }
func (h *History) EncodeHabits() []byte {
	var e encoder
	for _, prefix := range slices.Sorted(maps.Keys(h.tallies)) {
		t := h.tallies[prefix]
		if t.Habits == (Habits{}) && t.deletion == (deletion{}) {
			continue
		}
		e.String(prefix)
		for _, n := range []uint64{t.Kept, t.Lost, t.Renewed, t.Reused, t.Changed, uint64(t.deletion.at)} {
			e.Uint(n)
		}
		e.hashes(t.deletion.user[:]...)
	}
	return e.Buf
}

// DecodeHabits adds the content of data, which EncodeHabits has returned, to the tallies that Decode has read.
func (h *History) DecodeHabits(data []byte) error {
	d := decoder{wire.Decoder{Buf: data}}
	for d.Left() > 0 && d.Err == nil {
		prefix := d.String()
		t := h.tallies[prefix]
		t.Habits = Habits{d.Uint(), d.Uint(), d.Uint(), d.Uint(), d.Uint()}
		t.deletion = deletion{d.time(), d.user()}
		h.put(prefix, t)
	}
	return d.Err
}
