package drill

import (
	"fmt"
	"slices"
	"time"
)

// Pauses are the longest waits at several faults of one kind.
type Pauses []time.Duration

// Percentile returns the smallest pause that is at least as long as p per cent of all. For 0 it is
// the shortest.
func (p Pauses) Percentile(percent int) time.Duration {
	if len(p) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(p))
	return sorted[max(0, (len(sorted)*percent+99)/100-1)]
}

func (p Pauses) String() string {
	return fmt.Sprintf("n=%d p50=%s p99=%s max=%s ms", len(p), Millis(p.Percentile(50)), Millis(p.Percentile(99)), Millis(p.Percentile(100)))
}
