package proc

import (
	"slices"
	"testing"
)

// trimsOf returns the seconds in which a process trims, if it allocates the given bytes of garbage in each.
func trimsOf(live uint64, garbage []uint64) (seconds []int) {
	heap := heapState{resident: live, live: live}
	schedule := trimSchedule{trimmed: live}
	for second, bytes := range garbage {
		heap.allocated += bytes
		heap.resident += bytes
		if schedule.due(heap) {
			seconds = append(seconds, second)
			heap.resident = live
			schedule.noteTrim(heap)
		}
	}
	return seconds
}

func TestIdleProcessReturnsTheGarbageOfEachBurst(t *testing.T) {
	busy, idle := slices.Repeat([]uint64{200 << 20}, 30), make([]uint64, 30)
	for _, live := range []uint64{10 << 20, 500 << 20, 20 << 30} {
		got := trimsOf(live, slices.Concat(busy, idle, busy, idle, idle))
		if want := []int{30 + idleSeconds - 1, 90 + idleSeconds - 1}; !slices.Equal(got, want) {
			t.Errorf("with %d MiB: trims in the seconds %v, want %v", live>>20, got, want)
		}
	}
}

func TestTrimsUnderLightTrafficMarkLittle(t *testing.T) {
	const seconds = 36_000
	light := slices.Repeat([]uint64{idleBytes - 1}, seconds)
	for _, live := range []uint64{10 << 20, 500 << 20, 20 << 30} {
		trims := uint64(len(trimsOf(live, light)))
		if trims < 2 || trims*live > liveDivisor*seconds*idleBytes {
			t.Errorf("with %d MiB: %d trims in %d s", live>>20, trims, seconds)
		}
	}
}
