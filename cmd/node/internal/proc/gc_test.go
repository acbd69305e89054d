package proc

import (
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"
)

func TestGCPercent(t *testing.T) {
	for _, test := range []struct {
		name       string
		live, keys int64 // MiB
		want       int
	}{
		{"an empty node", 1, 0, maxPercent},
		{"few keys", 40, 20, 200},
		{"an agent", 10_000, 0, minPercent},
		{"many keys", 1000, 1000, 70},
		{"a snapshot holds old values", 1250, 1000, 36},
		{"it holds nearly all", 1900, 1000, minPercent},
	} {
		if got := gcPercent(test.live<<20, test.keys<<20); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

// Where the least room for garbage allows it, the heap stays within twice the keys, and uses most of that.
func TestHeapUsesTheMemoryThatIsReservedForGarbage(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		keys := 300<<20 + dice.Int64N(100<<30)
		live := keys + dice.Int64N(keys*4/10)
		goal := live + live*int64(gcPercent(live, keys))/100
		if goal < keys*16/10 || goal > keys*17/10 {
			t.Fatalf("with %d MiB of keys and %d live, the heap grows to %d", keys>>20, live>>20, goal>>20)
		}
	}
}

func TestTunerFollowsTheKeys(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	var tuner GCTuner
	ballast := make([]byte, 64<<20)
	runtime.GC()
	tuner.SetKeys(0)
	few := currentPercent()
	tuner.SetKeys(1 << 30)
	if many := currentPercent(); few >= maxPercent || many != maxPercent {
		t.Errorf("the heap grows by %d%% without keys, and by %d%% with many", few, many)
	}
	runtime.KeepAlive(ballast)
}

func currentPercent() int {
	percent := debug.SetGCPercent(-1)
	debug.SetGCPercent(percent)
	return percent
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
	usual := currentPercent()
	defer debug.SetGCPercent(usual)
	var c GCTuner
	resume := c.Pause()
	c.adjust() // as after a collection that had already begun
	if got := currentPercent(); got != -1 {
		t.Errorf("the heap grows by %d%% until a collection", got)
	}
	resume()
	runtime.GC()
	if got := currentPercent(); got < minPercent || got > maxPercent {
		t.Errorf("the heap grows by %d%% afterwards", got)
	}
	debug.SetGCPercent(50)
	t.Setenv("GOGC", "50")
	c.Pause()
	if got := currentPercent(); got != 50 {
		t.Errorf("%d%% although GOGC is set to 50", got)
	}
}
