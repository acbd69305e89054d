package overlap

import "time"

// Spacer is a token bucket that keeps overlapping messages apart. Without it, a burst would use up the window for a whole round trip.
//
// Timers are up to 2 ms late, so a sender also asks whenever a request or an answer arrives. With nothing in flight it does not ask.
type Spacer struct {
	due time.Time // of the next message
}

// Wait returns how long the next message has to wait, which may be negative.
func (s *Spacer) Wait() time.Duration { return time.Until(s.due) }

// Note counts a message. One that was sent early leaves no debt.
func (s *Spacer) Note(limit Limit) {
	saved := min(max(time.Since(s.due), 0), limit.Burst)
	s.due = time.Now().Add(limit.Gap - saved)
}
