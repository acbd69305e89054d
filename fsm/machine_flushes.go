package fsm

// Flush records that FLUSHALL or FLUSHDB, in the entry at Index, has emptied the database DB, which had Keys keys.
type Flush struct {
	Index uint64
	DB    int
	Keys  int
}

// maxFlushes is how many flushes a machine remembers. They are not replicated state, so a snapshot does not contain
// them.
const maxFlushes = 4096

func (m *Machine) noteFlush(db int) {
	old, keys := m.flushes, m.dbs[db].keys.keys
	if keys > 0 {
		m.flushes = append(old[max(0, len(old)+1-maxFlushes):], Flush{m.index, db, keys})
		m.rollback.add(func() { m.flushes = old })
		if m.undo != nil {
			m.undo.noteFlush()
		}
	}
}

// Flushes returns the flushes in entries after the given index, oldest first. It knows only of entries that this
// machine has applied itself.
func (m *Machine) Flushes(after uint64) []Flush {
	m.mu.RLock()
	defer m.mu.RUnlock()
	first := len(m.flushes)
	for first > 0 && m.flushes[first-1].Index > after {
		first--
	}
	return append([]Flush(nil), m.flushes[first:]...)
}
