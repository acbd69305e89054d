package resp

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"holdfast/fsm"
)

func TestJobThatReadsAllKeysUsesFew(t *testing.T) {
	store := &touchedStore{memoryStore: newMemoryStore()}
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprint("s:", i))
	}
	usesOf := func(keys []string) int {
		before := store.uses.Load()
		for _, key := range keys {
			c.do("GET", key)
		}
		return int(store.uses.Load() - before)
	}
	listed := slices.SortedFunc(slices.Values(keys), func(a, b string) int {
		return cmp.Compare(fsm.ScanPosition([]byte(a)), fsm.ScanPosition([]byte(b)))
	})
	c.do("SCAN", "0")
	if got := usesOf(listed); got != jobRun-1 {
		t.Errorf("the job has used %d sessions, want %d", got, jobRun-1)
	}
	if got := usesOf(keys); got != len(keys) {
		t.Errorf("the application has used %d sessions on the same connection, want %d", got, len(keys))
	}
}
