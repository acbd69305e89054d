package faults

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// World is a cluster whose nodes are of type N, and which a plan breaks.
type World[N comparable] interface {
	// Members returns all nodes, and the leader if there is one.
	Members() (nodes []N, leader N)
	// Do begins a fault. A fault that is repeated in the table is done again and again until the end
	// of the step, at the same time as others.
	Do(fault string, victims []N, dice *rand.Rand)
	// Repair ends all faults.
	Repair()
	// Ready waits until all nodes are ready. False means that this took too long, which is a finding.
	Ready() bool
	// Failed reports whether there is a finding.
	Failed() bool
	// Note writes into the log of the test.
	Note(format string, args ...any)
}

// Run breaks and repairs a cluster until the end of the plan, or until there is a finding. It
// returns how many faults there were.
func Run[N comparable](w World[N], plan []Step) Counts {
	counts := Counts{}
	for i, s := range plan {
		if s.Faults[0].alone && !w.Ready() || w.Failed() {
			break
		}
		w.Note("step %d: %v", i, s)
		var repeated []func()
		for _, f := range s.Faults {
			counts[f.name]++
			nodes, leader := w.Members()
			victims, dice := victims(f, nodes, leader), rand.New(rand.NewPCG(f.Seed, 0))
			w.Note("%s of %v", f.name, victims)
			if do := func() { w.Do(f.name, victims, dice) }; f.repeated {
				repeated = append(repeated, do)
			} else {
				do()
			}
		}
		end := time.Now().Add(s.Hold)
		var running sync.WaitGroup
		for _, do := range repeated {
			running.Go(func() {
				for time.Now().Before(end) && !w.Failed() {
					do()
				}
			})
		}
		time.Sleep(s.Hold)
		running.Wait()
		w.Note("mend")
		w.Repair()
		if s.Calm && !w.Ready() {
			break
		}
		time.Sleep(s.Gap)
	}
	return counts
}

// Counts says how often each fault was there, by its name.
type Counts map[string]int

func (c Counts) String() string {
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		texts = append(texts, fmt.Sprintf("%d %s", c[name], name))
	}
	return strings.Join(texts, ", ")
}
