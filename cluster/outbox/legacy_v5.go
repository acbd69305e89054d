package outbox

import "time"

// MaxOverlap and MaxWindow are the limits on in-flight reads and batches in release 0.3.0, and remain for programs
// built on it. Nodes and agents follow the rule in package holdfast/internal/overlap instead.
const (
	MaxOverlap = 8
	MaxWindow  = 16
)

// Overlap returns how many read messages release 0.3.0 keeps in flight on a path with the given round-trip time.
func Overlap(roundTrip time.Duration) int {
	const step = 750 * time.Microsecond
	return int(min(1+roundTrip/step, MaxOverlap))
}

// Window returns how many write batches release 0.3.0 keeps in flight, given the result of Overlap for the path.
func Window(overlap int) int {
	if overlap == 1 {
		return 1
	}
	return MaxWindow
}
