package session

import (
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// History records what session policies have done: the latest dropped writes, and counters for each rule. It is
// replicated, so every node gives the same answer and a restart loses nothing. The zero value is empty.
type History struct {
	drops   []Drop // the latest drops, oldest first; elements are never modified
	tallies map[string]Tally
}

// KeptDrops is how many of the latest drops a History keeps.
const KeptDrops = 128

// Drop describes a write that a fence or a user block has dropped, or would have dropped but for a trial (dry run).
type Drop struct {
	At       int64
	Handle   Handle
	DB       uint8
	Prefix   string
	Command  string
	User     string // the user id that the written value names; "" if it names none or is unreadable
	Cause    Cause
	Observed bool // the fence was in a trial (dry run), so the write took effect
	Retry    Retry
}

// Tally holds the counters of one rule: how many writes were dropped, and how many were only observed in a trial (dry
// run).
type Tally struct {
	Dropped, Observed uint64
	HadUser           bool // some key has had a user since the rule's Source was last changed

	// ReadEvictedAt is when ANONYMOUS evict last removed a session that a browser may have come back to, in Unix
	// milliseconds, or 0. It is not recorded before cluster version 8.
	ReadEvictedAt int64

	userDatabases [AnyDatabase / 64]uint64 // a bit for each database in which HadUser holds; none before cluster version 8

	Habits
	deletion deletion
}

// Drops returns the latest drops, oldest first. The caller must not modify them.
func (h *History) Drops() []Drop { return h.drops }

// Tally returns the counters of the rule with the given prefix.
func (h *History) Tally(prefix string) Tally { return h.tallies[prefix] }

func (h *History) set(prefix string, t Tally, undo Undo) {
	old := h.tallies[prefix]
	if old != t {
		h.put(prefix, t)
		undo(func() { h.put(prefix, old) })
	}
}

func (h *History) put(prefix string, t Tally) {
	if t == (Tally{}) {
		delete(h.tallies, prefix)
		return
	}
	if h.tallies == nil {
		h.tallies = map[string]Tally{}
	}
	h.tallies[prefix] = t
}

// Add appends a drop to the list, which keeps the latest KeptDrops, and counts it in its rule's Tally.
func (h *History) Add(d Drop, undo Undo) {
	h.setDrops(append(h.drops[max(0, len(h.drops)+1-KeptDrops):], d), undo)
	t := h.tallies[d.Prefix]
	if d.Observed {
		t.Observed++
	} else {
		t.Dropped++
	}
	h.set(d.Prefix, t, undo)
}

// SawUser sets Tally.HadUser for the rule with the given prefix.
func (h *History) SawUser(prefix string, undo Undo) {
	t := h.tallies[prefix]
	t.HadUser = true
	h.set(prefix, t, undo)
}

// Follow updates the history after the rules have changed. It deletes the Tally of a removed rule, resets HadUser if a
// rule's Source has changed and the counts of saves if its marks have moved, and clears the drops if no rule is left.
func (h *History) Follow(before, after *Rules, undo Undo) {
	for _, old := range before.all {
		t := h.tallies[old.Prefix]
		if rule := after.Of(old.Prefix); rule == nil {
			t = Tally{}
		} else if rule.Source != old.Source {
			t.HadUser = false
			clear(t.userDatabases[:])
		}
		if rule := after.Of(old.Prefix); rule != nil && !rule.marksAs(old) {
			t.Kept, t.Lost, t.Changed = 0, 0, 0
		}
		h.set(old.Prefix, t, undo)
	}
	h.forgetRetries(before, after, undo)
	if after.Empty() {
		h.setDrops(nil, undo)
	}
}

// Encode serializes the history for a snapshot, or returns nil if it is empty:
//
//	count | { prefix | dropped | observed | had user } | { at | handle | database | prefix | command | user | cause | observed }
//
// The high bits of cause hold Drop.Retry, which is 0 before cluster version 7.
func (h *History) Encode() []byte {
	if len(h.tallies)+len(h.drops) == 0 {
		return nil
	}
	var e encoder
	e.Uint(uint64(len(h.tallies)))
	for _, prefix := range slices.Sorted(maps.Keys(h.tallies)) {
		t := h.tallies[prefix]
		e.String(prefix)
		e.Uint(t.Dropped)
		e.Uint(t.Observed)
		e.Bool(t.HadUser)
	}
	for _, d := range h.drops {
		e.Uint(uint64(d.At))
		e.hashes(uint64(d.Handle))
		e.Byte(d.DB)
		e.String(d.Prefix)
		e.String(d.Command)
		e.String(d.User)
		e.Byte(byte(d.Cause) | byte(d.Retry)<<retryShift)
		e.Bool(d.Observed)
	}
	return e.Buf
}

// Decode adds the content of data, which Encode has returned, to the history.
func (h *History) Decode(data []byte) error {
	d := decoder{wire.Decoder{Buf: data}}
	for range d.Count() {
		h.put(d.String(), Tally{Dropped: d.Uint(), Observed: d.Uint(), HadUser: d.Bool()})
	}
	for d.Left() > 0 && d.Err == nil {
		drop := Drop{d.time(), Handle(d.hash()), d.Byte(), d.String(), d.String(), d.String(), Cause(d.Byte()), d.Bool(), NoLogin}
		drop.Cause, drop.Retry = drop.Cause%(1<<retryShift), Retry(drop.Cause>>retryShift)
		if drop.Cause > Blocked || drop.Retry > Retried || len(h.drops) == KeptDrops {
			d.Fail()
		}
		h.drops = append(h.drops, drop)
	}
	return d.Err
}
