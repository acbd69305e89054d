package fsm

// AppendClockCorrection encodes an entry that sets the clock of the log back to at. It needs version 3.
//
// It has no effect while a key or a field has expired but is not reaped, because that would come back. Like every
// entry it reaps some, so the leader repeats it until the clock has moved. Deadlines of keys and fields, ids of streams
// and times of delivery are points in time, and stay as they are.
func AppendClockCorrection(buf []byte, at Millis) []byte {
	return Stamp(entryHeader(buf, clockEntry, at).Buf, VersionClockCorrections)
}

func (m *Machine) correctClock(to Millis) {
	_, next := m.nextDeadline()
	if to < m.clock && (next == 0 || next > m.clock) {
		m.setBack += m.clock - to
		m.clock = to
	}
}

// ClockSetBack returns the sum of all corrections of the clock in the cluster's history.
func (m *Machine) ClockSetBack() Millis { return Millis(m.progress.setBack.Load()) }

// steady converts a time of the log to a scale that corrections do not set back. What measures a duration uses it:
// timeouts of blocked clients, and idle times of keys.
func (s *state) steady(at Millis) Millis { return at + s.setBack }

// useTime returns the time that slot.used gets for a use by this command.
func (tx *Tx) useTime() uint32 { return tx.m.steady(tx.now).seconds() }
