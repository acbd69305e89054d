package fsm

// Index returns the index of the last entry applied.
func (m *Machine) Index() uint64 { return m.progress.index.Load() }

// Clock returns the log's clock: the latest timestamp of the entries applied since the last clock correction.
func (m *Machine) Clock() Millis { return Millis(m.progress.clock.Load()) }

// Formed returns the cluster id that AppendFormed has recorded, or "" if the cluster's bootstrap is not complete.
func (m *Machine) Formed() string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.clusterID
}

// Setting returns a replicated setting, or false if it was never set.
func (m *Machine) Setting(name string) (string, bool) {
	if name == TouchSetting || name == LocalTouchSetting {
		return string(m.policies().touchPrefixes(name == LocalTouchSetting)), true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.settings.get(name)
}

// Settings returns all that Setting would return, by name in lower case.
func (m *Machine) Settings() map[string]string {
	all := map[string]string{}
	all[TouchSetting], _ = m.Setting(TouchSetting)
	all[LocalTouchSetting], _ = m.Setting(LocalTouchSetting)
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, s := range m.settings {
		all[s.name] = s.value
	}
	return all
}

// TrackChanges turns the recording of changed keys on or off. Once a call that turns it on has returned,
// Machine.Changes reports every change that a read starting at that moment does not see.
func (m *Machine) TrackChanges(on bool) {
	was := m.tracksChanges.Swap(on)
	if on && !was {
		m.mu.RLock() // wait for the entry that is being applied, whose changes may not all be recorded
		defer m.mu.RUnlock()
	}
}

// Changes returns the names of the keys that the last entry has changed, in any database. If all is true, any key may
// have changed. The names are valid until the next Apply.
func (m *Machine) Changes() (keys []string, all bool) { return m.changes, m.allChanged }

// Keys returns the number of keys of a database, and how many of them have a deadline.
func (m *Machine) Keys(db int) (keys, expires int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := m.lookInto(db).keys
	return all.keys, all.expires
}

// FieldExpires returns how many hashes of a database have fields with a deadline.
func (m *Machine) FieldExpires(db int) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.lookInto(db).timedHashes.Items())
}

// MeanTTL estimates the average TTL of a database's keys at the time now, from a sample of the keys with a deadline.
func (m *Machine) MeanTTL(db int, now Millis) Millis {
	m.mu.RLock()
	defer m.mu.RUnlock()
	const samples = 64
	buckets := m.lookInto(db).keys.deadlines.Items()
	sum, n := Millis(0), Millis(0)
	for i := range min(samples, len(buckets)) {
		for _, s := range buckets[i*len(buckets)/min(samples, len(buckets))].slots {
			if s.deadline != 0 {
				sum += max(0, s.deadline-now)
				n++
			}
		}
	}
	return sum / max(n, 1)
}

// Counts holds a machine's statistics. The counts of events start with the process, and are not replicated state.
type Counts struct {
	Expired, ExpiredFields uint64 // keys and hash fields that were deleted because they had expired
	ReapsCut               uint64 // log entries that hit the limit on how many expired keys and fields one entry deletes
	Hits, Misses           uint64 // keys that reads found, and keys that they did not find
	Touches                uint64 // commands that were answered without the log: see Command.Touch
	Scripts, ScriptBytes   int    // number of cached scripts, and the bytes of their sources
	Libraries, Functions   int    // number of function libraries, and of the functions in them
	FunctionBytes          int    // memory of the function libraries
	Panics                 uint64 // commands whose handler has panicked: see Panic
	Sessions               SessionCounts
}

// Counts returns the machine's current statistics.
func (m *Machine) Counts() Counts {
	m.mu.RLock()
	defer m.mu.RUnlock()
	functions := m.functions.Load()
	return Counts{
		Expired:       m.expired,
		ExpiredFields: m.expiredFields,
		ReapsCut:      m.reapsCut,
		Hits:          m.hits.Load(),
		Misses:        m.misses.Load(),
		Touches:       m.touched.Load(),
		Scripts:       len(m.scripts.byHash),
		ScriptBytes:   m.scripts.bytes,
		Libraries:     len(functions.libraries),
		Functions:     len(functions.all),
		FunctionBytes: functions.bytes,
		Panics:        m.panics.Load(),
		Sessions:      m.sessionCounts(),
	}
}

// PrefixStats returns what SESSION STATS shows, from this copy of the state.
func (m *Machine) PrefixStats() []PrefixStats {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.prefixStats()
}
