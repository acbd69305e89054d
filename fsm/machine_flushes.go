package fsm

import (
	"slices"

	"holdfast/fsm/wire"
)

// Flush records that FLUSHALL or FLUSHDB, in the entry at Index, has emptied the database DB, which had Keys keys.
type Flush struct {
	Index uint64
	DB    int
	Keys  int
}

// flushLog holds the latest flushes, oldest first. The archive of the log notes them beside their entries, which it may
// read only after the node has restarted from a later snapshot.
type flushLog struct {
	all    []Flush
	stored int // how many of the latest ones are replicated state: see storedFlushes
}

const maxFlushes = 4096

func (m *Machine) noteFlush(db int) {
	old, keys := m.flushes, m.dbs[db].keys.keys
	if keys == 0 {
		return
	}
	m.flushes.all = append(old.all[max(0, len(old.all)+1-maxFlushes):], Flush{m.index, db, keys})
	if m.since(storedFlushes) {
		m.flushes.stored = min(old.stored+1, maxFlushes)
	}
	m.rollback.add(func() { m.flushes = old })
	if m.undo != nil {
		m.undo.noteFlush(db)
	}
}

// Flushes returns the flushes in entries after the given index, oldest first.
func (m *Machine) Flushes(after uint64) []Flush {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := m.flushes.all
	first := len(all)
	for first > 0 && all[first-1].Index > after {
		first--
	}
	return append([]Flush(nil), all[first:]...)
}

// flushesPart stores the flushLog as { index | database | keys }.
var flushesPart = part{
	aux: "holdfast-flushes",
	freeze: func(s *state) frozenPart {
		stored := slices.Clone(s.flushes.all[len(s.flushes.all)-s.flushes.stored:])
		return oneField(len(stored) > 0, func() []byte {
			var e wire.Encoder
			for _, f := range stored {
				e.Uint(f.Index)
				e.Uint(uint64(f.DB))
				e.Uint(uint64(f.Keys))
			}
			return e.Buf
		})
	},
	decode: func(r *restorer, _ string, data []byte) error {
		d := wire.Decoder{Buf: data}
		for d.Left() > 0 && d.Err == nil {
			r.flushes.all = append(r.flushes.all, Flush{d.Uint(), int(d.Uint()), int(d.Uint())})
		}
		r.flushes.stored = len(r.flushes.all)
		return d.Err
	},
	adopt: func(to *Machine, from *state) { to.flushes = from.flushes },
}
