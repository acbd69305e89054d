package delivery

import (
	"fmt"
	"testing"
)

// A producer pushes the jobs 1 to 3, of which the last is not acknowledged.
func TestQueueViolations(t *testing.T) {
	for _, test := range []struct {
		name        string
		taken, left []int64
		interrupted bool
		want        string
	}{
		{"all are taken", []int64{2, 1, 3}, nil, false, "[]"},
		{"one is left", []int64{1}, []int64{2}, false, "[]"},
		{"one is gone", []int64{1}, nil, false, "[the queue: 1 lost, first p#2]"},
		{"a broken connection explains one", []int64{1}, nil, true, "[]"},
		{"but not two", nil, nil, true, "[the queue: 1 lost, first p#2]"},
		{"one is taken twice", []int64{1, 2, 1}, nil, false, "[the queue: 1 duplicated, first p#1]"},
		{"one is taken and left", []int64{1, 2}, []int64{2}, false, "[the queue: 1 duplicated, first p#2]"},
	} {
		var q Queue
		q.Acknowledge(q.Next("p"))
		q.Acknowledge(q.Next("p"))
		q.Next("p")
		for _, number := range test.taken {
			q.Take(Message{"p", number})
		}
		var left []Message
		for _, number := range test.left {
			left = append(left, Message{"p", number})
		}
		if test.interrupted {
			q.Interrupt()
		}
		if got := fmt.Sprint(q.Violations(left)); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
