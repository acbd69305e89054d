package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/fsm"
)

// wantFindings checks the verdict of a node. A finding is written as its cause, and its node if it has one.
func (c *testCluster) wantFindings(at int, want ...string) *health.Facts {
	c.t.Helper()
	facts := c.nodes[at].Health(c.t.Context())
	var got []string
	for _, f := range facts.Judge().Findings {
		got = append(got, strings.TrimSpace(fmt.Sprint(f.Cause, " ", f.Node)))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("n%d finds %q, want %q: %s", at+1, got, want, facts.Judge().Summary)
	}
	return facts
}

// Only a question about the health writes to the log of an idle cluster, and that changes no key.
func TestHealthOfIdleCluster(t *testing.T) { synctest.Test(t, testHealthOfIdleCluster) }

func testHealthOfIdleCluster(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.DigestInterval = 0 })
	c.write(0, "SET holdfast:health mine")
	time.Sleep(2 * peerstatus.Interval)
	leader := c.nodes[c.leader()]
	before := leader.group.CommitIndex()
	for range 600 {
		time.Sleep(100 * time.Millisecond)
		for i, n := range c.nodes {
			if s := n.Status(); s.FailuresTolerated() != 1 {
				t.Fatalf("n%d tolerates %d failures, want 1", i+1, s.FailuresTolerated())
			}
		}
	}
	for range 10 {
		c.wantFindings(0)
	}
	if entries := leader.group.CommitIndex() - before; entries != 1 {
		t.Errorf("an idle minute and ten questions at once took %d entries, want 1", entries)
	}
	if got := c.read(0, "GET holdfast:health"); got != "$4\r\nmine\r\n" {
		t.Errorf("the key of the test write has %q", got)
	}
}

// A node does not go by what it knew a moment ago. It waits once for a member that hangs, and not at every question.
func TestHealthOfHungFollower(t *testing.T) { synctest.Test(t, testHealthOfHungFollower) }

func testHealthOfHungFollower(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.leader()
	hung := c.nodes[(leader+1)%3]
	host, _, _ := strings.Cut(hung.config.Bus, ":")
	time.Sleep(2 * peerstatus.Interval)
	c.lan.SetHeld(host, true)
	defer c.lan.SetHeld(host, false)
	for _, most := range []time.Duration{2400 * time.Millisecond, 400 * time.Millisecond} {
		began := time.Now()
		facts := c.wantFindings(leader, "member_silent "+hung.env.NodeID)
		if took := time.Since(began); took > most {
			t.Errorf("the check took %v, want at most %v", took, most)
		}
		for _, m := range facts.Members {
			if yes, why := facts.MayStop(m.ID); yes != (m.ID == hung.env.NodeID) {
				t.Errorf("%s hangs, and about %s the leader says %q", hung.env.NodeID, m.ID, why)
			}
		}
	}
}

func TestHealthOfQuarantinedFollower(t *testing.T) { synctest.Test(t, testHealthOfQuarantinedFollower) }

func testHealthOfQuarantinedFollower(t *testing.T) {
	q := newQuarantined(t, 3)
	q.write(0, "SET k right")
	i := (q.leader() + 1) % 3
	corrupt(t, q.nodes[i])
	q.wantQuarantined(i)
	asked := (i + 1) % 3
	q.pauseChecks()
	q.stop(asked) // it forgets the last comparison
	q.start(asked)
	q.write(asked, "DEL nothing")
	time.Sleep(2 * peerstatus.Interval)
	if got := q.wantFindings(asked, fmt.Sprint("diverged n", i+1)).FailuresTolerated(); got != 0 {
		t.Errorf("%d failures are tolerated, want 0", got)
	}
}

func TestHealthAtMemoryLimit(t *testing.T) { synctest.Test(t, testHealthAtMemoryLimit) }

func testHealthAtMemoryLimit(t *testing.T) {
	c := newCluster(t, 3, nil)
	then := func(line string, want ...string) {
		t.Helper()
		if reply := c.write(0, line); reply[0] == '-' {
			t.Fatalf("%.40s: %s", line, reply)
		}
		time.Sleep(time.Second)
		for i := range c.nodes {
			c.wantFindings(i, want...)
		}
	}
	c.write(0, "POLICY SET s: USER @text EVICT never")
	c.write(0, "CONFIG SET maxmemory 1000000 maxmemory-policy allkeys-lru")
	for i := 0; c.write(0, fmt.Sprint("SET s:", i, " ", strings.Repeat("7", 200)))[0] != '-'; i++ {
	}
	then("DEL nothing", "memory_full")
	then("DEL s:0 s:1 s:2", "memory_full") // the next logins take that room
	then("CONFIG SET maxmemory 2000000")
	then("POLICY SET s: EVICT first")
	then("CONFIG SET maxmemory 900000", "sessions_evicted")
	time.Sleep(10 * time.Minute)
	then("CONFIG SET maxmemory 1000000 maxmemory-policy noeviction", "memory_nearly_full")
}

func TestHealthComparesNodes(t *testing.T) { synctest.Test(t, testHealthComparesNodes) }

func testHealthComparesNodes(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) {
		if config.ID == "n2" {
			config.ElectionTimeout, config.MaxClusterVersion = time.Second, int(fsm.LatestVersion)-1
		}
	})
	c.nodes[2].Describe(func(r *health.Report) { r.RefusedFiles = []string{"no key"} })
	if got := c.wantFindings(0, "reload_refused n3", "settings_differ").HeldBackBy; !slices.Equal(got, []string{"n2"}) {
		t.Errorf("the version is held back by %q, want n2", got)
	}
}

// replaceIncarnation registers another process under the id of node i, whose requests the keyspace then refuses.
func (c *testCluster) replaceIncarnation(i int) {
	c.t.Helper()
	n := c.nodes[i]
	if _, err := n.writer.RegisterAs(n.env.NodeID, 2); err != nil {
		c.t.Fatal(err)
	}
}

func TestHealthOfReplacedProcess(t *testing.T) { synctest.Test(t, testHealthOfReplacedProcess) }

func testHealthOfReplacedProcess(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	c.replaceIncarnation(0)
	c.wantFindings(0, "write_failed")
}

// Neither the remedy nor the timeline takes a moved directory for a full disk.
func TestHealthOfMovedDirectory(t *testing.T) { synctest.Test(t, testHealthOfMovedDirectory) }

func testHealthOfMovedDirectory(t *testing.T) {
	c := newSite(t).onSystemDisk().form(3, nil)
	c.lead(0)
	dir := c.config(0).Dir
	if err := os.Rename(dir, dir+".moved"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
	if got := c.wantFindings(1, "disk_unfit n1").Judge().Remedy; !strings.Contains(got, "move it back") {
		t.Errorf("the remedy is %q", got)
	}
	events := c.nodes[1].Status().Events
	if got := events[len(events)-1].Detail; got != "data directory gone" {
		t.Errorf("the leader has handed over because of %q", got)
	}
}
