package session

import "testing"

// A snapshot lists the records in order, and a node loads it without collecting garbage.
func TestAscendingPutsAllocateEachChunkOnce(t *testing.T) {
	const chunks = 100
	var s set[Check]
	allocations := testing.AllocsPerRun(1, func() {
		s = set[Check]{}
		for i := range int64(chunks * chunkItems) {
			s.put(Check{At: 2 * i})
		}
	})
	if allocations > 2*chunks {
		t.Errorf("%v allocations for %d chunks", allocations, chunks)
	}
	for i := range int64(chunks * chunkItems) { // into the full chunks
		s.put(Check{At: 2*i + 1})
	}
	next := int64(0)
	for c := range s.from(Check{}) {
		if _, found := s.get(c); c.At != next || !found {
			t.Fatalf("item %d is %d; found: %v", next, c.At, found)
		}
		next++
	}
	if next != 2*chunks*chunkItems || s.len != int(next) {
		t.Errorf("%d items, and len is %d", next, s.len)
	}
}
