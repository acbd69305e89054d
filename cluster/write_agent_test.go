package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// testAgent sends requests with its own ids, like package agent.
type testAgent struct {
	c           *testCluster
	incarnation uint64
	next        uint64 // number of the next request
}

// register registers the agent through a node. It may do that again, as after a lost answer.
func (a *testAgent) register(i int) {
	a.c.t.Helper()
	incarnation, err := a.c.nodes[i].RegisterAgent(context.Background(), "a", "default")
	if err != nil {
		a.c.t.Fatal(err)
	}
	a.incarnation, a.next = incarnation, 1
}

// group gives the next numbers to the requests of a pipeline.
func (a *testAgent) group(pipeline string) fsm.AgentGroup {
	g := fsm.AgentGroup{Agent: "a", Incarnation: a.incarnation, LowWater: a.next - 1}
	for _, r := range groupOf(pipeline) {
		r.Read = false // as in package agent: the log keeps the replies to reads, too
		g.Requests, g.Numbers = append(g.Requests, r), append(g.Numbers, a.next)
		a.next++
	}
	return g
}

func (a *testAgent) send(i int, g fsm.AgentGroup) (string, error) {
	replies, err := a.c.nodes[i].WriteForAgent(context.Background(), g, 1<<20)
	return joined(replies), err
}

// An agent sends requests to several nodes, because it gets no answer. They count once, and the answer is
// always the same.
func TestAgentRequestsCountOnce(t *testing.T) { synctest.Test(t, testAgentRequestsCountOnce) }

func testAgentRequestsCountOnce(t *testing.T) {
	c := newCluster(t, 3, nil)
	a := &testAgent{c: c}
	a.register(0)
	first, second := a.group("INCR k; get k; INCR k; get k"), a.group("INCR k")
	for _, test := range []struct {
		g    fsm.AgentGroup
		want string
	}{{first, ":1 $1 1 :2 $1 2"}, {second, ":3"}} {
		for i := range c.nodes {
			if got, err := a.send(i, test.g); got != test.want || err != nil {
				t.Errorf("through n%d: got %q, %v; want %q", i+1, got, err, test.want)
			}
			test.g.Again = true
		}
	}
	// The agent has said that it has these replies. So this is a packet that was late.
	a.send(1, first)
	if got := c.read(2, "GET k"); got != "$1\r\n3\r\n" {
		t.Errorf("the counter is %q", got)
	}
}

// An agent registers through the next node if it gets no answer. The first node may still be at it.
func TestAgentRegistersTwice(t *testing.T) { synctest.Test(t, testAgentRegistersTwice) }

