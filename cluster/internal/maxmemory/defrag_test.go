package maxmemory

import (
	"testing"
	"time"
)

func TestDefragRestsUnlessUrgent(t *testing.T) {
	var d defragSchedule
	for _, step := range []struct {
		name   string
		wasted int64
		rests  bool
	}{
		{"the holes of a busy node", 110, true},
		{"a mass deletion", 400, false},
		{"the first move has helped", 200, false},
		{"the second has not", 199, true},
		{"another try", 199, false},
	} {
		if rest := d.restAfter(step.wasted, 100, time.Second); (rest > 0) != step.rests {
			t.Errorf("%s: a rest of %v", step.name, rest)
		}
	}
}
