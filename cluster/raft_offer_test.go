package cluster

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/virtual"
)

// A follower answers a write long before the leader hears that it is stored, and every node's next read sees it.
func TestReadsSeeEarlyAnswers(t *testing.T) { synctest.Test(t, testReadsSeeEarlyAnswers) }

func testReadsSeeEarlyAnswers(t *testing.T) {
	c := newZones(t, undisturbed)
	leader := c.leader()
	follower := (leader + 1) % 3
	host := func(i int) string { return strings.Split(c.bus[i%3], ":")[0] }
	c.lan.SetLatency(10*oneWay, virtual.Wire{From: host(follower), To: host(leader)}, virtual.Wire{From: host(leader), To: host(leader + 2)})
	c.stall((leader + 2) % 3) // or it would have the entry by the time that its read index comes
	for i := range 20 {
		c.write(follower, fmt.Sprint("SET k ", i))
		var reads sync.WaitGroup
		for at := range c.nodes {
			reads.Go(func() {
				if got, want := c.read(at, "GET k"), string(fsm.BulkString(fmt.Sprint(i))); got != want {
					t.Errorf("n%d: got %q, want %q", at+1, got, want)
				}
			})
		}
		reads.Wait()
	}
}

// With slow disks too, a follower has applied its write when it answers, so it did not wait for the leader.
func TestOffersWithSlowDisks(t *testing.T) { synctest.Test(t, testOffersWithSlowDisks) }

func testOffersWithSlowDisks(t *testing.T) {
	c := newZones(t, undisturbed)
	leader := c.leader()
	follower := (leader + 1) % 3
	early := 0
	for i := range 10 {
		c.nodes[leader].distance.SetQuorumWrite(time.Second)
		c.nodes[leader].distance.Update()
		c.write(follower, fmt.Sprint("SET k", i, " v"))
		if keys, _ := c.nodes[follower].machine.Keys(0); keys == i+1 {
			early++
		}
		time.Sleep(2 * longestTrip)
	}
	if early < 8 { // an entry can wait behind the empty request to a follower that has just become idle
		t.Errorf("the follower had applied %d of 10 writes", early)
	}
}
