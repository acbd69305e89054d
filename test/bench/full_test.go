//go:build long

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// Each kind of session has a row for each build. The test does not check the figures.
func TestFull(t *testing.T) {
	out := outputBesideBefore(t, options{full: true, sessions: 2000, container: 128 << 20, warmUp: 1, rounds: 2, turns: 2, duration: 20 * time.Millisecond})
	want := map[string]int{`( \| [\d.]+){2} \| \d+\.\d\d \(\S+ to \S+\)( †)? \| \d+ / \d+( \| \d+){4} \|$`: 4}
	if !strings.Contains(out, "skipped") {
		want[`( \| \d+){5} \|$`] = 4
	}
	for figures, rows := range want {
		row := regexp.MustCompile(`(?m)^\| (express|spring) \| (present|before)` + figures)
		if got := len(row.FindAllString(out, -1)); got != rows {
			t.Errorf("%d rows like %s, want %d:\n%s", got, row, rows, out)
		}
	}
}
