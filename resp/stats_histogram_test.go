package resp

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

func TestHistogram(t *testing.T) {
	var h histogram
	for _, test := range []struct{ took, highest time.Duration }{
		{-1, 1023}, {0, 1023}, {1023, 1023}, {1024, 1031}, {1031, 1031}, {1032, 1039}, {2047, 2047}, {2048, 2063},
		{65536, 66047}, {66047, 66047}, {66048, 66559}, {time.Second, 1002438655}, {1<<30 - 1, 1<<30 - 1}, {time.Hour, 1<<30 - 1},
	} {
		h = histogram{}
		h.add(test.took, 1)
		if got := h.percentile(50); got != test.highest || h.total() != 1 {
			t.Errorf("%d ns are counted as %d, want %d", test.took, got, test.highest)
		}
	}
	h = histogram{}
	for i := range 1000 {
		h.add(time.Duration(i)*time.Microsecond, 2)
	}
	for percent, want := range map[float64]time.Duration{0: 0, 50: 499 * time.Microsecond, 99: 989 * time.Microsecond, 99.9: 998 * time.Microsecond, 100: 999 * time.Microsecond} {
		if got := h.percentile(percent); got < want || got > want+max(want/100, 1024) {
			t.Errorf("%v of a hundred are within %v, want %v", percent, got, want)
		}
	}
	var micros, counts []int64
	for longest, count := range h.octaves() {
		micros, counts = append(micros, longest.Microseconds()), append(counts, count)
	}
	want := []int64{1, 2, 4, 8, 16, 33, 66, 132, 264, 528, 1056}
	if len(micros) != len(want) || counts[len(counts)-1] != 2000 {
		t.Fatalf("octaves %v, counts %v", micros, counts)
	}
	for i := range want {
		if micros[i] != want[i] {
			t.Fatalf("octaves %v, want %v", micros, want)
		}
	}
}

// CONFIG RESETSTAT can come while commands are counted, and while LATENCY HISTOGRAM is answered.
func TestResetWhileCounting(t *testing.T) {
	s, _ := serve(t, DefaultConfig(), newMemoryStore())
	row := s.table.byFullName([]byte("get"))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16)) // the kernel interrupts threads anywhere
	var work sync.WaitGroup
	for _, do := range []func(){
		func() { row.stats.add(1, 0, time.Microsecond) },
		func() { row.stats.reset() },
		func() { latencyHistogram(&conn{server: s}, [][]byte{nil, nil, []byte("get")}) },
	} {
		for range 5 {
			work.Go(func() {
				defer func() {
					if p := recover(); p != nil {
						t.Errorf("panic: %v", p)
					}
				}()
				for range need.Count(2000, 20_000) {
					do()
				}
			})
		}
	}
	work.Wait()
}
