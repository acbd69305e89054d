//go:build long && linux

package chaos

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/internal/faults"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// TestChaos breaks processes, disks and wires in every way. The cluster keeps its guarantees.
//
//   - HOLDFAST_CHAOS: for how long. Default: a minute.
//   - HOLDFAST_SEED: the seed of an earlier run. The plan is the same again, but not the exact moments.
//   - HOLDFAST_CHAOS_NODES: how many nodes. Default: three.
//   - HOLDFAST_CHAOS_FAULTS: the only faults that may come, as in "pause,cut"
//
// It needs root: see package host. If something is found, the test keeps its directory, with the
// history of all clients and the logs of the nodes.
//
//	HOLDFAST_CHAOS=1h go test -tags long ./test/chaos -run TestChaos -timeout 2h -v
func TestChaos(t *testing.T) {
	duration := harness.Setting(t, "HOLDFAST_CHAOS", time.Minute, time.ParseDuration)
	seed := harness.Seed(t)
	nodes := harness.Setting(t, "HOLDFAST_CHAOS_NODES", 3, strconv.Atoi)
	names := harness.Setting(t, "HOLDFAST_CHAOS_FAULTS", slices.Sorted(maps.Keys(actions)), harness.ParseList)
	t.Logf("HOLDFAST_SEED=%d HOLDFAST_CHAOS=%v HOLDFAST_CHAOS_NODES=%d HOLDFAST_CHAOS_FAULTS=%s", seed, duration, nodes, strings.Join(names, ","))
	plan, err := faults.Plan(faults.Options{
		Seed: seed, Duration: duration, Faults: names, Apart: true,
		Hold: 4 * time.Second, Longest: min(duration/10, 30*time.Second), Gap: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}

	a := openChaos(t, nodes, seed)
	a.workloads = consistency.Workloads()
	for _, n := range a.Nodes {
		a.startClients(n)
	}
	if err := a.startAgents(2); err != nil {
		t.Fatal(err)
	}
	counts := faults.Run(a, plan)
	a.Ready()
	close(a.stop)
	a.running.Wait()
	a.evaluate()
	for _, text := range a.found() {
		t.Error(text)
	}

	t.Logf("faults: %v", counts)
	t.Logf("%d commands, %d of them without an answer; ready at most %v after the repair", a.book.Asked.Load(), a.book.Open.Load(), a.longestRecovery)
	if least := int64(duration.Seconds()) * 50; a.book.Asked.Load() < least && !t.Failed() {
		t.Errorf("%d commands are too few to show anything: want %d", a.book.Asked.Load(), least)
	}
}

// openChaos starts a cluster in a directory that is kept if the test fails.
func openChaos(t *testing.T, nodes int, seed uint64) *arena {
	need.Root(t)
	dir, err := os.MkdirTemp("", "holdfast-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	binary, err := harness.Build(dir)
	if err != nil {
		t.Fatal(err)
	}
	// Snapshots come every few dozen entries, and hardly any entries stay behind them. So a node that
	// was away needs a snapshot to catch up.
	a, err := openArena(dir, binary, nodes, seed, "--snapshot-bytes", "16kb", "--trailing-logs", "50", "--commit-timeout", "5s", "--digest-interval", "2s", "--log-format", "text")
	if err != nil {
		os.RemoveAll(dir)
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		if !t.Failed() {
			os.RemoveAll(dir)
			return
		}
		for _, large := range []string{"*.disk", "holdfast"} {
			files, _ := filepath.Glob(filepath.Join(dir, large))
			for _, file := range files {
				os.Remove(file)
			}
		}
		t.Logf("the history and the logs are kept in %s; HOLDFAST_SEED=%d", dir, seed)
	})
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	return a
}

// evaluate looks for broken guarantees in what the clients saw, in the nodes' states and in their logs.
func (a *arena) evaluate() {
	if !a.Failed() {
		consistency.Evaluate(a.workloads, a.newClient(a.Nodes[0]))
		if err := errors.Join(a.Agree(), a.compared(), a.indexed()); err != nil {
			a.find("%v", err)
		}
	}
	for _, agent := range a.agents {
		if agent.Crashed() {
			a.find("%v has ended by itself", agent)
		}
	}
	for _, n := range slices.Concat(a.Nodes, a.agents) {
		for _, bad := range []string{"panic:", "states differ"} {
			if at := strings.Index(n.Log(), bad); at >= 0 {
				a.find("%v: %.2000s", n, n.Log()[at:])
			}
		}
	}
}

// indexed checks each node's own session index against a full scan.
func (a *arena) indexed() error {
	for _, n := range a.Nodes {
		conn, err := n.Dial()
		if err != nil {
			return err
		}
		if _, err = conn.Do("READONLY"); err == nil {
			_, err = conn.Do("SESSION", "CHECK")
		}
		if conn.Close(); err != nil {
			return fmt.Errorf("the session index of %v: %w", n, err)
		}
	}
	return nil
}

// compared waits until every node says that a majority has its state.
func (a *arena) compared() error {
	deadline := time.Now().Add(time.Minute)
	for _, n := range a.Nodes {
		for {
			info, err := n.Info("raft")
			if err == nil && info["raft_digest_state"] == "agreed" {
				break
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("the state of %v is %q: %v", n, info["raft_digest_state"], err)
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}
