//go:build long && linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/internal/host"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A cluster that is broken in part still serves its clients. All cases use the same cluster, one
// after the other. Cases that need exact times, or disks that fail at a given moment, are in
// test/sim, where time is virtual.
func TestDegradation(t *testing.T) {
	t.Parallel()
	a := start(t, "--commit-timeout", "3s", "--log-format", "text", "--snapshot-bytes", "1mb", "--trailing-logs", fmt.Sprint(trailing))
	for _, test := range []struct {
		name string
		run  func(*testing.T, *arena)
	}{
		{"a link that comes and goes", flappingLink},
		{"a follower with a slow disk", slowFollower},
		{"a follower that is far behind", lateFollower},
		{"a leader whose disk has stalled", stalledLeader},
		{"full disks", fullDisks},
		{"no majority", noMajority},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, a) })
		if err := a.WaitReady(recovery); err != nil {
			t.Fatalf("after %s: %v", test.name, err)
		}
	}
	if err := a.Agree(); err != nil {
		t.Error(err)
	}
}

// trailing is how many entries stay behind a snapshot.
const trailing = 50

// leadership returns the node that leads, and its term.
func (a *arena) leadership(t *testing.T) (leader *harness.Node, term string) {
	t.Helper()
	leader, err := a.Leader()
	if err != nil {
		t.Fatal(err)
	}
	info, err := leader.Info("raft")
	if err != nil {
		t.Fatal(err)
	}
	return leader, info["raft_term"]
}

// stillLeads checks that leadership has not moved.
func (a *arena) stillLeads(t *testing.T, leader *harness.Node, term string) {
	t.Helper()
	if now, later := a.leadership(t); now != leader || later != term {
		t.Errorf("%s leads in term %s, it was %s in term %s", now.Name, later, leader.Name, term)
	}
}

// unharmed stops clients. None of them may have seen an error, or a longer wait than pause.
func unharmed(t *testing.T, ps *probes, pause time.Duration) {
	t.Helper()
	longest, refused := ps.stop()
	t.Logf("longest waits: %v", longest)
	for node, wait := range longest {
		if wait > pause {
			need.TooSlow(t, "a client of %s has waited %v, want %v at most", node, wait, pause)
		}
	}
	if len(refused) > 0 {
		t.Errorf("%d commands were refused: %s", len(refused), refused[0])
	}
}

// HOLDFAST_FLAPPING is how long the link comes and goes. Default: 3s.
func flappingLink(t *testing.T, a *arena) {
	span := harness.Setting(t, "HOLDFAST_FLAPPING", 3*time.Second, time.ParseDuration)
	leader, term := a.leadership(t)
	follower := a.Others(leader)[0]
	ps := a.probe(t, 1, "v", leader, a.Others(leader, follower)[0])
	ways := []*host.Wire{a.network.Wire(a.index(leader), a.index(follower)), a.network.Wire(a.index(follower), a.index(leader))}
	cut := false
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(100*time.Millisecond + time.Duration(rand.Int64N(int64(400*time.Millisecond)))) {
		cut = !cut
		for _, w := range ways {
			w.Cut(cut)
		}
	}
	a.repairWires()
	unharmed(t, ps, time.Second)
	a.stillLeads(t, leader, term)
}

