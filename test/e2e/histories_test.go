//go:build long

package e2e

import (
	"math/rand/v2"
	"testing"
	"time"

	"holdfast/test/internal/faults"
	"holdfast/test/internal/history"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// TestHistories kills, pauses and stops nodes while clients use all of them, and agents. The history of the
// clients is linearizable: package history explains what is recorded and checked.
//
//   - HOLDFAST_HISTORY: for how long, not counting the time until nodes are ready again. Default: 25s.
//   - HOLDFAST_SEED: the seed of an earlier run. Faults and commands are the same again, but not the
//     exact moments.
//
// An example:
//
//	HOLDFAST_HISTORY=10m go test -tags long ./test/e2e -run TestHistories -timeout 30m -v
func TestHistories(t *testing.T) {
	t.Parallel()
	duration, seed := harness.Setting(t, "HOLDFAST_HISTORY", 25*time.Second, time.ParseDuration), harness.Seed(t)
	t.Logf("HOLDFAST_SEED=%d HOLDFAST_HISTORY=%v", seed, duration)
	plan, err := faults.Plan(faults.Options{
		Seed: seed, Duration: duration, Faults: []string{"kill", "pause", "stop"}, Apart: true,
		Hold: 1500 * time.Millisecond, Longest: 3 * time.Second, Gap: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}

	// Snapshots are small and few entries stay behind them. So a node that was away needs a snapshot to
	// catch up.
	c := suite.Start(t, "--snapshot-bytes", "256kb", "--trailing-logs", "500")
	recorder := history.Recorder{Keys: 4, Turn: time.Second, Rest: 5 * time.Millisecond, Nap: 3 * time.Second, Seed: seed}
	servers := append(c.Addrs(), suite.StartAgent(t, c, 1).Addr, suite.StartAgent(t, c, 2).Addr)
	for range 5 {
		recorder.Addrs = append(recorder.Addrs, servers...)
	}
	stop := make(chan struct{})
	go func() {
		defer close(stop)
		t.Logf("faults: %v", faults.Run(faultyNodes{c, t}, plan))
	}()
	operations, err := recorder.Run(stop)
	if err != nil {
		t.Error(err)
	}
	if t.Failed() {
		return
	}
	unknown := 0
	for _, operation := range operations {
		if operation.Output.(history.Result).Unknown {
			unknown++
		}
	}
	t.Logf("%d operations, %d of them without an answer", len(operations), unknown)
	if least := int(duration.Seconds()) * 100; len(operations) < least {
		t.Errorf("%d operations are too few to show anything: want %d", len(operations), least)
	}
	if err := history.Check(operations, max(time.Minute, duration)); err != nil {
		t.Error(err)
	}
	suite.Agree(t, c)
}

// faultyNodes breaks the processes of a cluster: see faults.World.
type faultyNodes struct {
	*harness.Cluster
	*testing.T
}

func (f faultyNodes) Members() (nodes []*harness.Node, leader *harness.Node) {
	leader, err := f.Leader()
	if err != nil {
		f.Error(err)
	}
	return f.Nodes, leader
}

func (f faultyNodes) Do(fault string, victims []*harness.Node, _ *rand.Rand) {
	do := map[string]func(*harness.Node) error{
		"kill": (*harness.Node).Kill, "pause": (*harness.Node).Pause, "stop": (*harness.Node).Stop,
	}
	for _, n := range victims {
		if err := do[fault](n); err != nil {
			f.Errorf("%s of %v: %v", fault, n, err)
		}
	}
	if len(victims) == 1 { // another node leads before the victim is back, and clients ask the old leader
		if _, err := f.Leader(victims...); err != nil {
			f.Errorf("after %s of %v: %v", fault, victims, err)
		}
	}
}

func (f faultyNodes) Repair() {
	for _, n := range f.Nodes {
		if n.Running() {
			n.Resume()
		} else if err := n.Start(); err != nil {
			f.Error(err)
		}
	}
}

func (f faultyNodes) Ready() bool {
	err := f.WaitReady(30 * time.Second)
	if err != nil {
		f.Error(err)
	}
	return err == nil
}

func (f faultyNodes) Note(format string, args ...any) { f.Logf(format, args...) }
