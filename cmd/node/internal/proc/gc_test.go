package proc

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{1 << 20: maxPercent, 10 << 30: minPercent} {
		if got := gcPercent(live); got != want {
			t.Errorf("%d bytes: %d, want %d", live, got, want)
		}
	}
}

func TestTargetLimitLeavesRoomForGarbage(t *testing.T) {
	for live, want := range map[uint64]int64{0: 170, 100: 170, 200: 250, 1000: 1210} {
		if got := targetLimit(160, live, 10); got != want {
			t.Errorf("%d bytes: %d, want %d", live, got, want)
		}
	}
}

func TestLimitHeap(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, test := range []struct {
		variable     string
		memory, want int64
	}{{"", 10 << 30, 9 << 30}, {"1GiB", 20 << 30, 9 << 30}, {"", 0, 9 << 30}} {
		t.Setenv("GOMEMLIMIT", test.variable)
		LimitHeap(test.memory)
		if got := debug.SetMemoryLimit(-1); got != test.want {
			t.Errorf("with %d bytes and GOMEMLIMIT=%s: %d, want %d", test.memory, test.variable, got, test.want)
		}
	}
}

func TestCollectionsPause(t *testing.T) {
	share := func() int {
		percent := debug.SetGCPercent(-1)
		debug.SetGCPercent(percent)
		return percent
	}
	usual := share()
	defer debug.SetGCPercent(usual)
	var c GCTuner
	resume := c.Pause()
	c.adjust() // as after a collection that had already begun
	if got := share(); got != -1 {
		t.Errorf("the heap grows by %d%% until a collection", got)
	}
	resume()
	runtime.GC()
	if got := share(); got < minPercent || got > maxPercent {
		t.Errorf("the heap grows by %d%% afterwards", got)
	}
	debug.SetGCPercent(50)
	t.Setenv("GOGC", "50")
	c.Pause()
	if got := share(); got != 50 {
		t.Errorf("%d%% although GOGC is set to 50", got)
	}
}

func TestOnlyLargeGrowingHeapsGetMoreRoom(t *testing.T) {
	for live, want := range map[[2]uint64]bool{{100, 200}: false, {1000, 1100}: true, {1000, 1020}: false, {1000, 900}: false} {
		if got := growing(live[0]<<20, live[1]<<20); got != want {
			t.Errorf("from %d to %d MB: %v, want %v", live[0], live[1], got, want)
		}
	}
}
