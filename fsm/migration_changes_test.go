package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// During the way back, Changes names every key whose value or deadline a random entry changes. Otherwise the old Redis would miss a write.
func TestChangesAreComplete(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+uint64(need.Count(1, 40)); seed++ {
		l, m := newLog(seed), fsm.New()
		m.TrackChanges(true)
		var before map[[2]string]string
		for i := uint64(1); i <= 1000; i++ {
			m.PretendReturning()
			m.Apply(i, l.next(i))
			names, all := m.Changes()
			after := contentsOf(t, m)
			for _, keys := range []map[[2]string]string{before, after} {
				for key := range keys {
					if before[key] != after[key] && !all && !slices.Contains(names, key[1]) {
						t.Fatalf("seed %d: entry %d changes %q unnoticed, from %.200q to %.200q", seed, i, key, before[key], after[key])
					}
				}
			}
			before = after
		}
	}
}

// contentsOf returns the deadline and value of each database and key.
func contentsOf(t *testing.T, m *fsm.Machine) map[[2]string]string {
	contents := map[[2]string]string{}
	for key, err := range fsm.ReadDump(bytes.NewReader(written(t, m.Snapshot()))) {
		if err != nil {
			t.Fatal(err)
		}
		if key.Library == nil {
			contents[[2]string{fmt.Sprint(key.DB), string(key.Key)}] = fmt.Sprint(key.Deadline, " ", string(key.Dump()))
		}
	}
	return contents
}
