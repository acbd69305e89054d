package disks

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// TestDiskErrors runs each scenario without a fault to list the calls of n1, and then once for each fault and call. Outside the
// long part it tries one chosen call of each scenario, and a few seeded ones. The same test is the child process of each trial.
func TestDiskErrors(t *testing.T) {
	if dir := os.Getenv(dirVariable); dir != "" {
		interceptOwnCalls(t)
		s := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == os.Getenv(scenarioVariable) })
		synctest.Test(t, func(t *testing.T) { play(t, dir, scenarios[s], faultNamed(os.Getenv(faultVariable))) })
		return
	}
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	sampled := random.IntN(len(scenarios))
	for i, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Run("chosen", func(t *testing.T) { failChosenCall(t, s) })
			if need.IsLong || i == sampled {
				failEachCall(t, s, random)
			}
		})
	}
}

func failChosenCall(t *testing.T, s scenario) {
	chosen := trial{scenario: s.name, fault: faultNamed(s.fault), at: s.at}
	chosen.run(t)
	if !chosen.struck {
		t.Fatalf("the scenario does not reach %q, only %v", s.at, chosen.sites)
	}
}

func failEachCall(t *testing.T, s scenario, random *rand.Rand) {
	sound := trial{scenario: s.name}
	sound.run(t)
	var trials []trial
	for _, f := range faults {
		for _, at := range sound.sites {
			if f.canFail(at.stores) {
				trials = append(trials, trial{scenario: s.name, fault: f, at: at.String()})
			}
		}
	}
	random.Shuffle(len(trials), func(i, j int) { trials[i], trials[j] = trials[j], trials[i] })
	var ran, struck atomic.Int32
	t.Cleanup(func() {
		t.Logf("%d calls; %d trials, of which %d reached their call", len(sound.sites), ran.Load(), struck.Load())
	})
	for _, r := range need.Cases(3, trials...) {
		t.Run(r.fault.name+"/"+strings.ReplaceAll(r.at, "/", ":"), func(t *testing.T) {
			t.Parallel()
			r.run(t)
			ran.Add(1)
			if r.struck {
				struck.Add(1)
			}
		})
	}
}

// play runs a scenario in a child process, and checks the outcome. A panic fails the trial by ending the process.
func play(t *testing.T, dir string, s scenario, f fault) {
	size := 3
	if s.alone {
		size = 1
	}
	c := newCluster(t, dir, size)
	s.prepare(c)
	c.mustNotHaveExited("before the fault")

	announce(dir, faultsBegin)
	s.run(c)
	if f.full {
		checkFullDisks(c, s.whenFull)
	}
	announce(dir, faultsEnd)
	time.Sleep(time.Second) // a node that is failing finishes its shutdown
	checkExits(c, f)

	// A node that has continued must recover without a restart, and one that has ended must start again.
	c.mustStart("after the fault", n1, s.partner)
	if s.whenFull == nothing {
		c.mustStart("after the fault", c.all()...)
	}
	wait.Until(t, "a write after the fault", func() bool { return c.write(n1, 1) })
	c.mustNotHaveExited("after the fault")

	// Without the partner, only the disk of n1 has the latest writes.
	c.stop(c.all()...)
	announce(dir, powerCut)
	c.mustStart("after a power cut", slices.DeleteFunc(c.all(), func(i int) bool { return i == s.partner && !s.alone })...)
	c.mustRead("after a power cut")
}

func checkFullDisks(c *testCluster, want service) {
	if want >= reads {
		c.mustRead("with full disks")
	}
	if want >= runs {
		c.mustNotHaveExited("with full disks")
		nodes := c.running()
		c.stop(nodes...)
		c.mustStart("at a restart with full disks", nodes...)
	}
	if want >= readsAfterRestart {
		c.mustRead("after a restart with full disks")
		c.mustAnswerWrites("after a restart with full disks")
		c.mustNotHaveExited("after a restart with full disks")
	}
}

// checkExits checks that each node that has ended names its disk and the error, and does not call its files damaged.
func checkExits(c *testCluster, f fault) {
	c.running()
	for _, err := range c.exits {
		text := err.Error()
		namesDisk := strings.Contains(text, "the disk of "+filepath.Join(c.dir, "n"))
		if !namesDisk || !strings.Contains(text, f.errno.Error()) || strings.Contains(text, "damaged") {
			c.t.Errorf("a node has ended with a message that does not name the disk and its error: %v", err)
		}
	}
	c.exits = nil
}
