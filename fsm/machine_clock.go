package fsm

// AppendClockCorrection encodes an entry that sets the log's clock (see Machine.Clock) back to the given time. It needs
// cluster version 3.
//
// The clock does not move while a key or field has expired but is not deleted yet, because that key or field would come
// back to life. Every entry deletes some expired keys, so the leader repeats the correction until the clock has moved.
// Deadlines of keys and fields, stream ids and delivery times are absolute, and stay unchanged.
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

// ClockSetBack returns the total time by which clock corrections have set the log's clock back in the cluster's
// history.
func (m *Machine) ClockSetBack() Millis { return Millis(m.progress.setBack.Load()) }

// steady converts a time of the log's clock to the steady clock, which clock corrections do not set back. Durations are
// measured on the steady clock: timeouts of blocked clients, idle times of keys, and the durations of fences.
func (s *state) steady(at Millis) Millis { return at + s.setBack }

// useTime returns the current command's time in the unit of slot.used: seconds of the steady clock.
func (tx *Tx) useTime() uint32 { return tx.m.steady(tx.now).seconds() }
