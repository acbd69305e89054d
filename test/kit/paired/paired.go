//go:build unix

// Package paired measures what a tuning saves. It compares the processor time of neighbouring runs with and without the
// tuning, so that other load on the machine affects both alike.
package paired

import (
	"slices"
	"syscall"
	"testing"
)

// Compare runs one pair in each iteration of b, in alternating order. prepare is not timed, and returns the work that is.
// That work consists of a number of operations. Compare reports the median time of an operation on each side, and the
// quartiles of the share that the tuning saves in a pair.
func Compare(b *testing.B, operations int, prepare func(tuned bool) (work func())) {
	times := map[bool][]float64{}
	var saved []float64
	for i := 0; b.Loop(); i++ {
		for _, tuned := range []bool{i%2 == 0, i%2 != 0} {
			work := prepare(tuned)
			start := processorNanos(b)
			work()
			times[tuned] = append(times[tuned], float64(processorNanos(b)-start)/float64(operations))
		}
		saved = append(saved, 100*(1-times[true][i]/times[false][i]))
	}
	b.ReportMetric(0, "ns/op") // includes the preparation
	b.ReportMetric(quartile(times[true], 2), "ns-with")
	b.ReportMetric(quartile(times[false], 2), "ns-without")
	b.ReportMetric(quartile(saved, 2), "%saved")
	b.ReportMetric(quartile(saved, 1), "%saved-q1")
	b.ReportMetric(quartile(saved, 3), "%saved-q3")
}

func quartile(values []float64, n int) float64 {
	slices.Sort(values)
	return values[len(values)*n/4]
}

// processorNanos includes the kernel and the garbage collector.
func processorNanos(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}
