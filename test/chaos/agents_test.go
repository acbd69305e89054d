//go:build long && linux

package chaos

import (
	"errors"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/internal/faults"
	"holdfast/test/kit/harness"
)

// Agents are killed and stopped all the time, while nodes break as well. Only commands in flight may fail, and
// each counts once at most.
func TestKilledAgents(t *testing.T) {
	const duration = 15 * time.Second
	seed := harness.Seed(t)
	plan, err := faults.Plan(faults.Options{
		Seed: seed, Duration: duration, Faults: []string{"kill", "pause", "cut"}, Apart: true,
		Hold: 2 * time.Second, Longest: 3 * time.Second, Gap: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	a := openChaos(t, 3, seed)
	a.agentsDie = true
	a.workloads = consistency.Workloads()
	if err := a.startAgents(2); err != nil {
		t.Fatal(err)
	}
	a.running.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-a.stop:
				return
			case <-time.After(400 * time.Millisecond):
			}
			agent, end := a.agents[i%2], (*harness.Node).Kill
			if i%4 > 1 {
				end = (*harness.Node).Stop
			}
			if err := errors.Join(end(agent), agent.Start()); err != nil {
				a.find("%v", err)
			}
		}
	})
	faults.Run(a, plan)
	a.Ready()
	close(a.stop)
	a.running.Wait()
	a.evaluate()
	for _, text := range a.found() {
		t.Error(text)
	}
	t.Logf("%d commands, %d of them without an answer", a.book.Asked.Load(), a.book.Open.Load())
	if a.book.Asked.Load() < 1000 || a.book.Open.Load() == 0 {
		t.Error("these are too few to show anything")
	}
}
