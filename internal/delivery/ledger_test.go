package delivery

import (
	"fmt"
	"testing"
)

// A publisher sends message 1 before the subscription, and 2 to 5 after it. Message 4 is not acknowledged.
func TestViolations(t *testing.T) {
	for _, test := range []struct {
		name     string
		received []int64
		ends     bool
		want     string
	}{
		{"all arrive", []int64{1, 2, 3, 4, 5}, false, "[]"},
		{"only those that are due arrive", []int64{2, 3, 5}, false, "[]"},
		{"an unacknowledged one is late", []int64{2, 3, 5, 4}, false, "[]"},
		{"the connection breaks", []int64{2}, true, "[]"},
		{"the last one is missing", []int64{2, 3}, false, "[s: 1 lost, first p#5]"},
		{"one is missing before the connection breaks", []int64{3}, true, "[s: 1 lost, first p#2]"},
		{"some come twice", []int64{1, 1, 2, 3, 3, 5}, false, "[s: 2 duplicated, first p#1]"},
		{"one is overtaken", []int64{3, 2, 5}, false, "[s: 1 out of order, first p#2]"},
	} {
		var l Ledger
		l.Acknowledge(l.Next("p"))
		s := l.Subscribe("s")
		for range 4 {
			if m := l.Next("p"); m.Number != 4 {
				l.Acknowledge(m)
			}
		}
		for _, number := range test.received {
			m, err := Parse(Message{"p", number}.String())
			if err != nil {
				t.Fatal(err)
			}
			s.Receive(m)
		}
		if test.ends {
			s.End()
		}
		if got := fmt.Sprint(l.Violations()); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
