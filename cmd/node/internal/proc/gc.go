package proc

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"holdfast/cluster/tick"
)

// These constants set how far the heap grows between two garbage collections: by headroom bytes, but by at least
// minPercent and at most maxPercent. With Go's default of doubling, a keyspace of 1 GB would take 2 GB, and one of 10
// MB would be collected ten times a second under load.
//
// Measured with a million sessions and pipelines of 16 SETs:
//
//	growth in percent            15    20    60
//	processor time of a SET, µs  8.1   6.8   6.5
//	resident memory, MB          620   640   800
const (
	headroom   = 80 << 20
	minPercent = 20
	maxPercent = 400
)

// gcPercent returns the GOGC percentage for a heap with the given number of live bytes.
func gcPercent(live uint64) int {
	if live == 0 {
		return maxPercent
	}
	return int(min(max(headroom*100/live, minPercent), maxPercent))
}

// A growing heap of at least largeHeap bytes may grow by growingPercent between two collections, since new keys are
// about to need that memory anyway. A collection takes a cache miss for each key, and in a large heap a TLB miss too.
// With only minPercent, the collector would mark each key about six times while the keyspace is being filled, which is
// more than a third of a write's processor time.
const (
	largeHeap      = 512 << 20
	growingPercent = 50
)

// growing reports whether the live heap is large and has grown by at least 5%. before and live are its sizes in bytes
// after two successive collections.
func growing(before, live uint64) bool { return live >= largeHeap && live >= before+before/20 }

// GCTuner sets how far the heap grows between two garbage collections, unless GOGC is set.
type GCTuner struct {
	mu         sync.Mutex
	paused     bool
	live       uint64    // live heap bytes after the last collection
	lastForced time.Time // when MemoryShort last forced a collection
}

// Watch makes the tuner adjust the GOGC percentage after every collection from here on. It does not block.
func (t *GCTuner) Watch() {
	if os.Getenv("GOGC") == "" {
		runtime.SetFinalizer(&collection{}, func(*collection) {
			t.adjust()
			t.Watch()
		})
	}
}

// collection is allocated only to become garbage, so that its finalizer runs after the next garbage collection.
type collection struct{ _ [16]byte }

// Pause collects garbage once, and then stops collecting until resume is called or the limit of LimitHeap is reached. A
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
	before := t.live
	t.live = liveHeap()
	switch {
	case os.Getenv("GOGC") != "":
	case t.paused:
		debug.SetGCPercent(-1)
	case growing(before, t.live):
		debug.SetGCPercent(growingPercent)
	default:
		debug.SetGCPercent(gcPercent(t.live))
	}
}

// LimitHeap sets Go's soft memory limit to 90 % of its argument, the number of bytes that this process can use. The
// rest is for what Go does not manage, such as mapped files. It does nothing if GOMEMLIMIT is set or the argument is 0.
func LimitHeap(memory int64) {
	if memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 10 * 9)
	}
}

// TargetHeap keeps the heap within target bytes, unless that leaves less than minPercent of the live heap as room for
// garbage. It never exceeds the limit of LimitHeap, which has to be called first. It does nothing if GOGC or GOMEMLIMIT
// is set.
//
// A GOGC percentage alone cannot do this: when the live heap jumps, the high percentage for a small heap still applies
// until a busy process has run GCTuner's finalizer. TargetHeap therefore sets the runtime's memory limit, and raises it
// with the live heap, so that the collector never runs continuously.
func TargetHeap(target uint64) {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		followHeap(target, debug.SetMemoryLimit(-1))
	}
}

func followHeap(target uint64, ceiling int64) {
	debug.SetMemoryLimit(min(targetLimit(target, liveHeap(), outsideHeap()), ceiling))
	runtime.SetFinalizer(&collection{}, func(*collection) { followHeap(target, ceiling) })
}

// targetLimit returns the runtime memory limit for TargetHeap: the memory outside the heap, plus the larger of target
// and the live heap with minPercent of room. All values are in bytes.
func targetLimit(target, live, outside uint64) int64 {
	return int64(outside + max(target, live+live*minPercent/100))
}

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

// MemoryShort reports whether the live heap exceeds 80 % of the limit that LimitHeap has set.
func (t *GCTuner) MemoryShort() bool {
	short := func() bool { return liveHeap() > uint64(debug.SetMemoryLimit(-1))/5*4 }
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

// Trim returns the garbage of a busy period to the operating system once the process has been nearly idle for ten
// seconds. It waits that long because taking memory back costs time, and work often comes in bursts. Trim never
// returns, so run it in a goroutine.
func Trim() {
	const (
		quiet = 4 << 20  // a second with fewer allocated bytes than this counts as idle
		worth = 16 << 20 // growth of resident memory, in bytes, that makes another trim worthwhile
	)
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	read := func() (allocated, resident uint64) {
		metrics.Read(samples)
		return samples[0].Value.Uint64(), samples[1].Value.Uint64() - samples[2].Value.Uint64()
	}
	before, trimmed := read()
	seconds := 0 // consecutive idle seconds
	for {
		<-tick.Next(time.Second)
		allocated, resident := read()
		seconds++
		if allocated-before >= quiet {
			seconds = 0
		}
		if seconds >= 10 && resident > trimmed+worth {
			debug.FreeOSMemory()
			allocated, resident = read()
			trimmed = resident
		}
		before = allocated
		trimmed = min(trimmed, resident)
	}
}

// liveHeap returns how many bytes the last collection found in use.
func liveHeap() uint64 { return readMetric("/gc/heap/live:bytes") }

func readMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
