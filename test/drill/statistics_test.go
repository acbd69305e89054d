//go:build long

package main

import (
	"testing"
	"time"

	"holdfast/internal/drill"
)

func TestHistogram(t *testing.T) {
	ms := func(list ...float64) (p drill.Pauses) {
		for _, m := range list {
			p = append(p, time.Duration(m*float64(time.Millisecond)))
		}
		return p
	}
	for want, p := range map[string]drill.Pauses{
		"··············": nil,
		"█·············": ms(0.1),
		"·█············": ms(1),
		"▄█···········▄": ms(0.5, 1, 1.9, 10_000),
		"·····▁█·······": ms(49, 50, 51, 52, 53, 54, 55, 56, 57),
	} {
		if got := histogram(p); got != want {
			t.Errorf("%v: got %s, want %s", p, got, want)
		}
	}
	if got := ms(3, 1, 2).Percentile(0); got != time.Millisecond {
		t.Errorf("the shortest is %v", got)
	}
}
