package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// echo answers a message with itself and the name of its node. It keeps what it has received.
type echo struct {
	node     string
	mu       sync.Mutex
	received []string
}

func (e *echo) Receive(message []byte, _ status.Position) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.received = append(e.received, string(message))
	return []byte(e.node + " " + string(message))
}

func (e *echo) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.received)
}

func (*echo) Events(uint64, []fsm.Event)        {}
func (*echo) Missed(status.Position, time.Time) {}
func (*echo) Skipped(uint64)                    {}
func (*echo) WatchScript() fsm.ScriptWatcher    { return nil }
func (*echo) Changed(uint64, []string, bool)    {}
func (*echo) Took(string, time.Duration)        {}

// Messages that are sent at the same time share RPCs. Each sender gets the answers to its own
// messages, and every node receives them in their order.
func TestBroadcastsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { testBroadcasts(t, fsm.LatestVersion) })
}

// During an upgrade, nodes of version 1 get each message in an RPC of its own.
func TestBroadcastsToEarlierVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { testBroadcasts(t, fsm.Version1) })
}

func testBroadcasts(t *testing.T, version fsm.Version) {
	c := newCluster(t, 3, undisturbed)
	links := c.nodes[0].peers.Links([]string{"n2", "n3"})
	for _, l := range links {
		l.Peer.MaxSupported = uint64(version)
	}
	var nodes []*echo
	for i, n := range c.nodes {
		nodes = append(nodes, &echo{node: fmt.Sprint("n", i+1)})
		n.Listen(nodes[i])
	}
	const senders, messages = 20, 30
	var sending sync.WaitGroup
	for sender := range senders {
		sending.Go(func() {
			for i := range messages {
				message := fmt.Sprintf("%d:%d:%s", sender, i, strings.Repeat("x", sender*i*100))
				answers := c.nodes[0].Broadcast(context.Background(), []byte(message))
				var got []string
				for _, answer := range answers {
					got = append(got, string(answer))
				}
				slices.Sort(got)
				want := []string{"n1 " + message, "n2 " + message, "n3 " + message}
				if !slices.Equal(got, want) {
					t.Errorf("the answers to %.10q: %.40q", message, got)
				}
			}
		})
	}
	sending.Wait()

	for i, node := range nodes {
		c.eventually(func() error {
			if received := node.count(); received < senders*messages {
				return fmt.Errorf("n%d has received %d messages", i+1, received)
			}
			return nil
		})
		next := map[string]int{}
		for _, message := range node.received {
			parts := strings.Split(message, ":")
			if parts[1] != fmt.Sprint(next[parts[0]]) {
				t.Fatalf("%s received message %s of sender %s, want %d", node.node, parts[1], parts[0], next[parts[0]])
			}
			next[parts[0]]++
		}
		if len(node.received) != senders*messages {
			t.Errorf("%s received %d messages", node.node, len(node.received))
		}
	}
}

// slowEcho receives no message until release is closed.
type slowEcho struct {
	echo
	release chan struct{}
}

func (e *slowEcho) Receive(message []byte, at status.Position) []byte {
	<-e.release
	return e.echo.Receive(message, at)
}

// A client can make messages slow, with patterns. They travel on the same links as the RPCs of reads and writes,
// and must not hold those up. Later the messages arrive in their order.
func TestSlowMessagesStopNoCommands(t *testing.T) { synctest.Test(t, testSlowMessagesStopNoCommands) }

func testSlowMessagesStopNoCommands(t *testing.T) {
	c := newCluster(t, 3, nil)
	release := make(chan struct{})
	free := sync.OnceFunc(func() { close(release) })
	defer free()
	leader := c.leader()
	listeners := []*slowEcho{{release: release}, {release: release}}
	for i, l := range listeners {
		c.nodes[(leader+1+i)%3].Listen(l)
	}
	want := []string{"first", "second", "third"}
	for _, message := range want {
		c.nodes[leader].Broadcast(t.Context(), []byte(message))
	}
	for i := range c.nodes {
		c.write(i, "INCR visits")
		if got := c.read(i, "EXISTS visits"); got != ":1\r\n" {
			t.Errorf("n%d: got %q", i+1, got)
		}
	}
	free()
	for _, l := range listeners {
		c.eventually(func() error {
			l.mu.Lock()
			defer l.mu.Unlock()
			if !slices.Equal(l.received, want) {
				return fmt.Errorf("got %q, want %q", l.received, want)
			}
			return nil
		})
	}
}
