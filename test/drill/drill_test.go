//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/internal/faults"
	"holdfast/test/kit/harness"
)

func TestParseKinds(t *testing.T) {
	for list, want := range map[string]string{
		"all":                        kindNames(),
		"kill":                       "kill-leader,kill-loaded-leader,kill-follower",
		"stop-leader,kill-leader":    "kill-leader,stop-leader",
		"pause,pause-leader,nothing": "nothing,pause-leader,pause-follower",
		"":                           "",
		"kill,burn":                  "",
	} {
		chosen, err := parseKinds(list)
		var names []string
		for _, k := range chosen {
			names = append(names, k.name)
		}
		if got := strings.Join(names, ","); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %s, %v, want %s", list, got, err, want)
		}
	}
}

// Faults have the same names here as in all tests.
func TestKinds(t *testing.T) {
	for _, k := range kinds {
		if k.name != drill.NoFault && !faults.Known(k.verb()) {
			t.Errorf("%s is not in package faults", k.name)
		}
	}
}

// A pause that is as long as the goal reaches it; a longer one misses it.
func TestGoalVerdict(t *testing.T) {
	tests := []struct {
		kind string
		load bool
		ms   int
		want string
	}{
		{"kill-leader", false, 20, "p50 <= 20 ms reached, p99 <= 300 ms reached"},
		{"kill-leader", false, 21, "p50 <= 20 ms missed, p99 <= 300 ms reached"},
		{"kill-leader", true, 21, "p50 <= 50 ms reached, p99 <= 300 ms reached"},
		{"kill-loaded-leader", false, 301, "p50 <= 50 ms missed, p99 <= 300 ms missed"},
		{"pause-leader", false, 601, "p50 <= 600 ms missed"},
		{"failover-leader", false, 100, "p50 <= 20 ms missed, p99 <= 100 ms reached"},
		{"stop-leader", true, 1, ""},
		{"kill-follower", false, 1, ""},
	}
	for _, test := range tests {
		if got := goalVerdict(test.kind, test.load, drill.Pauses{time.Duration(test.ms) * time.Millisecond}); got != test.want {
			t.Errorf("%s of %d ms, load %v: %q, want %q", test.kind, test.ms, test.load, got, test.want)
		}
	}
	for name := range goals {
		if !slices.ContainsFunc(kinds, func(k kind) bool { return k.name == name }) {
			t.Errorf("a goal for %s, which is no kind of fault", name)
		}
	}
}

// As many rounds as requested have all stores. They are spread evenly among the others.
func TestTogether(t *testing.T) {
	for _, test := range []struct{ rounds, shared int }{{100, 20}, {100, 100}, {7, 3}, {5, 1}} {
		c := comparison{rounds: test.rounds, shared: test.shared}
		count, gap := 0, 0
		for round := range test.rounds {
			if gap++; c.together(round) {
				count, gap = count+1, 0
			}
			if most := (test.rounds + test.shared - 1) / test.shared; gap >= most {
				t.Errorf("%+v: %d rounds without the others before round %d", test, gap, round+1)
			}
		}
		if count != test.shared {
			t.Errorf("%+v: %d rounds with all", test, count)
		}
	}
}

// A fault does not wait for clients that cannot be served before it ends.
func TestCrowds(t *testing.T) {
	cluster, err := harness.New(harness.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	h := holdfast{Cluster: cluster}
	c := comparison{holdfast: h, rounds: 2, shared: 1} // round 0 has Holdfast only
	for name, want := range map[string][2]string{      // clients at surviving nodes + clients at the broken node n1, in each round
		"kill-leader":     {"2+1", "2+1"},
		"pause-leader":    {"2", "2+1"},
		"cut-leader":      {"2", "2"},
		"failover-leader": {"3", "3"},
	} {
		k := kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })]
		for round := range 2 {
			var at []string
			for _, crowd := range c.crowds(h, k, cluster.Nodes[0], round) {
				at = append(at, fmt.Sprint(len(crowd.addrs)))
			}
			if got := strings.Join(at, "+"); got != want[round] {
				t.Errorf("%s in round %d: clients at %s nodes, want %s", name, round, got, want[round])
			}
		}
	}
}

// If the time limit passes after the last fault, the run was not shortened. The comparison of a
// million sessions takes time.
func TestShortened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		over, cancel := context.WithCancel(t.Context())
		cancel()
		for want, chosen := range map[string][]kind{"interrupted": kinds[:1], "": nil} {
			d := trial{total: 1, holdfast: holdfast{rand: rand.New(rand.NewPCG(1, 0))}}
			c := comparison{rounds: 1, shared: 1, rand: d.rand, peers: []store{nil}}
			if err := errors.Join(d.rounds(over, chosen), c.run(over, chosen)); err != nil || d.early != want || c.early != want {
				t.Errorf("%d kinds left: %q and %q, %v, want %q", len(chosen), d.early, c.early, err, want)
			}
		}
	})
}
