package outbox

import "time"

// These names remain for programs built on 0.3.0. Nodes and agents follow the rule in package holdfast/internal/overlap.
const (
	MaxOverlap = 8
	MaxWindow  = 16
)

// Overlap returns how many reads release 0.3.0 has in flight on a path with a round trip.
func Overlap(roundTrip time.Duration) int {
	const step = 750 * time.Microsecond
	return int(min(1+roundTrip/step, MaxOverlap))
}

// Window returns how many batches release 0.3.0 has in flight on a path with an Overlap.
func Window(overlap int) int {
	if overlap == 1 {
		return 1
	}
	return MaxWindow
}
