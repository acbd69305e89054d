package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/internal/drill"
)

// printStatistics prints the distribution of the pauses under the names of --kinds, and the other figures of a run.
func printStatistics(r *drill.Report) {
	fmt.Printf("\n%-18s %5s %8s %8s %8s %8s %8s   %s\n", "pause in ms", "n", "min", "p50", "p90", "p99", "max", "  1ms   10ms  100ms 1s    10s")
	for _, row := range r.Rows() {
		printRow(row)
	}
	fmt.Println()
	for _, line := range r.Goals {
		fmt.Println(line)
	}
	if len(r.Returns) > 1 {
		fmt.Printf("a node that came back was ready after %.1f s (median), at most %.1f s, in %d returns\n",
			r.Returns.Percentile(50).Seconds(), r.Returns.Percentile(100).Seconds(), len(r.Returns))
	}
	if r.Differ == nil {
		fmt.Println("the final state is equal on all nodes")
	}
}

// printRow shows a single pause only once, as the longest.
func printRow(row drill.Row) {
	fmt.Printf("%-18s %5d", row.Name, len(row.Pauses))
	for _, percent := range []int{0, 50, 90, 99, 100} {
		text := "-"
		if len(row.Pauses) > 1 || percent == 100 {
			text = drill.Millis(row.Percentile(percent))
		}
		fmt.Printf(" %8s", text)
	}
	fmt.Print("   ")
	for _, bar := range histogram(row.Pauses) { // twice as wide, to leave room for the scale above
		fmt.Printf("%c%c", bar, bar)
	}
	fmt.Println()
}

// steps are the limits between the bars of a histogram.
var steps = []time.Duration{
	time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second,
}

// histogram draws a bar for the pauses between each two steps. The highest bar has the most pauses.
func histogram(p drill.Pauses) string {
	counts := make([]int, len(steps)+1)
	for _, pause := range p {
		i, found := slices.BinarySearch(steps, pause)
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
