package overlap

import "time"

// Spacer is a token bucket that keeps overlapping messages apart. Without it, a burst would use up the in-flight
// window, and later messages would wait a whole round trip.
//
// Timers fire up to 2 ms late, so a sender should also call Wait whenever a request or an answer arrives. A sender with
// nothing in flight need not wait.
type Spacer struct {
	due time.Time // earliest time for the next message
}

// Wait returns how long the next message has to wait; zero or less means that it may be sent now.
func (s *Spacer) Wait() time.Duration { return time.Until(s.due) }

// Note records that a message was sent, and schedules the next one according to limit. A message that was sent early
// does not delay later ones by more than the usual gap.
func (s *Spacer) Note(limit Limit) {
	saved := min(max(time.Since(s.due), 0), limit.Burst)
	s.due = time.Now().Add(limit.Gap - saved)
}