func testAgentRegistersTwice(t *testing.T) {
	c := newCluster(t, 3, nil)
	a := &testAgent{c: c}
	a.register(0)
	g := a.group("INCR k")
	a.register(1)
	if got, err := a.send(2, g); got != ":1" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// Requests of an agent that has been forgotten never run, wherever they were meanwhile.
func TestForgottenAgent(t *testing.T) { synctest.Test(t, testForgottenAgent) }

func testForgottenAgent(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	a := &testAgent{c: c}
	a.register(0)
	a.send(0, a.group("SET k before"))
	late := a.group("SET k after")
	if err := c.nodes[1].ForgetAgent(context.Background(), "a"); err != nil {
		t.Fatal(err)
	}
	for i := range c.nodes {
		if _, err := a.send(i, late); err != ErrForgotten {
			t.Errorf("n%d answers %v", i+1, err)
		}
	}
	// A node passes it on, because it has not applied the departure yet.
	section := fsm.Section{Incarnation: late.Incarnation, Count: 1, Requests: fsm.AppendRequest(nil, late.Numbers[0], late.Requests[0])}
	done := make(chan error, 1)
	c.nodes[0].writer.Submit(c.nodes[0].Status().LeaderID, outbox.Batch{Section: section}, late.Numbers, func(_ outbox.Answer, err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	a.register(2)
	if got, err := a.send(0, a.group("get k")); got != "$6 before" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// Nobody can use the ids of another agent, or of a node.
func TestIdsOfOthers(t *testing.T) { synctest.Test(t, testIdsOfOthers) }

func testIdsOfOthers(t *testing.T) {
	c := newCluster(t, 3, nil)
	a := &testAgent{c: c}
	a.register(0)
	if _, err := c.nodes[1].RegisterAgent(context.Background(), "b", "default"); err != nil {
		t.Fatal(err)
	}
	stolen, ofNode := a.group("INCR k"), a.group("INCR k")
	stolen.Agent, ofNode.Incarnation = "b", c.nodes[0].machine.RegisteredNodes()["n1"]
	for _, g := range []fsm.AgentGroup{stolen, ofNode} {
		if got, err := a.send(0, g); err != ErrForgotten {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

// Somebody who speaks like an agent may send any requests, and say that he has sent them before. No entry holds the nodes
// for long.
func TestHostileAgentRequests(t *testing.T) { synctest.Test(t, testHostileAgentRequests) }

func testHostileAgentRequests(t *testing.T) {
	c := newCluster(t, 1, nil)
	n, a := c.nodes[0], &testAgent{c: c}
	a.register(0)
	c.write(0, "RPUSH l a b")
	for _, test := range []struct {
		what, line string
		read       bool
		count      int
		want       string // the last reply
		entries    uint64 // at least
	}{
		{"slow reads", "LRANGE l 0 -1", true, 20, "*2 $1 a $1 b", 20},
		{"long writes", "SET k " + strings.Repeat("v", 300<<10), false, 10, "+OK", 3},
		{"long replies", "GET k", true, 300, "-UNCERTAIN the command was applied, but its reply was left out: too many long replies came at the same time", 50},
		{"a long value", "SETRANGE long 40000000 x", false, 1, ":40000001", 1},
		{"one reply that is longer than all should be", "GETDEL long", false, 1, "$40000001 " + strings.Repeat("\x00", 40_000_000) + "x", 1},
		{"a request that no entry can hold", "SET k " + strings.Repeat("v", 49<<20), false, 1, "-ERR request of 51380240 bytes exceeds the 50331648 bytes that one log entry can hold", 0},
	} {
		g := a.group(strings.TrimSuffix(strings.Repeat(test.line+";", test.count), ";"))
		for i := range g.Requests {
			g.Requests[i].Read = test.read
		}
		g.Again = true
		before := n.machine.Index()
		replies, err := n.WriteForAgent(context.Background(), g, 1<<20)
		if err != nil || len(replies) != test.count {
			t.Errorf("%s: %d replies, %v", test.what, len(replies), err)
			continue
		}
		if got := joined(replies[len(replies)-1:]); got != test.want {
			t.Errorf("%s: got %.200q", test.what, got)
		}
		if entries := n.machine.Index() - before; entries < test.entries {
			t.Errorf("%s: %d entries", test.what, entries)
		}
	}
}

// Requests behind much work are deferred. An agent that has sent them before gets no answer to those behind them: they have
// not run either.
func TestAgentRequestsDeferred(t *testing.T) { synctest.Test(t, testAgentRequestsDeferred) }

func testAgentRequestsDeferred(t *testing.T) {
	c := newCluster(t, 1, nil)
	a := &testAgent{c: c}
	a.register(0)
	members := make([]string, 10_000)
	for i := range members {
		members[i] = fmt.Sprint(i)
	}
	c.write(0, "SADD s "+strings.Join(members, " "))
	g := a.group("INCR n; SUNIONSTORE d" + strings.Repeat(" s", 10) + "; INCR n; LRANGE l 0 -1; INCR n")
	g.Requests[3].Read, g.Again = true, true // a slow read, which has an entry of its own
	deferred := strings.TrimSpace(string(fsm.ErrorReply(fsm.ErrPutOff)))
	if got, err := a.send(0, g); got != ":1 :10000 "+deferred || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got := c.read(0, "GET n"); got != "$1\r\n1\r\n" {
		t.Errorf("the counter is %q", got)
	}
}

// An entry without requests does not wait for the next write, even if it comes while the leader waits for more
// clients to share an entry with.
func TestControlAfterWrite(t *testing.T) { synctest.Test(t, testControlAfterWrite) }

func testControlAfterWrite(t *testing.T) {
	c := newCluster(t, 3, nil)
	begun := time.Now()
	for i := range 100 {
		c.write(c.leader(), "SET k v")
		name := fmt.Sprint(i)
		if _, err := c.nodes[i%3].RegisterAgent(context.Background(), name, "default"); err != nil {
			t.Fatal(err)
		}
		c.eventually(func() error { return c.nodes[i%3].ForgetAgent(context.Background(), name) }) // the leader may change
	}
	if took := time.Since(begun); took > 40*time.Second {
		t.Errorf("100 agents came and went in %v", took)
	}
	c.same()
}

// Clients can write while very many agents come and go.
func TestWritesBetweenAgents(t *testing.T) { synctest.Test(t, testWritesBetweenAgents) }

func testWritesBetweenAgents(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	leader := c.leader()
	var agents sync.WaitGroup
	stop := make(chan struct{})
	defer agents.Wait()
	defer close(stop)
	for range 50 {
		agents.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					c.nodes[leader].proposer.ProposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, "agent:x") })
				}
			}
		})
	}
	begun := time.Now()
	for range 20 {
		if _, err := c.nodes[leader].Write(t.Context(), groupOf("SET k v"), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(begun); took > 10*time.Second {
		t.Errorf("20 writes took %v", took)
	}
}

// After a restore or a rollback, an agent's incarnation lies beyond the end of the log. It hears that it has to register again.
func TestAgentFromTheFuture(t *testing.T) { synctest.Test(t, testAgentFromTheFuture) }

func testAgentFromTheFuture(t *testing.T) {
	for i, n := range newCluster(t, 3, undisturbed).nodes {
		if err := n.CheckAgent(t.Context(), "a", 1_000_000); err != ErrForgotten {
			t.Errorf("n%d answers %v", i+1, err)
		}
	}
}

// A node that leads again does not forget an agent that has written through other leaders meanwhile.
func TestAgentOutlivesReturningLeader(t *testing.T) {
	synctest.Test(t, testAgentOutlivesReturningLeader)
}

func testAgentOutlivesReturningLeader(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	a := &testAgent{c: c}
	a.register(0)
	for _, leader := range []int{0, 1, 1, 1, 0} {
		if n := c.nodes[leader]; !n.leader.IsSelf() {
			if err := n.Lead(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(20 * time.Second) // a third of an agent's lifetime
		if _, err := a.send(leader, a.group("INCR n")); err != nil {
			t.Fatalf("at n%d: %v", leader+1, err)
		}
	}
}

// A touch policy does not let a read of a chain run ahead of its predecessor.
func TestChainedReadNeedsLog(t *testing.T) { synctest.Test(t, testChainedReadNeedsLog) }

func testChainedReadNeedsLog(t *testing.T) {
	c := newCluster(t, 1, nil)
	a := &testAgent{c: c}
	a.register(0)
	c.write(0, "POLICY SET k touch 10%")
	lost, read := a.group("SET k v"), a.group("get k")
	var outcome fsm.Fate
	read.LowWater = lost.LowWater
	read.Requests[0].Behind, read.Requests[0].Fate = 1, &outcome
	if got, err := a.send(0, read); err != nil || outcome != fsm.FateDeferred {
		t.Errorf("got %q, %v", got, err)
	}
}
