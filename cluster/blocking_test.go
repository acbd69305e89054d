package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// absence is how long the leader keeps the blocked clients of a node that it does not hear.
const absence = 1500 * time.Millisecond

// A client waits at a node that has just been started, and is not registered yet. It hears of the next element like any
// other client.
func TestWaitAtNewNode(t *testing.T) { synctest.Test(t, testWaitAtNewNode) }

func testWaitAtNewNode(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.stop(2)
	c.start(2)
	answer := make(chan string, 1)
	go func() {
		reply, err := c.nodes[2].Await(context.Background(), 1, call("BLPOP q 0"))
		answer <- fmt.Sprint(string(reply), err)
	}()
	for len(c.nodes[0].machine.Waiters()) == 0 {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(2 * absence) // the leader does not take the client for gone
	c.write(0, "RPUSH q x")
	select {
	case got := <-answer:
		if got != "*2\r\n$1\r\nq\r\n$1\r\nx\r\n<nil>" {
			t.Errorf("got %q", got)
		}
	case <-time.After(3 * time.Second):
		t.Error("the client still waits")
	}
}

// The leader asks each non-voter whether it has caught up, and waits for one that hangs. It still looks for the clients
// of dead nodes on time, or they would take elements with them.
func TestHungNonVoterKeepsNoWaiters(t *testing.T) { synctest.Test(t, testHungNonVoterKeepsNoWaiters) }

func testHungNonVoterKeepsNoWaiters(t *testing.T) {
	c := newCluster(t, 5, undisturbed)
	c.lead(0)
	n := c.nodes[0]
	c.lan.SetHeld("10.0.0.5", true)
	defer c.lan.SetHeld("10.0.0.5", false)
	if err := n.group.Raft().DemoteVoter("n5", 0, longElectionTimeout).Error(); err != nil {
		t.Fatal(err)
	}
	go c.nodes[1].Await(t.Context(), 1, call("BLPOP q 0"))
	for len(n.machine.Waiters()) == 0 {
		time.Sleep(time.Millisecond)
	}
	c.nodes[1].fail(errors.New("crash"))
	time.Sleep(bus.QueryTimeout - 100*time.Millisecond) // less than one wait for the non-voter
	if len(n.machine.Waiters()) > 0 {
		t.Error("the client of a dead node still waits")
	}
}

// A node leads again after a while. What it knew about absent nodes is out of date, so clients keep their place.
func TestOldAbsenceDoesNotCount(t *testing.T) { synctest.Test(t, testOldAbsenceDoesNotCount) }

func testOldAbsenceDoesNotCount(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	leader := c.leader()
	n := c.nodes[leader]
	go c.nodes[(leader+1)%3].Await(t.Context(), 1, call("BLPOP q 0"))
	c.eventually(func() error {
		if len(n.machine.Waiters()) == 0 {
			return errors.New("nobody waits")
		}
		return nil
	})
	time.Sleep(absence / 2) // until the leader knows that the client's node is there
	before := n.machine.Index()
	c.lead((leader + 2) % 3)
	time.Sleep(absence + 100*time.Millisecond)
	c.lead(leader)
	time.Sleep(absence / 2)
	if after := n.machine.Index(); after != before {
		t.Errorf("%d more entries: the client was dropped and asked again", after-before)
	}
}

// Any number of connections may ask for the answers to an agent's clients. Only the last one gets them: each answer can be
// long, and the log would have to wait.
func TestOneConnectionHearsAnswers(t *testing.T) { synctest.Test(t, testOneConnectionHearsAnswers) }

func testOneConnectionHearsAnswers(t *testing.T) {
	c := newCluster(t, 1, nil)
	n, heard := c.nodes[0], []int{0, 0, 0}
	var stops []func()
	for i := range heard {
		stops = append(stops, n.AnswersFor(7, func(uint64, fsm.Reply) { heard[i]++ }))
	}
	n.waiters.TellServed([]fsm.ServedWaiter{{Origin: 7}}, false)
	stops[0]()
	n.waiters.TellServed([]fsm.ServedWaiter{{Origin: 7}}, false)
	stops[2]()
	n.waiters.TellServed([]fsm.ServedWaiter{{Origin: 7}}, false)
	if fmt.Sprint(heard) != "[0 0 2]" {
		t.Errorf("the connections have heard %v answers", heard)
	}
}

// A client at another node gets a long element. The leader does not send that over the link, which is for short messages
// and would break.
func TestLongAnswer(t *testing.T) { synctest.Test(t, testLongAnswer) }

func testLongAnswer(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.leader()
	n, other := c.nodes[leader], c.nodes[(leader+1)%3]
	answer := make(chan int, 1)
	go func() {
		reply, _ := other.Await(t.Context(), 1, call("BLPOP q 0"))
		answer <- len(reply)
	}()
	c.eventually(func() error {
		if len(n.machine.Waiters()) == 0 {
			return errors.New("nobody waits")
		}
		return nil
	})
	link := n.peers.Link(other.env.NodeID)
	c.write(leader, "RPUSH q "+strings.Repeat("x", 2<<20))
	if got := <-answer; got < 2<<20 {
		t.Errorf("the client gets %d bytes", got)
	}
	broken := make(chan error, 1)
	link.Send(rpc.Listening, nil, func(_ []byte, err error) { broken <- err })
	if err := <-broken; err != nil {
		t.Errorf("the link is broken: %v", err)
	}
}
