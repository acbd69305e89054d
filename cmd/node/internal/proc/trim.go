package proc

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"holdfast/cluster/tick"
)

// Trim returns garbage to the operating system when the process is nearly idle. It never returns, so run it in a
// goroutine.
func Trim() {
	start := readHeap()
	schedule := trimSchedule{allocated: start.allocated, trimmed: start.resident}
	for {
		<-tick.Next(time.Second)
		if schedule.due(readHeap()) {
			debug.FreeOSMemory()
			schedule.noteTrim(readHeap())
		}
	}
}

// heapState has the figures of the Go runtime that a trim depends on, in bytes.
type heapState struct {
	allocated uint64 // since the start of the process
	resident  uint64
	live      uint64
}

func readHeap() heapState {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	resident := samples[1].Value.Uint64() - samples[2].Value.Uint64()
	return heapState{allocated: samples[0].Value.Uint64(), resident: resident, live: liveHeap()}
}

const (
	// A trim waits for idleSeconds in a row with fewer than idleBytes allocated in each, because taking memory back costs
	// time, and work often comes in bursts.
	idleSeconds = 10
	idleBytes   = 4 << 20

	// Another trim is worthwhile when resident memory has grown by worthTrimming bytes, and by the live heap divided by
	// liveDivisor. A trim marks every key, so light traffic would otherwise keep a large node collecting.
	worthTrimming = 16 << 20
	liveDivisor   = 8
)

// trimSchedule decides when to trim.
type trimSchedule struct {
	allocated uint64 // heapState.allocated a second ago
	trimmed   uint64 // the least resident bytes since the last trim
	idle      int    // consecutive idle seconds
}

// due must be called once a second, and reports whether to trim now.
func (s *trimSchedule) due(now heapState) bool {
	s.idle++
	if now.allocated-s.allocated >= idleBytes {
		s.idle = 0
	}
	s.allocated = now.allocated
	s.trimmed = min(s.trimmed, now.resident)
	return s.idle >= idleSeconds && now.resident > s.trimmed+max(worthTrimming, now.live/liveDivisor)
}

func (s *trimSchedule) noteTrim(after heapState) {
	s.allocated = after.allocated
	s.trimmed = after.resident
}
