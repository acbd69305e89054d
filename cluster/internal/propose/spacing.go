package propose

import "time"

// spacing is a token bucket for the entries that overlap. An entry for every command would cost more in queues at disks and
// processors than the wait for other commands does, and a burst would use up the window for a whole round trip.
type spacing struct {
	due time.Time // of the next entry
}

const (
	leastSpacing = 2 * time.Millisecond
	spacingBurst = 3 // entries that merely coincide do not wait
)

// wait returns how long the next entry has to wait, which may be negative.
func (s *spacing) wait() time.Duration { return time.Until(s.due) }

// note counts an entry. share is the round trip divided by the window. An entry that did not have to wait leaves no debt.
func (s *spacing) note(share time.Duration) {
	gap := max(leastSpacing, share)
	saved := min(max(-s.wait(), 0), (spacingBurst-1)*gap)
	s.due = time.Now().Add(gap - saved)
}
