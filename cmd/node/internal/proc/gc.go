package proc

import (
	"cmp"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// Each garbage collection marks every key, at the cost of a cache miss for each. Its cost per request thus stays the same
// only if the room for garbage grows with the keys. A node has twice the size of its keys (see package maxmemory), so its
// heap may grow to keysPercent of that size. The rest is for fragmentation, the runtime and the page cache.
//
// Where that leaves less, the heap grows by headroom bytes between two collections, but by at least minPercent of the live
// heap, which also has the clients' buffers and the old values that a snapshot holds. It never grows by more than
// maxPercent.
const (
	keysPercent = 170
	headroom    = 80 << 20
	minPercent  = 20
	maxPercent  = 400
)

// gcPercent returns the GOGC percentage for a heap with the given number of live bytes, in a process whose keys have the
// given size.
func gcPercent(live, keys int64) int {
	if live == 0 {
		return maxPercent
	}
	room := max(headroom, keys*keysPercent/100-live)
	return int(min(max(room*100/live, minPercent), maxPercent))
}

// GCTuner sets how far the heap grows between two garbage collections, unless GOGC is set, and Go's soft memory limit.
type GCTuner struct {
	// Target returns the soft memory limit that a process with keys of the given size keeps to although it could use more, or 0
	// for none. It may be nil, and must be set before the first use.
	//
	// A GOGC percentage alone cannot hold a process to a size: when the live heap jumps, the high percentage for a small heap
	// still applies until a busy process has run the tuner's finalizer. The tuner raises the limit with the live heap, so that
	// the collector never runs continuously for the sake of a target.
	Target func(keys int64) int64

	mu         sync.Mutex
	paused     bool
	keys       int64     // size of the keys in bytes; 0 in an agent
	available  int64     // bytes that the process can use; 0 if unknown
	percent    int       // the GOGC percentage that was last set
	lastForced time.Time // when MemoryShort last forced a collection
}

// SetKeys tells the tuner how many bytes the node's keys take.
func (t *GCTuner) SetKeys(bytes int64) {
	t.mu.Lock()
	t.keys = bytes
	t.mu.Unlock()
	t.adjust()
}

// SetAvailable tells the tuner how many bytes the process can use, or 0 if that is not known.
func (t *GCTuner) SetAvailable(bytes int64) {
	t.mu.Lock()
	t.available = bytes
	t.mu.Unlock()
	t.adjust()
}

// Watch makes the tuner adjust its settings after every collection from here on. It does not block.
func (t *GCTuner) Watch() {
	runtime.SetFinalizer(&collection{}, func(*collection) {
		t.adjust()
		t.Watch()
	})
}

// collection is allocated only to become garbage, so that its finalizer runs after the next garbage collection.
type collection struct{ _ [16]byte }

// Pause collects garbage once, and then stops collecting until resume is called or the soft memory limit is reached. A
// node uses it while it restores a snapshot: the keys that it has just dropped make room for the new ones, and the
// keyspace then only grows and leaves almost no garbage.
func (t *GCTuner) Pause() (resume func()) {
	runtime.GC()
	set := func(paused bool) {
		t.mu.Lock()
		t.paused = paused
		t.mu.Unlock()
		t.adjust()
	}
	set(true)
	return func() {
		set(false)
		go debug.FreeOSMemory()
	}
}

func (t *GCTuner) adjust() {
	t.mu.Lock()
	defer t.mu.Unlock()
	percent := gcPercent(int64(liveHeap()), t.keys)
	if t.paused {
		percent = -1
	}
	if percent != t.percent && os.Getenv("GOGC") == "" { // setting it stops the world
		debug.SetGCPercent(percent)
		t.percent = percent
	}
	limit := min(t.ceiling(), max(t.budget(), leastLimit(liveHeap(), outsideHeap())))
	if limit != debug.SetMemoryLimit(-1) { // setting it stops the world too
		debug.SetMemoryLimit(limit)
	}
}

// GoShare returns how much of a process's memory the Go runtime may take. The rest is for what Go does not manage, such as the
// binary's own pages.
func GoShare(memory int64) int64 {
	const binaryBytes = 40 << 20
	return memory - max(memory/10, min(binaryBytes, memory/4))
}

// HeapTarget returns a GCTuner.Target that keeps the heap's objects within the given number of bytes, or nil if the operator
// tunes the collector with GOGC or GOMEMLIMIT.
func HeapTarget(bytes int64) func(keys int64) int64 {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	return func(int64) int64 { return bytes + int64(outsideHeap()) }
}

// ceiling returns the highest soft memory limit that the available memory allows. The caller holds mu.
func (t *GCTuner) ceiling() int64 {
	if t.available == 0 {
		return goMemoryLimit
	}
	return GoShare(t.available)
}

// budget returns the soft memory limit that the process should keep to. The caller holds mu.
func (t *GCTuner) budget() int64 {
	if t.Target == nil {
		return t.ceiling()
	}
	return min(t.ceiling(), cmp.Or(t.Target(t.keys), math.MaxInt64))
}

// leastLimit returns the lowest soft memory limit that leaves minPercent of the live heap as room for garbage. All values are
// in bytes.
func leastLimit(live, outside uint64) int64 { return int64(outside + live + live*minPercent/100) }

// outsideHeap returns how many bytes count against the memory limit beside the heap's objects, such as stacks and fragmentation.
func outsideHeap() uint64 {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	outside := samples[0].Value.Uint64()
	for _, heap := range samples[1:] {
		outside -= heap.Value.Uint64()
	}
	return outside
}

// Fragmentation returns the bytes in the free slots of the heap's spans, and how many of those the process can afford.
func (t *GCTuner) Fragmentation() (unused, tolerated int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return int64(readMetric("/memory/classes/heap/unused:bytes")), t.budget() / 5
}

// MemoryShort reports whether the live heap exceeds 80 % of the soft memory limit that the process should keep to.
func (t *GCTuner) MemoryShort() bool {
	t.mu.Lock()
	budget := t.budget()
	t.mu.Unlock()
	short := func() bool { return liveHeap() > uint64(budget)/5*4 }
	if !short() {
		return false
	}
	// Force a collection at this interval. While the node waits for memory it allocates almost nothing, so no
	// collection might otherwise notice that memory has become free.
	const interval = 250 * time.Millisecond
	t.mu.Lock()
	look := time.Since(t.lastForced) > interval
	if look {
		t.lastForced = time.Now()
	}
	t.mu.Unlock()
	if look {
		runtime.GC()
	}
	return short()
}

// liveHeap returns how many bytes the last collection found in use.
func liveHeap() uint64 { return readMetric("/gc/heap/live:bytes") }

func readMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
