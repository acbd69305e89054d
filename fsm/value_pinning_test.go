package fsm_test

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"weak"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// A value that pointed into its log entry would keep the whole entry alive, with the requests of all other clients.
func TestStateKeepsNoEntry(t *testing.T) {
	seed := need.Seed(t)
	for _, l := range []*log{newLog(2 * seed), newLog(2*seed + 1)} {
		m := fsm.New()
		var entries []weak.Pointer[byte]
		for i := range uint64(need.Count(1000, 10_000)) {
			entry := slices.Grow(slices.Clone(l.next(i+1)), 64) // the runtime combines shorter allocations
			m.Apply(i+1, entry)
			entries = append(entries, weak.Make(&entry[0]))
		}
		runtime.GC()
		kept := slices.DeleteFunc(entries, func(entry weak.Pointer[byte]) bool { return entry.Value() == nil })
		if len(kept) > 1 { // the session keys of the last write may point to its entry
			t.Errorf("the state keeps %d entries alive", len(kept))
		}

		file := written(t, m.Snapshot())
		if err := m.Restore(bytes.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		restored := weak.Make(&file[0])
		runtime.GC()
		if restored.Value() != nil {
			t.Error("the state keeps its snapshot alive")
		}
		runtime.KeepAlive(m)
	}
}
