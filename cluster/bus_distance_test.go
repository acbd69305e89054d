package cluster

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// The virtual network takes once to twice oneWay for each packet.
const (
	oneWay      = 5 * time.Millisecond
	longestTrip = 4 * oneWay
)

// newZones returns a cluster whose nodes know that they are far apart.
func newZones(t *testing.T, alter func(*Config)) *testCluster {
	c := newSite(t)
	c.lan.Level(oneWay)
	c.form(3, alter)
	time.Sleep(5 * time.Second)
	return c
}

// steadily starts a function at an interval for two seconds, whether or not the earlier calls have ended. It returns the longest
// time that one of them took in the second half.
func steadily(interval time.Duration, f func(i int)) (longest time.Duration) {
	var mu sync.Mutex
	var running sync.WaitGroup
	for i, begun := 0, time.Now(); time.Since(begun) < 2*time.Second; i++ {
		running.Go(func() {
			start := time.Now()
			f(i)
			mu.Lock()
			defer mu.Unlock()
			if start.Sub(begun) > time.Second {
				longest = max(longest, time.Since(start))
			}
		})
		time.Sleep(interval)
	}
	running.Wait()
	return longest
}

// While all nodes read and write, each read and each write takes one round trip everywhere.
func TestRoundTripsAcrossZones(t *testing.T) { synctest.Test(t, testRoundTripsAcrossZones) }

func testRoundTripsAcrossZones(t *testing.T) {
	c := newZones(t, undisturbed)
	leader := c.leader()
	var running sync.WaitGroup
	measure := func(what string, at int, interval time.Duration, f func(int)) {
		running.Go(func() {
			if got := steadily(interval, f); got > longestTrip {
				t.Errorf("%s at n%d took %v, more than a round trip; n%d leads", what, at+1, got, leader+1)
			}
		})
	}
	for at := range c.nodes {
		measure("a write", at, 17*time.Millisecond, func(i int) { c.write(at, fmt.Sprint("SET k ", i)) })
		measure("a read", at, 3*time.Millisecond, func(int) { c.read(at, "GET k") })
	}
	running.Wait()
	c.same()
}

// Where an fsync takes longer than a round trip, entries do not queue at the disks: a write waits for its own entry and little more.
func TestSlowDisksAcrossZones(t *testing.T) { synctest.Test(t, testSlowDisksAcrossZones) }

func testSlowDisksAcrossZones(t *testing.T) {
	const fsync = 30 * time.Millisecond
	c := newZones(t, func(config *Config) { config.DigestInterval = 0 })
	c.disk.Pace.Store(int64(fsync))
	leader := c.leader()
	write := func(i int) { c.write(leader, fmt.Sprint("SET k ", i)) }
	steadily(2*time.Millisecond, write) // the leader learns how slow the disks are
	if got := steadily(2*time.Millisecond, write); got > 3*(fsync+longestTrip) {
		t.Errorf("a write took %v", got)
	}
}

// However many commands come, entries are evenly spaced, so none waits long and the disks have a bounded number of fsyncs.
func TestEntriesAreSpaced(t *testing.T) { synctest.Test(t, testEntriesAreSpaced) }

func testEntriesAreSpaced(t *testing.T) {
	const spacing = 1200 * time.Microsecond // what an entry costs the leader of a usual machine
	// The window has 14 entries or more, two of which may come early. So it can fill up before the slowest round trip ends.
	const longestWait = spacing + longestTrip - 12*spacing
	c := newZones(t, undisturbed)
	leader := c.leader()
	before := c.nodes[leader].machine.Index()
	longest := steadily(spacing/5, func(int) { c.write(leader, "INCR n") })
	if entries := c.nodes[leader].machine.Index() - before; entries > 1680 || longest > longestWait+longestTrip {
		t.Errorf("%d entries in two seconds, and a write took %v", entries, longest)
	}
}

