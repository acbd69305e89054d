package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Step is what is broken at the same time.
type Step struct {
	Faults []Fault
	Hold   time.Duration // until all of it is repaired
	Calm   bool          // all nodes have to be ready before the next step
	Gap    time.Duration // before the next step
}

func (s Step) String() string { return fmt.Sprintf("%v for %v", s.Faults, s.Hold) }

// Options say what a plan is to be like.
type Options struct {
	Seed     uint64
	Duration time.Duration // of all steps together, at least
	Hold     time.Duration // of most steps, at most
	Longest  time.Duration // of any step, at most
	Gap      time.Duration // between two steps, at most
	Faults   []string      // what may be planned
	Apart    bool          // the faults of a step all break different parts of the cluster
}

// Plan makes the steps. They depend on nothing but the options. Each fault comes once before any comes again, so that a short
// plan has them all; from then on they are drawn by weight.
func Plan(o Options) (steps []Step, err error) {
	var choices []kind // each as often as its weight
	var unused []kind
	for _, name := range o.Faults {
		if !Known(name) {
			return nil, fmt.Errorf("there is no fault %q", name)
		}
	}
	for _, k := range kinds {
		if slices.Contains(o.Faults, k.name) {
			choices = append(choices, slices.Repeat([]kind{k}, k.weight)...)
			unused = append(unused, k)
		}
	}
	dice := rand.New(rand.NewPCG(o.Seed, 1<<32))
	dice.Shuffle(len(unused), func(i, j int) { unused[i], unused[j] = unused[j], unused[i] })
	upTo := func(most time.Duration) time.Duration { return time.Duration(dice.Int64N(int64(most))) }
	for total := time.Duration(0); total < o.Duration; {
		s := Step{Hold: upTo(o.Hold), Calm: dice.IntN(3) > 0, Gap: upTo(o.Gap)}
		if dice.IntN(6) == 0 {
			s.Hold = upTo(o.Longest)
		}
		broken := map[string]bool{}
		for range 1 + dice.IntN(3) {
			k := choices[dice.IntN(len(choices))]
			if len(unused) > 0 {
				k = unused[0]
			}
			if len(s.Faults) > 0 && k.alone || o.Apart && broken[k.breaks] {
				continue
			}
			unused = unused[min(1, len(unused)):]
			broken[k.breaks] = true
			s.Faults = append(s.Faults, newFault(dice, k))
			if k.alone {
				s.Calm = true
				break
			}
		}
		steps = append(steps, s)
		total += s.Hold + s.Gap
	}
	return steps, nil
}

func newFault(dice *rand.Rand, k kind) Fault {
	f := Fault{kind: k, Whom: "leader", Seed: dice.Uint64()}
	switch n := dice.IntN(10); {
	case n == 0:
		f.Whom = "all"
	case n == 1:
		f.Whom = "two"
	case n < 5:
		f.Whom = "follower"
	}
	return f
}
