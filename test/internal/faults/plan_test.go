package faults

import (
	"fmt"
	"testing"
	"time"
)

// A plan depends on nothing but its options, and has every fault before it repeats one.
func TestPlan(t *testing.T) {
	o := Options{Seed: 7, Duration: 10 * time.Hour, Hold: 4 * time.Second, Longest: 30 * time.Second, Gap: time.Second, Apart: true}
	for _, k := range kinds {
		o.Faults = append(o.Faults, k.name)
	}
	plan, err := Plan(o)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := Plan(o); fmt.Sprint(plan) != fmt.Sprint(again) {
		t.Error("two plans of one seed differ")
	}
	planned := map[string]bool{}
	for _, s := range plan {
		broken := map[string]bool{}
		for _, f := range s.Faults {
			if planned[f.name] && len(planned) < len(kinds) {
				t.Errorf("%s comes again after only %d faults", f.name, len(planned))
			}
			planned[f.name] = true
			if broken[f.breaks] || f.alone && (len(s.Faults) > 1 || !s.Calm) {
				t.Errorf("%v cannot come together", s)
			}
			broken[f.breaks] = true
		}
	}
	for _, k := range kinds {
		if !planned[k.name] {
			t.Errorf("%v without %s", o.Duration, k.name)
		}
	}
	o.Faults = []string{"earthquake"}
	if _, err := Plan(o); err == nil {
		t.Error("a fault that does not exist is planned")
	}
}

// Of three nodes with the leader n2, of five with the leader n4, and of three with the agent 9.
func TestCutWires(t *testing.T) {
	for name, want := range map[string][3]string{
		"cut":    {"[12 21 23 32]", "[14 24 34 41 42 43 45 54]", "[12 21 23 29 32 92]"},
		"deaf":   {"[12 32]", "[14 24 34 54]", "[12 32 92]"},
		"mute":   {"[21 23]", "[41 42 43 45]", "[21 23 29]"},
		"split":  {"[12 21 23 32]", "[14 15 24 25 34 35 41 42 43 51 52 53]", "[12 21 23 32]"},
		"bridge": {"[13 31]", "[12 13 21 25 31 35 52 53]", "[13 31]"},
		"ring":   {"[13 21 32]", "[14 15 21 25 31 32 42 43 53 54]", "[13 21 32]"},
	} {
		var got [3]string
		for i, test := range []struct {
			nodes, agents []int
			leader        int
		}{{[]int{1, 2, 3}, nil, 2}, {[]int{1, 2, 3, 4, 5}, nil, 4}, {[]int{1, 2, 3}, []int{9}, 2}} {
			var wires []int
			for _, ends := range CutWires(name, test.nodes, test.agents, []int{test.leader}) {
				wires = append(wires, 10*ends[0]+ends[1])
			}
			got[i] = fmt.Sprint(wires)
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
