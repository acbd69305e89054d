package drill

import (
	"fmt"
	"slices"
	"strings"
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

// Steps are the limits between the bars of Bars.
var Steps = []time.Duration{
	time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second,
}

// Bars draws a bar for the pauses between each two Steps. The highest bar has the most pauses.
func (p Pauses) Bars() string {
	counts := make([]int, len(Steps)+1)
	for _, pause := range p {
		i, found := slices.BinarySearch(Steps, pause)
		if found {
			i++
		}
		counts[i]++
	}
	const heights = "▁▂▃▄▅▆▇█"
	bars := []rune(heights)
	most := slices.Max(counts)
	var drawn strings.Builder
	for _, n := range counts {
		if n == 0 {
			drawn.WriteRune('·')
			continue
		}
		drawn.WriteRune(bars[(n*len(bars)+most-1)/most-1])
	}
	return drawn.String()
}
