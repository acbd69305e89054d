//go:build long

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/health"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

const (
	diagnosisTimeout = time.Minute      // how long a fault may go unnamed
	steadyTime       = 3 * time.Second  // how long the right diagnosis must last
	healthyTime      = 20 * time.Second // how long a cluster without a fault must have no diagnosis
	escalationTime   = 15 * time.Second // after how long without a diagnosis a greedy application adds load
	diagnosisTries   = 3
)

// Each fault is injected with random parameters, in a random order, into a new cluster under load. holdfast status, asked
// at random nodes, must name its cause and never another.
//
// On a machine that is short of processor time or has a slow disk, the cluster is slow for that reason too, and is right to
// say so. A wrong diagnosis therefore counts only if the test has not seen the machine slow meanwhile. Otherwise the fault
// is tried again, and finally reported as need.TooSlow.
func TestBlindDiagnosis(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	t.Logf("TEST_RUN_SEED=%d", need.RunSeed())
	for _, i := range dice.Perm(len(diagnosedFaults)) {
		fault, seed := diagnosedFaults[i], dice.Uint64()
		t.Run(fault.name, func(t *testing.T) {
			for range diagnosisTries {
				conclusive := true
				t.Run("", func(t *testing.T) { conclusive = diagnoseFault(t, fault.inject, seed) })
				if conclusive {
					return
				}
			}
			need.TooSlow(t, "the machine was too slow for a diagnosis")
		})
	}
}

func diagnoseFault(t *testing.T, inject func(*patient) []diagnosis, seed uint64) (conclusive bool) {
	p := startPatient(t, seed)
	machine := watchMachine(p)
	want := inject(p)
	err := p.awaitDiagnosis(want)
	if slow := machine.slowness(); err != nil && slow != "" {
		t.Logf("%v, but %s", err, slow)
		return false
	}
	if err != nil {
		t.Error(err)
	}
	return true
}

// diagnosis is what a script can match on in a finding.
type diagnosis struct {
	Cause      health.Cause
	Node, User string
	Reason     string // why an agent is not ready
}

// diagnosedCauses are the causes that explain slow or failing pages. Others, such as a nearly full disk, depend on the
// machine.
var diagnosedCauses = []health.Cause{
	health.DisksSlow, health.NetworkSlow, health.ProcessorSlow, health.MemberSlow, health.LinkSlow,
	health.AgentFull, health.AgentNotReady, health.AgentSilent, health.MaxClientsReached,
}

// diagnose runs holdfast status against a random node.
func (p *patient) diagnose() (found []diagnosis, summary string, err error) {
	command := exec.Command(suite.Binary, "status", "--json", "--nodes", p.anyNode().Addr)
	command.Env = harness.Environment()
	out, _ := command.Output() // the exit status is 1 for a critical finding
	var status struct{ Health health.Verdict }
	if err := json.Unmarshal(out, &status); err != nil {
		return nil, "", fmt.Errorf("holdfast status printed %q: %w", out, err)
	}
	for _, f := range status.Health.Findings {
		if slices.Contains(diagnosedCauses, f.Cause) {
			d := diagnosis{Cause: f.Cause, Node: f.Node, User: f.User}
			if f.Cause == health.AgentNotReady {
				_, d.Reason, _ = strings.Cut(strings.TrimSuffix(f.Summary, "."), ": ")
			}
			found = append(found, d)
			summary += f.Summary + " "
		}
	}
	return found, summary, nil
}

// awaitDiagnosis returns nil once the status has steadily named one of the right diagnoses, or, if there are none, has named
// nothing for healthyTime. Any other diagnosis is an error at once, except that a greedy user can really degrade the node that
// serves it. That finding is ignored, so the status must still name the user.
func (p *patient) awaitDiagnosis(right []diagnosis) error {
	isGreedy := slices.ContainsFunc(right, func(d diagnosis) bool { return d.User != "" })
	began := time.Now()
	missed := began // when the status last lacked the right diagnosis
	escalated := began
	for time.Since(began) < diagnosisTimeout {
		time.Sleep(500 * time.Millisecond)
		found, summary, err := p.diagnose()
		if isGreedy {
			found = slices.DeleteFunc(found, func(d diagnosis) bool { return d.Cause == health.MemberSlow })
		}
		switch {
		case err != nil:
			return err
		case slices.ContainsFunc(found, func(d diagnosis) bool { return !slices.Contains(right, d) }):
			return fmt.Errorf("the diagnosis is %v, want %v: %s", found, right, summary)
		case len(right) == 0 && time.Since(began) >= healthyTime:
			return nil
		case len(found) == 0:
			missed = time.Now()
			if p.worsen != nil && time.Since(escalated) >= escalationTime {
				p.worsen()
				escalated = time.Now()
			}
		case time.Since(missed) >= steadyTime:
			p.Logf("after %v: %s", missed.Sub(began).Round(time.Second), summary)
			return nil
		}
	}
	return fmt.Errorf("no steady diagnosis within %v, want %v", diagnosisTimeout, right)
}
