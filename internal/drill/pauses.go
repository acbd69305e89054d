package drill

import (
	"fmt"
	"slices"
	"time"
)

// Pauses holds one duration per fault of some kind: the longest time that a client waited for a reply during that
// fault.
type Pauses []time.Duration

// Percentile returns the shortest pause that is at least as long as the given percentage of all pauses. For 0 it
// returns the minimum, and it returns 0 if there are no pauses.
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