func slowFollower(t *testing.T, a *arena) {
	leader, term := a.leadership(t)
	follower := a.Others(leader)[0]
	ps := a.probe(t, 4, "v", a.Nodes...)
	disk, others := a.hostOf(follower).Disk, a.Others(follower)
	const spell = 800 * time.Millisecond
	without, with, own := 0.0, 0.0, 0.0
	for range 3 {
		without += ps.rate(spell, others...) / 3
		if err := disk.Slow(150*time.Millisecond, 10*time.Millisecond, time.Minute); err != nil {
			t.Fatal(err)
		}
		with += ps.rate(spell, others...) / 3
		own += ps.rate(spell/4, follower) / 3
		if err := disk.Fast(); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("writes per second on the others: %.0f, and %.0f with a slow follower; its own clients: %.0f", without, with, own)
	// If the others waited for the follower, a tenth of the rate would be left: eight clients,
	// each with one write in a stall. The rest of the loss comes from this machine. test/sim has
	// the exact figure.
	if with < 0.25*without {
		t.Errorf("a slow follower leaves %.0f of %.0f writes per second", with, without)
	}
	if own == 0 {
		t.Error("the slow follower's own clients are not served")
	}
	unharmed(t, ps, time.Second)
	a.stillLeads(t, leader, term)
}

// lateFollower pauses a follower until the entries that it needs are gone from the leader's log.
// Then only a snapshot can bring it up to date.
func lateFollower(t *testing.T, a *arena) {
	leader, term := a.leadership(t)
	follower := a.Others(leader)[0]
	others := a.Others(follower)
	index := func(n *harness.Node, name string) uint64 {
		at, err := n.Index(name)
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	memory := func() int64 {
		bytes, err := leader.RSS()
		if err != nil {
			t.Fatal(err)
		}
		return bytes >> 20
	}
	has, before := index(follower, "raft_applied_index"), memory()
	if err := follower.Pause(); err != nil {
		t.Fatal(err)
	}
	ps := a.probe(t, 2, strings.Repeat("x", 32<<10), others...)
	until(t, "the leader's log begins after what the follower has", func() bool {
		return index(leader, "raft_last_snapshot_index") > has+trailing
	})
	ps.stop()
	ps = a.probe(t, 2, "v", others...)
	want, after, began := index(leader, "raft_applied_index"), memory(), time.Now()
	if err := follower.Resume(); err != nil {
		t.Fatal(err)
	}
	until(t, "the follower has caught up", func() bool { return index(follower, "raft_applied_index") >= want })
	t.Logf("fed from entry %d to %d within %v; the leader's memory went from %d to %d MiB", has, want, time.Since(began), before, after)
	if after > before+256 {
		t.Errorf("the leader's memory went from %d to %d MiB", before, after)
	}
	unharmed(t, ps, time.Second)
	a.stillLeads(t, leader, term)
}

func stalledLeader(t *testing.T, a *arena) {
	old, _ := a.leadership(t)
	ps := a.probe(t, 1, "v", a.Nodes...)
	disk := a.hostOf(old).Disk
	if err := disk.Slow(6*time.Second, time.Minute, time.Second); err != nil {
		t.Fatal(err)
	}
	until(t, "it says that its disk has stalled", func() bool {
		info, err := ask(old)
		return err == nil && strings.Contains(info["raft_disk"], "has stalled")
	})
	until(t, "another leads", func() bool { now := a.leader(); return now != nil && now != old })
	if err := disk.Fast(); err != nil {
		t.Fatal(err)
	}
	unharmed(t, ps, 3*time.Second)
	if now, term := a.leadership(t); now == old {
		t.Errorf("%s leads still, in term %s", now.Name, term)
	}
}

// fullDisks fills the leader's disk, and restarts the leader with the full disk. Then it fills all
// disks.
//
// Here the writes to the log's first file fail: the file is only reserved, and needs further
// blocks for its own upkeep. That the log has no room for its next file is tested in test/sim.
func fullDisks(t *testing.T, a *arena) {
	old, _ := a.leadership(t)
	ps := a.probe(t, 2, strings.Repeat("x", 64<<10), a.Others(old)...)
	defer func() {
		for _, n := range a.Nodes {
			a.hostOf(n).Disk.Free()
		}
	}()
	if err := a.hostOf(old).Disk.Fill(0); err != nil {
		t.Fatal(err)
	}
	until(t, "another leads", func() bool { now := a.leader(); return now != nil && now != old })
	saysFull := func() bool {
		info, err := ask(old)
		return err == nil && strings.Contains(info["raft_disk"], "full")
	}
	until(t, "it says that its disk is full", saysFull)
	if err := errors.Join(old.Kill(), old.Start()); err != nil {
		t.Fatal(err)
	}
	until(t, "it runs with a full disk", saysFull)
	unharmed(t, ps, 4*time.Second)

	ps = a.probe(t, 2, strings.Repeat("x", 64<<10), a.Nodes...)
	for _, n := range a.Others(old) {
		if err := a.hostOf(n).Disk.Fill(0); err != nil {
			t.Fatal(err)
		}
	}
	c := a.newClient(old)
	defer c.Close()
	until(t, "writes are refused", func() bool { _, out := c.Do("SET", "k", "v"); return out == consistency.Refused })
	longest, said := ps.stop()
	t.Logf("all disks are full: longest waits %v, %d commands not done", longest, len(said))
	for _, n := range a.Nodes {
		local, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer local.Close()
		if n != old { // which may not even know the leader, because it cannot store the term
			mixed, err := local.Pipeline([]string{"EXISTS", "k"}, []string{"SET", "k", "v"}, []string{"EXISTS", "k"})
			if err != nil || mixed[0] != mixed[2] || !strings.HasPrefix(fmt.Sprint(mixed[1]), "CLUSTERDOWN too many disks") {
				t.Errorf("a pipeline at %s is answered with %v, %v", n.Name, mixed, err)
			}
		}
		if replies, err := local.Pipeline([]string{"READONLY"}, []string{"EXISTS", "k"}); err != nil || len(replies) != 2 || replies[1] == nil {
			t.Errorf("a READONLY connection to %s reads %v, %v", n.Name, replies, err)
		}
	}
	for _, n := range a.Nodes {
		if err := a.hostOf(n).Disk.Free(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Must("SET", "k", "w"); err != nil {
		t.Error(err)
	}
	for _, n := range a.Nodes {
		if !n.Running() {
			t.Errorf("%s has ended", n.Name)
		}
	}
}

func noMajority(t *testing.T, a *arena) {
	left := a.Nodes[0]
	c := a.newClient(left)
	defer c.Close()
	if _, err := c.Must("SET", "kept", "before"); err != nil {
		t.Fatal(err)
	}
	local, err := left.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	until(t, "the write has come to "+left.Name, func() bool {
		replies, err := local.Pipeline([]string{"READONLY"}, []string{"GET", "kept"})
		return err == nil && replies[1] == "before"
	})
	if err := all(a.Others(left), (*harness.Node).Kill); err != nil {
		t.Fatal(err)
	}
	type answer struct {
		reply any
		err   error
		took  time.Duration
	}
	answers := map[string]chan answer{}
	for _, command := range []string{"GET kept", "SET kept never"} {
		answers[command] = make(chan answer, 1)
		go func() {
			began := time.Now()
			reply, err := left.Do(strings.Fields(command)...)
			answers[command] <- answer{reply, err, time.Since(began)}
		}()
	}
	began := time.Now()
	if reply, err := local.Do("GET", "kept"); reply != "before" {
		t.Errorf("a READONLY connection reads %v, %v after %v", reply, err, time.Since(began))
	}
	for command, answered := range answers {
		got := <-answered
		code, _, _ := strings.Cut(fmt.Sprint(got.err), " ")
		t.Logf("%s: %v after %v", command, got.err, got.took)
		if code != "CLUSTERDOWN" && (code != "UNCERTAIN" || command == "GET kept") || got.took < 2*time.Second || need.IsQuiet() && got.took > 8*time.Second {
			t.Errorf("%s says %v, %v after %v", command, got.reply, got.err, got.took)
		}
		if command == "SET kept never" && code == "CLUSTERDOWN" {
			defer func() {
				if value, err := c.Must("GET", "kept"); value != "before" {
					t.Errorf("a write that did not run has set %v, %v", value, err)
				}
			}()
		}
	}
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
}

// until waits half a minute at most until something is true.
func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not in half a minute: %s", what)
		}
	}
}
