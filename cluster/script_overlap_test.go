package cluster

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// loop runs a script that counts to a number and increments a key, and returns the reply.
func (c *testCluster) loop(at, to int) string {
	args := [][]byte{[]byte("EVAL"), []byte("for i=1,ARGV[1] do end return redis.call('incr', 'n')"), []byte("0"), fmt.Append(nil, to)}
	replies, err := c.nodes[at].Write(c.t.Context(), []fsm.Request{{Calls: []fsm.Call{{Args: args}}}}, 1)
	if err != nil {
		c.t.Errorf("a script at node %d: %v", at, err)
		return ""
	}
	return string(replies[0])
}

// unapplied returns how many entries the leader has appended and not applied.
func (c *testCluster) unapplied(leader int) uint64 {
	n := c.nodes[leader]
	return n.group.Raft().LastIndex() - n.machine.Index()
}

// A short script takes one round trip at every node, however many others are in flight, and again soon after a slow one.
func TestShortScriptsOverlap(t *testing.T) { synctest.Test(t, testShortScriptsOverlap) }

func testShortScriptsOverlap(t *testing.T) {
	c := newZones(t, undisturbed)
	c.loop(0, 200_000)
	time.Sleep(outbox.SlowScriptPeriod)
	plain := steadily(3*time.Millisecond, func(i int) { c.write(i%3, "INCR n") })
	scripted := steadily(3*time.Millisecond, func(i int) { c.loop(i%3, 10) })
	if scripted > plain+oneWay {
		t.Errorf("a script takes up to %v, and a plain write %v", scripted, plain)
	}
}

// When a script that has been short turns slow, the entries in flight do not run it again, and then none overlaps with it.
// Each call still runs exactly once.
func TestSlowScriptsDoNotQueue(t *testing.T) { synctest.Test(t, testSlowScriptsDoNotQueue) }

func testSlowScriptsDoNotQueue(t *testing.T) {
	const calls = 40
	c := newZones(t, undisturbed)
	leader := c.leader()
	steadily(3*time.Millisecond, func(i int) { c.loop(i%3, 10) })
	c.write(leader, "DEL n")

	var running sync.WaitGroup
	defer running.Wait()
	for i := range calls {
		running.Go(func() {
			time.Sleep(time.Duration(i) * 2 * time.Millisecond)
			c.loop(i%3, 200_000)
		})
	}
	m := c.nodes[leader].machine
	most := uint64(0)
	for !m.HasSlowScripts() {
		most = max(most, c.unapplied(leader))
		time.Sleep(100 * time.Microsecond)
	}
	if most < 2 {
		t.Errorf("at most %d entries were in flight, so the test proves nothing", most)
	}
	count := func() string {
		replies, _ := m.Read(m.Clock(), 1, []fsm.Call{{Args: [][]byte{[]byte("GET"), []byte("n")}}})
		return string(replies[0])
	}
	first, inFlight := count(), c.nodes[leader].group.Raft().LastIndex()
	for m.Index() < inFlight {
		time.Sleep(100 * time.Microsecond)
	}
	if got := count(); got != first {
		t.Errorf("the entries behind a slow one have counted from %q to %q", first, got)
	}
	for want := string(fsm.BulkString(fmt.Sprint(calls))); count() != want && !t.Failed(); time.Sleep(time.Millisecond) {
		if waiting := c.unapplied(leader); waiting > 1 {
			t.Errorf("%d entries wait to be applied", waiting)
		}
	}
	running.Wait()
	if got, want := c.read(leader, "GET n"), string(fsm.BulkString(fmt.Sprint(calls))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
