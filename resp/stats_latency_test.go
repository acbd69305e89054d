package resp

import (
	"testing"
	"time"

	"holdfast/cluster/status"
)

func TestCommandLatency(t *testing.T) {
	s, _ := serve(t, DefaultConfig(), newMemoryStore())
	add := func(name string, calls, failed int64, took time.Duration) {
		s.table.byFullName([]byte(name)).stats.add(calls, failed, took)
	}
	add("get", 3, 0, 80*time.Microsecond)
	add("hget", 1, 1, 90*time.Microsecond)
	add("set", 2, 0, 3*time.Millisecond)
	add("client|list", 1, 0, time.Minute)
	add("agent|write", 5, 5, time.Millisecond)

	want := CommandLatency{Errors: 1}
	want.Read.Counts[status.Bucket(100*time.Microsecond)], want.Read.Sum = 4, 330*time.Microsecond
	want.Write.Counts[status.Bucket(5*time.Millisecond)], want.Write.Sum = 2, 6*time.Millisecond
	want.Other.Counts[len(status.Bounds())], want.Other.Sum = 1, time.Minute
	if got := s.CommandLatency(); got != want || got.All().Count() != 7 {
		t.Errorf("got %v, want %v", got, want)
	}
}
