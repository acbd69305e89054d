package status

import (
	"testing"
	"time"
)

func TestHistogram(t *testing.T) {
	var r Recorder
	if got := r.Histogram().Quantile(0.5); got != 0 {
		t.Errorf("median of nothing: got %v, want 0", got)
	}
	r.Add(time.Millisecond) // a bound belongs to the bucket below it
	first := r.Histogram()
	r.Add(600 * time.Microsecond)
	r.Add(8 * time.Millisecond)
	r.Add(time.Hour)
	h := r.Histogram()
	for q, want := range map[float64]time.Duration{0.25: 750 * time.Microsecond, 0.5: time.Millisecond, 0.75: 10 * time.Millisecond, 1: time.Second} {
		if got := h.Quantile(q); got != want {
			t.Errorf("quantile %v: got %v, want %v", q, got, want)
		}
	}
	if added := h.Since(first); added.Count() != 3 || added.Sum != time.Hour+8600*time.Microsecond || added.Plus(first) != h {
		t.Errorf("since the first: got %v of %v", added, h)
	}
	if got := first.Since(h); got != first {
		t.Errorf("after a reset: got %v, want %v", got, first)
	}
	if got := testing.AllocsPerRun(100, func() { r.Add(time.Second) }); got != 0 {
		t.Errorf("Add allocates %v times", got)
	}
}
