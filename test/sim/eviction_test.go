//go:build long

package sim

import (
	"fmt"
	"math"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// evictionTrial is what the two clusters of a comparison have in common.
type evictionTrial struct {
	eviction string // the maxmemory-policy
	crawlers crawlers
}

// The same visitors come to a cluster with ANONYMOUS unread beside the policies of `sessions detect --apply`, and to one without a policy, both with room for equally
// many sessions. No kind of person completes fewer flows with the policies, and under noeviction nobody who has come back is
// logged out. The policy and the rules of release 0.5.0 fail both checks.
func TestApplyHarmsNobody(t *testing.T) {
	t.Parallel()
	policies := append(appliedPolicies(t), "touch", "5%,local", "anonymous", "unread")
	trials := []evictionTrial{{"volatile-lru", crawlers{}}, {"noeviction", crawlers{withoutCookies: true}}}
	old := slices.Clone(policies)
	old[slices.Index(old, "unread")] = "evict"
	for i, want := range []string{slowForm + " complete", unseenLogin + " were logged out"} {
		t.Run("release 0.5.0", func(t *testing.T) {
			const seed = 2 // one with which sessions last a day, so that the store fills without a crawler
			if harms := trials[i].compare(t, seed, old, fsm.Version7); !strings.Contains(harms, want) {
				t.Errorf("%+v: got %q, want %q", trials[i], harms, want)
			}
		})
	}
	for _, eviction := range strings.Fields("noeviction volatile-lru allkeys-lru volatile-lfu allkeys-lfu volatile-random allkeys-random volatile-ttl") {
		for _, c := range []crawlers{{false, false}, {true, false}, {false, true}, {true, true}} {
			if trial := (evictionTrial{eviction, c}); !slices.Contains(trials, trial) {
				trials = append(trials, trial)
			}
		}
	}
	for i, trial := range trials {
		t.Run(fmt.Sprintf("%s %+v", trial.eviction, trial.crawlers), func(t *testing.T) {
			seed := harness.Seed(t) + uint64(i)
			if harms := trial.compare(t, seed, policies, fsm.LatestVersion); harms != "" {
				t.Errorf("seed %d:\n%s", seed, harms)
			}
		})
	}
}

// appliedPolicies returns the kinds and values that the real command sets for the sessions of Express.
func appliedPolicies(t *testing.T) (words []string) {
	// A node is killed when the thread that has started it ends, and the simulated nodes of parallel tests end any thread on
	// which they have run background work.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	binary, err := harness.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir(), Nodes: 1})
	if err == nil {
		defer c.Close()
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	node := c.Nodes[0]
	suite.MustDo(t, node, "SET", "sess:"+strings.Repeat("aB3-", 8), expressSession(`"passport":{"user":7},`), "EX", "86400")
	wait.For(t, func() error { // the cluster version may still be rising
		out, err := exec.Command(binary, "sessions", "detect", "--apply", "--nodes", node.Addr).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "Set: POLICY PRESET express") {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	for _, policy := range suite.MustDo(t, node, "POLICY", "LIST").([]any) {
		words = append(words, policy.([]any)[1].(string), policy.([]any)[2].(string))
	}
	return words
}

// run sends a seed's traffic to a new cluster, and returns the people.
func (trial evictionTrial) run(t *testing.T, seed uint64, policies []string, version fsm.Version) []*person {
	tr := newTraffic(seed, trial.crawlers)
	simulate(t, func(t *testing.T) {
		s := &shop{twin: newTwin(seed), ttl: tr.ttl}
		s.alter = func(c *cluster.Config) {
			c.MaxClusterVersion = int(version)
			c.ElectionTimeout = 2 * time.Second
		}
		s.start(t)
		if policies != nil {
			s.ask(append([]string{"POLICY", "SET", "sess:"}, policies...)...)
		}
		s.ask("CONFIG", "SET", "maxmemory-policy", trial.eviction)
		s.open()
		s.serve(tr)
	})
	return tr.people
}

// compare returns a line for each harm that the policies have done.
//
// Eviction samples keys at random, so either cluster loses some flows that the other completes. If the policies did no harm,
// each such flow would be at least as likely to be lost without them. The margin for chance is therefore three standard
// deviations of a sign test, plus two flows.
func (trial evictionTrial) compare(t *testing.T, seed uint64, policies []string, version fsm.Version) (harms string) {
	without, with := trial.run(t, seed, nil, version), trial.run(t, seed, policies, version)
	for _, kind := range peopleKinds {
		var all, before, after, differing, loggedOut int
		for i, p := range with {
			if p.kind == kind {
				all++
				before += count(!without[i].failed)
				after += count(!p.failed)
				differing += count(p.failed != without[i].failed)
				loggedOut += count(p.loggedOut)
			}
		}
		result := fmt.Sprintf("%s complete %d of %d flows, and %d without a policy\n", kind, after, all, before)
		t.Log(strings.TrimSpace(result))
		if float64(before-after) > 3*math.Sqrt(float64(differing))+2 {
			harms += result
		}
		if trial.eviction == "noeviction" && loggedOut > 0 {
			harms += fmt.Sprintf("%d %s were logged out\n", loggedOut, kind)
		}
	}
	return harms
}

func count(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