// When the nodes turn out to be near, the next request to a follower is the last of its pipeline. An entry that is appended
// during that request follows it at once, and does not wait for raft's timer, which takes 50 ms or more. The scheduler decides
// which of raft's goroutines sees the end first, so the test ends many pipelines.
func TestNoPauseWhenOverlapEnds(t *testing.T) { synctest.Test(t, testNoPauseWhenOverlapEnds) }

func testNoPauseWhenOverlapEnds(t *testing.T) {
	const near = 100 * time.Microsecond
	c := newZones(t, undisturbed)
	n := c.nodes[c.leader()]
	c.lan.Level(near)
	time.Sleep(longestTrip) // until the slow packets have arrived
	commit := func() {
		t.Helper()
		began := time.Now()
		if err := n.group.Raft().Barrier(0).Error(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 25*time.Millisecond {
			t.Fatalf("an entry took %v", took)
		}
	}
	for range 100 {
		n.distance.Set(longestTrip)
		commit() // raft opens the pipelines
		time.Sleep(longestTrip)
		n.distance.Set(near)
		n.group.Raft().Barrier(0)
		time.Sleep(near)
		commit()
	}
}

// A distant follower answers from its own copy if that is current, and never if it is not.
func TestDistantFollowerReads(t *testing.T) { synctest.Test(t, testDistantFollowerReads) }

func testDistantFollowerReads(t *testing.T) {
	c := newZones(t, undisturbed)
	leader := c.leader()
	follower := (leader + 1) % 3
	for i := range 20 {
		c.write(leader, fmt.Sprint("SET k ", i))
		if got, want := c.read(follower, "GET k"), string(fsm.BulkString(fmt.Sprint(i))); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	time.Sleep(time.Second)
	before := c.nodes[follower].Status().Counts.Hits
	c.read(follower, "GET k")
	if got := c.nodes[follower].Status().Counts.Hits - before; got != 1 {
		t.Errorf("the follower has run %d reads, want 1", got)
	}
}

// Each increment counts once while entries overlap, whatever interrupts that: long entries, cuts, restarts, another leader or a
// shorter way.
func TestOverlapUnderFaults(t *testing.T) { synctest.Test(t, testOverlapUnderFaults) }

func testOverlapUnderFaults(t *testing.T) {
	c := newZones(t, nil)
	dice := rand.New(rand.NewPCG(need.Seed(t), 2))
	host := func(i int) string { return strings.Split(c.bus[i], ":")[0] }
	long := fsm.Call{Args: [][]byte{[]byte("SET"), []byte("long"), bytes.Repeat([]byte("x"), maxAppendBytes)}}
	faults := []func(other int){
		func(int) { c.nodes[0].Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{long}}}, 1) },
		func(other int) { c.nodes[other].Lead(t.Context()) },
		func(other int) {
			c.stop(other)
			c.start(other)
		},
		func(other int) {
			c.lan.SetHeld(host(other), true)
			time.Sleep(time.Duration(dice.IntN(3000)) * time.Millisecond)
			c.lan.SetHeld(host(other), false)
		},
	}
	faults = append(faults, faults...)
	dice.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	faults = append(faults, func(int) { c.lan.Level(40 * time.Microsecond) })
	var mu sync.Mutex
	replies := map[string]bool{}
	for _, fault := range faults {
		var running sync.WaitGroup
		running.Go(func() {
			steadily(5*time.Millisecond, func(int) {
				reply := c.write(0, "INCR n")
				mu.Lock()
				defer mu.Unlock()
				if replies[reply] {
					t.Errorf("two increments were answered %q", reply)
				}
				replies[reply] = true
			})
		})
		time.Sleep(500 * time.Millisecond)
		fault(1 + dice.IntN(2))
		running.Wait()
		c.ready()
	}
	if got, want := c.read(1, "GET n"), string(fsm.BulkString(fmt.Sprint(len(replies)))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	c.same()
	for i, n := range c.nodes {
		if plan := n.distance.Plan(); plan.Distant {
			t.Errorf("n%d overlaps messages on a short way: %+v", i+1, plan)
		}
	}
}
