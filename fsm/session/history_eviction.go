package session

import (
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// SawUserIn is SawUser from cluster version 8 on, which also records the session's database.
func (h *History) SawUserIn(prefix string, db int, undo Undo) {
	t := h.tallies[prefix]
	t.HadUser = true
	t.userDatabases[db/64] |= 1 << (db % 64)
	h.set(prefix, t, undo)
}

// HadUserIn is HadUser for one database. If the rule has found users only before cluster version 8, which did not record
// where, it holds for every database.
func (t Tally) HadUserIn(db int) bool {
	return t.HadUser && (t.userDatabases == Tally{}.userDatabases || t.userDatabases[db/64]&(1<<(db%64)) != 0)
}

// SwapDatabases follows a SWAPDB, which moves the sessions for which HadUserIn speaks.
func (h *History) SwapDatabases(a, b int, undo Undo) {
	for _, prefix := range slices.Sorted(maps.Keys(h.tallies)) {
		if t := h.tallies[prefix]; t.HadUserIn(a) != t.HadUserIn(b) {
			t.userDatabases[a/64] ^= 1 << (a % 64)
			t.userDatabases[b/64] ^= 1 << (b % 64)
			h.set(prefix, t, undo)
		}
	}
}

// EvictedRead sets Tally.ReadEvictedAt for the rule with the given prefix.
func (h *History) EvictedRead(prefix string, at int64, undo Undo) {
	t := h.tallies[prefix]
	t.ReadEvictedAt = at
	h.set(prefix, t, undo)
}

// EncodeEviction serializes the fields of the tallies that cluster version 8 has added. It returns nil if all are zero:
//
//	{ prefix | read evicted at | 256 bits for the databases with users }
func (h *History) EncodeEviction() []byte {
	var e encoder
	for _, prefix := range slices.Sorted(maps.Keys(h.tallies)) {
		t := h.tallies[prefix]
		if t.ReadEvictedAt != 0 || t.userDatabases != (Tally{}).userDatabases {
			e.String(prefix)
			e.Uint(uint64(t.ReadEvictedAt))
			e.hashes(t.userDatabases[:]...)
		}
	}
	return e.Buf
}

// DecodeEviction adds the content of data, which EncodeEviction has returned, to the tallies that Decode has read.
func (h *History) DecodeEviction(data []byte) error {
	d := decoder{wire.Decoder{Buf: data}}
	for d.Left() > 0 && d.Err == nil {
		prefix := d.String()
		t := h.tallies[prefix]
		t.ReadEvictedAt = d.time()
		for i := range t.userDatabases {
			t.userDatabases[i] = d.hash()
		}
		h.put(prefix, t)
	}
	return d.Err
}
