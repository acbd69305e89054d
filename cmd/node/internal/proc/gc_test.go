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

func TestSoftLimitFollowsMemoryAndTarget(t *testing.T) {
	defer debug.SetGCPercent(currentPercent())
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	tuner := GCTuner{Target: func(keys int64) int64 { return 2 * keys }}
	for _, test := range []struct {
		name                  string
		available, keys, want int64 // MiB
	}{
		{"no target", 10_000, 0, 9000},
		{"less memory", 1000, 0, 900},
		{"so little that the binary takes more than a tenth", 200, 0, 160},
		{"a target", 10_000, 500, 1000},
		{"a target beyond the memory", 1000, 600, 900},
	} {
		tuner.SetAvailable(test.available << 20)
		tuner.SetKeys(test.keys << 20)
		if got := debug.SetMemoryLimit(-1) >> 20; got != test.want {
			t.Errorf("%s: %d MiB, want %d", test.name, got, test.want)
		}
	}

	ballast := make([]byte, 64<<20)
	runtime.GC()
	tuner.SetKeys(1 << 20)
	if got := debug.SetMemoryLimit(-1); got < int64(len(ballast))*(100+minPercent)/100 || !tuner.MemoryShort() {
		t.Errorf("beyond its target, the process has the limit %d, and is short of memory: %v", got, tuner.MemoryShort())
	}
	runtime.KeepAlive(ballast)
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
