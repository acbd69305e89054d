//go:build long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// hears reads a message from a subscriber's connection.
func hears(t *testing.T, c *harness.Conn) string {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	reply, err := c.Receive()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(reply)
}

// awaitSubscribers waits until every node counts all subscribers of a channel. A ready follower may
// still lack its link to the other follower, which would miss its messages.
func awaitSubscribers(t *testing.T, c *harness.Cluster, channel string, want int) {
	t.Helper()
	for _, n := range c.Nodes {
		wait.For(t, func() error {
			if got, err := n.Do("PUBSUB", "NUMSUB", channel); fmt.Sprint(got) != fmt.Sprintf("[%s %d]", channel, want) {
				return fmt.Errorf("PUBSUB NUMSUB at %s: got %v, %v, want %d", n, got, err, want)
			}
			return nil
		})
	}
}

// undercounted reports whether PUBLISH has left out subscribers after its node's wait for the others, 200 ms, may have
// ended. Those subscribers still get the message.
func undercounted(t *testing.T, got, want any, began time.Time) bool {
	t.Helper()
	count, ok := got.(int64)
	all, _ := want.(int64)
	if took := time.Since(began); ok && count < all && took >= 200*time.Millisecond {
		need.TooSlow(t, "PUBLISH has counted %d of %d subscribers after %v", count, all, took)
		return true
	}
	return false
}

// A message published on one node or agent reaches the subscribers of all, in order. Events of keys
// are the same everywhere: a key expires once and on time, although no client touches it.
func TestPubSub(t *testing.T) {
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	servers := append(slices.Clone(c.Nodes), agent, agent)
	var subscribers []*harness.Conn
	for _, n := range servers {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		subscribers = append(subscribers, conn)
		suite.Do(t, conn, "SUBSCRIBE", "news", "__keyevent@0__:expired")
		hears(t, conn) // confirms the second subscription
	}
	awaitSubscribers(t, c, "news", len(subscribers))
	heard := 0
	hearFirst := func(count int) {
		for ; heard < count; heard++ {
			for i, conn := range subscribers {
				if got, want := hears(t, conn), fmt.Sprintf("[message news %d]", heard); got != want {
					t.Fatalf("subscriber %d: got %s, want %s", i+1, got, want)
				}
			}
		}
	}
	began := time.Now()
	for i := range 30 {
		from := servers[i%5]
		reply, err := from.Do("PUBLISH", "news", fmt.Sprint(i))
		if undercounted(t, reply, int64(5), began) {
			hearFirst(i + 1) // or the next message, from another node, could overtake it
		} else if err != nil || reply != int64(5) {
			t.Fatalf("PUBLISH at %s: %v, %v", from.Name, reply, err)
		}
	}
	hearFirst(30)
	awaitSubscribers(t, c, "news", len(subscribers))

	if _, err := c.Nodes[0].Do("CONFIG", "SET", "notify-keyspace-events", "Ex"); err != nil {
		t.Fatal(err)
	}
	const ttl = 300 * time.Millisecond
	if _, err := c.Nodes[1].Do("SET", "session", "v", "PX", fmt.Sprint(ttl.Milliseconds())); err != nil {
		t.Fatal(err)
	}
	set := time.Now()
	for i, conn := range subscribers {
		if got := hears(t, conn); got != "[message __keyevent@0__:expired session]" {
			t.Errorf("n%d: %s", i+1, got)
		}
		if late := time.Since(set) - ttl; late > 500*time.Millisecond {
			need.TooSlow(t, "n%d hears of the expiry %v late", i+1, late)
		}
	}
	for i, conn := range subscribers { // the event comes only once
		suite.Do(t, conn, "SUBSCRIBE", "end")
		if _, err := servers[i].Do("PUBLISH", "end", "x"); err != nil {
			t.Fatal(err)
		}
	}
	suite.Agree(t, c)
}

// The messages of a pipeline travel together. Each gets its own reply, and all keep their place among the other commands.
func TestPipelineOfMessages(t *testing.T) {
	c := suite.Start(t)
	servers := append(slices.Clone(c.Nodes), suite.StartAgent(t, c, 1))
	dial := func(n *harness.Node) *harness.Conn {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	var subscribers []*harness.Conn
	for _, n := range servers {
		subscribers = append(subscribers, dial(n))
		suite.Do(t, subscribers[len(subscribers)-1], "SUBSCRIBE", "news")
	}
	suite.Do(t, dial(c.Nodes[0]), "SSUBSCRIBE", "news")
	awaitSubscribers(t, c, "news", len(subscribers))
	for _, n := range servers {
		var commands [][]string
		var want []any
		add := func(reply any, command ...string) { commands, want = append(commands, command), append(want, reply) }
		const messages = 300
		for i := range messages {
			add(int64(len(servers)), "PUBLISH", "news", fmt.Sprint(i))
			switch {
			case i%100 == 99:
				add(int64(i/100+1), "INCR", n.Name)
				add(fmt.Sprint(i/100+1), "GET", n.Name)
			case i%7 == 0:
				add(int64(1), "spublish", "news", "x")
				add("PONG", "PING")
				add(int64(0), "PUBLISH", "nobody", "x")
			}
		}
		began := time.Now()
		for i, got := range pipeline(t, dial(n), commands) {
			if got != want[i] && (commands[i][0] == "INCR" || !undercounted(t, got, want[i], began)) {
				t.Fatalf("%s: command %d, %v: got %v, want %v", n.Name, i, commands[i], got, want[i])
			}
		}
		for i, conn := range subscribers {
			for k := range messages {
				if got, want := hears(t, conn), fmt.Sprintf("[message news %d]", k); got != want {
					t.Fatalf("from %s to %s: got %s, want %s", n.Name, servers[i].Name, got, want)
				}
			}
		}
	}
}

// Not every message waits for a node that is paused.
func TestPublishBesidePausedNode(t *testing.T) {
	c := suite.Start(t)
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	paused := c.Others(leader)[0]
	if err := paused.Pause(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for range 50 {
		if _, err := leader.Do("PUBLISH", "news", "x"); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(began); took > 2*time.Second {
		need.TooSlow(t, "50 messages took %v", took)
	}
	if err := paused.Resume(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c)
}

// A message may be longer than all that a node keeps for agents. If a script publishes it, it is in the log, and each
// node has to cope with it at every start.
func TestLongMessage(t *testing.T) {
	c := suite.Start(t)
	text := strings.Repeat("x", 9<<20)
	var subscribers []*harness.Conn
	for _, n := range append(slices.Clone(c.Nodes), suite.StartAgent(t, c, 1)) {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		suite.Do(t, conn, "SUBSCRIBE", "news")
		subscribers = append(subscribers, conn)
	}
	for _, command := range [][]string{
		{"EVAL", "return redis.call('PUBLISH', 'news', ARGV[1])", "0", text},
		{"PUBLISH", "news", text},
	} {
		if _, err := c.Nodes[0].Do(command...); err != nil {
			t.Fatalf("%s: %v", command[0], err)
		}
		for i, conn := range subscribers {
			if got := hears(t, conn); got != "[message news "+text+"]" {
				t.Errorf("%s: subscriber %d has got %.40s, %d bytes", command[0], i+1, got, len(got))
			}
		}
	}
}
