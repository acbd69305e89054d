package fsm

// readOnView runs a SESSION LIST, COUNT or HISTORY of a user with very many sessions, without keeping entries from being applied
// meanwhile. It reads a frozen copy of the state, which shares its data with the machine as a Snapshot does, so the
// reply still shows the state at one log index.
//
// Deadlines are judged by the log's clock alone. Among so many sessions, one may always have expired a moment ago, and
// a read that waited for the log's clock to follow would then never end.
func (m *Machine) readOnView(call Call) (replies []Reply, index uint64) {
	m.readingView.Lock()
	defer m.readingView.Unlock()
	view := m.sessionView()
	if view.keysDropped {
		return nil, 0
	}
	tx := Tx{m: view, now: view.clock, readOnly: true}
	reply := tx.run(call)
	call.Fate.Set(tx.outcome)
	return []Reply{reply}, view.index
}

// sessionView returns a machine with the parts of the current state that readOnView needs. It must not be
// written to.
func (m *Machine) sessionView() *Machine {
	m.mu.Lock()
	defer m.mu.Unlock()
	view := &Machine{OnPanic: m.OnPanic, memory: m.memory, requestLimits: m.requestLimits, keysDropped: m.keysDropped}
	view.version, view.index, view.clock, view.setBack = m.version, m.index, m.clock, m.setBack
	view.historyLimits = m.historyLimits
	view.sessions.endings, view.sessions.deletions = m.sessions.endings.Frozen(), m.sessions.deletions.Clone()
	view.users.set(nil, m.users.Load())
	view.sessions.rules.set(nil, m.sessionRules())
	for _, d := range m.dbs {
		view.dbs = append(view.dbs, &database{keys: d.keys.snapshot(), sessions: d.sessions.Frozen()})
	}
	m.epoch++
	return view
}
