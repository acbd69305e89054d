package session

import (
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// History is the evidence of what policies have done. It is replicated, so every node gives the same answer and a restart
// loses nothing. The zero value is empty.
type History struct {
	drops   []Drop // oldest first; its elements never change
	tallies map[string]Tally
}

// KeptDrops is how many drops a History lists.
const KeptDrops = 128

// Drop is a write that a fence or a block has dropped.
type Drop struct {
	At       int64
	Handle   Handle
	DB       uint8
	Prefix   string
	Command  string
	User     string // that the value names; "" if it names none or cannot be read
	Cause    Cause
	Observed bool // the rule only observes, so the write took effect
}

// Tally is the history of one rule.
type Tally struct {
	Dropped, Observed uint64
	HadUser           bool // a key has had a user since the rule's Source was set
}

// Drops returns the latest drops, oldest first. They must not be changed.
func (h *History) Drops() []Drop { return h.drops }

// Tally returns the history of the rule with a prefix.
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

// Add lists and counts a drop.
func (h *History) Add(d Drop, undo Undo) {
	old := h.drops
	h.drops = append(old[max(0, len(old)+1-KeptDrops):], d)
	undo(func() { h.drops = old })
	t := h.tallies[d.Prefix]
	if d.Observed {
		t.Observed++
	} else {
		t.Dropped++
	}
	h.set(d.Prefix, t, undo)
}

// SawUser notes that a key under the rule with a prefix has a user.
func (h *History) SawUser(prefix string, undo Undo) {
	t := h.tallies[prefix]
	t.HadUser = true
	h.set(prefix, t, undo)
}

// Follow forgets what no longer describes a rule. The drops go with the last one.
func (h *History) Follow(before, after *Rules, undo Undo) {
	for _, old := range before.all {
		t := h.tallies[old.Prefix]
		if rule := after.Of(old.Prefix); rule == nil {
			t = Tally{}
		} else if rule.Source != old.Source {
			t.HadUser = false
		}
		h.set(old.Prefix, t, undo)
	}
	if old := h.drops; after.Empty() {
		h.drops = nil
		undo(func() { h.drops = old })
	}
}

// Encode returns nil if the history is empty.
//
//	count | { prefix | dropped | observed | had user } | { at | handle | database | prefix | command | user | cause | observed }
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
		e.Byte(byte(d.Cause))
		e.Bool(d.Observed)
	}
	return e.Buf
}

// Decode adds what Encode has returned.
func (h *History) Decode(data []byte) error {
	d := decoder{wire.Decoder{Buf: data}}
	for range d.Count() {
		h.put(d.String(), Tally{d.Uint(), d.Uint(), d.Bool()})
	}
	for d.Left() > 0 && d.Err == nil {
		drop := Drop{d.time(), Handle(d.hash()), d.Byte(), d.String(), d.String(), d.String(), Cause(d.Byte()), d.Bool()}
		if drop.Cause > Blocked || len(h.drops) == KeptDrops {
			d.Fail()
		}
		h.drops = append(h.drops, drop)
	}
	return d.Err
}
