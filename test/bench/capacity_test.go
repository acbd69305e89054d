//go:build long

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// outputBesideBefore returns what a short run prints, with the present build as the previous one too.
func outputBesideBefore(t *testing.T, o options) string {
	t.Parallel()
	need.Programs(t, "redis-server")
	o.dir = t.TempDir()
	var err error
	o.before, err = harness.Build(o.dir)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = run(o, &out)
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// Each load has the time of every process of each store. The test does not check the figures.
func TestCapacity(t *testing.T) {
	out := outputBesideBefore(t, options{capacity: true, sessions: minCapacitySessions, rounds: 1, turns: 2, warmUp: 1, duration: 20 * time.Millisecond})
	const (
		ofRedis   = ` \| Redis \| \d+ \| [\d.]+ / [\d.]+ \|  \| \d+ \|  \|`
		ofCluster = ` \| (Holdfast|Previous build) \| \d+ \| [\d.]+ / [\d.]+ / [\d.]+ \| \d+\.\d\d \(\S+ to \S+\) \| \d+ / \d+ \| \d+ / \d+ \|`
	)
	for _, load := range capacityLoads {
		for figures, want := range map[string]int{ofRedis: 1, ofCluster: 2} {
			row := regexp.QuoteMeta(load.title) + figures
			if got := len(regexp.MustCompile(row).FindAllString(out, -1)); got != want {
				t.Errorf("%d rows like %s, want %d:\n%s", got, row, want, out)
			}
		}
	}
}

func TestConnections(t *testing.T) {
	out := outputBesideBefore(t, options{connections: 20})
	if got := len(regexp.MustCompile(`(?m)( \| \d+){3} \|$`).FindAllString(out, -1)); got != 5 {
		t.Errorf("%d rows with figures, want those of Redis, and of an agent and a node of each build:\n%s", got, out)
	}
}
