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

	// worthTrimming is the growth of resident memory, in bytes, that makes another trim worthwhile.
	worthTrimming = 16 << 20

	// A trim marks every key, and light traffic makes the next one worthwhile within seconds. Trims are therefore a second
	// apart for each liveBytesPerSecond of the live heap, which holds them to about 1 % of a processor.
	liveBytesPerSecond = 8 << 20
)

// trimSchedule decides when to trim.
type trimSchedule struct {
	allocated uint64 // heapState.allocated a second ago
	trimmed   uint64 // the least resident bytes since the last trim
	idle      int    // consecutive idle seconds
	delay     uint64 // seconds until another trim is allowed
}

// due must be called once a second, and reports whether to trim now.
func (s *trimSchedule) due(now heapState) bool {
	s.idle++
	s.delay -= min(s.delay, 1)
	if now.allocated-s.allocated >= idleBytes {
		s.idle = 0
	}
	s.allocated = now.allocated
	s.trimmed = min(s.trimmed, now.resident)
	return s.idle >= idleSeconds && s.delay == 0 && now.resident > s.trimmed+worthTrimming
}

func (s *trimSchedule) noteTrim(after heapState) {
	s.allocated = after.allocated
	s.trimmed = after.resident
	s.delay = after.live / liveBytesPerSecond
}
