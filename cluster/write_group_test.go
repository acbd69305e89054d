package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// groupOf returns the requests of a pipeline, such as "get k; INCR k". Reads begin with a small letter.
func groupOf(pipeline string) (group []fsm.Request) {
	for _, line := range strings.Split(pipeline, ";") {
		line = strings.TrimSpace(line)
		group = append(group, fsm.Request{Calls: []fsm.Call{call(line)}, Read: line[0] >= 'a'})
	}
	return group
}

func joined(replies []fsm.Reply) string {
	var b strings.Builder
	for _, reply := range replies {
		if reply == nil {
			b.WriteString("nothing ")
		}
		b.WriteString(strings.ReplaceAll(string(reply), "\r\n", " "))
	}
	return strings.TrimSpace(b.String())
}

// pipeline runs a pipeline at a node. parts is how often it had to call Write.
func (c *testCluster) pipeline(i int, pipeline string) (replies string, parts int) {
	c.t.Helper()
	var all []fsm.Reply
	for group := groupOf(pipeline); len(group) > 0; parts++ {
		part, err := c.nodes[i].Write(context.Background(), group, 1<<20)
		if err != nil || len(part) == 0 {
			c.t.Fatalf("%s at n%d: %d replies, %v", pipeline, i+1, len(part), err)
		}
		all, group = append(all, part...), group[len(part):]
	}
	return joined(all), parts
}

// The reads and writes of a pipeline need one entry, through every node.
func TestMixedGroup(t *testing.T) { synctest.Test(t, testMixedGroup) }

func testMixedGroup(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	var writes sync.WaitGroup
	stop := make(chan struct{})
	for i := range c.nodes { // others share the entries
		writes.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprint("other", i)
				if got, want := firstOf(c.pipeline(i, "INCR "+key+"; get "+key)), fmt.Sprintf(":%d $%d %d", n+1, len(fmt.Sprint(n+1)), n+1); got != want {
					t.Errorf("%s at n%d: got %q, want %q", key, i+1, got, want)
				}
			}
		})
	}
	for round := range 50 {
		for i := range c.nodes {
			key := fmt.Sprintf("k%d:%d", i, round)
			pipeline := strings.ReplaceAll("get k; INCR k; get k; get k; INCR k; INCR k; get k; DEL k; get k", "k", key)
			got, parts := c.pipeline(i, pipeline)
			if want := "$-1 :1 $1 1 $1 1 :2 :3 $1 3 :1 $-1"; got != want || parts != 1 {
				t.Fatalf("n%d: got %q in %d parts, want %q in one", i+1, got, parts, want)
			}
		}
	}
	close(stop)
	writes.Wait()
	before := c.nodes[0].group.Raft().CommitIndex()
	c.pipeline(0, "get k; INCR k; get k; INCR k")
	if now := c.nodes[0].group.Raft().CommitIndex(); now > before+1 {
		t.Errorf("a pipeline has taken %d entries", now-before)
	}
	c.same()
}

func firstOf(replies string, _ int) string { return replies }

// Pipelines are answered in order while the leader changes, although everything that was in flight is
// sent again.
func TestMixedGroupsThroughLeaderChanges(t *testing.T) {
	synctest.Test(t, testMixedGroupsThroughLeaderChanges)
}

func testMixedGroupsThroughLeaderChanges(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.throughLeaderChanges(6, func(client, n int) bool {
		key := fmt.Sprint("counter", client)
		got, _ := c.pipeline(client%3, strings.ReplaceAll("INCR k; get k; INCR k; get k; exists k", "k", key))
		one, two := fmt.Sprint(2*n+1), fmt.Sprint(2*n+2)
		want := fmt.Sprintf(":%s $%d %s :%s $%d %s :1", one, len(one), one, two, len(two), two)
		if got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
		return got == want
	})
}

// Groups whose replies are long go in different entries: every node has all replies of an entry in
// memory.
func TestLongRepliesInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outbox.New(time.Minute, 1<<20, func() {})
		o.Register(7)
		defer o.Abort()
		for range 4 {
			go o.Write(context.Background(), groupOf("GETEX k"), 10<<20)
		}
		synctest.Wait()
		if b := o.Take(1<<20, new([]byte)); b.Count != 1 || b.ReplyBytes != 10<<20 {
			t.Errorf("%d requests with replies of %d bytes", b.Count, b.ReplyBytes)
		}
	})
}

// The log cannot read an entry that is too long. So very long commands of several nodes do not share one.
func TestLongCommandsTogetherNoRace(t *testing.T) { synctest.Test(t, testLongCommandsTogetherNoRace) }

func testLongCommandsTogetherNoRace(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	c := newCluster(t, 1, nil)
	n, long := c.nodes[0], strings.Repeat("v", 33<<20)
	a := &testAgent{c: c}
	a.register(0)
	release := c.stall(0) // so that what comes now waits for the next entry
	var writes sync.WaitGroup
	write := func(f func() (string, error)) {
		writes.Go(func() {
			if got, err := f(); got != "+OK" || err != nil {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
	own := func(line string) func() (string, error) {
		return func() (string, error) {
			replies, err := n.Write(context.Background(), groupOf(line), 1<<20)
			return joined(replies), err
		}
	}
	last := n.group.Raft().LastIndex()
	write(own("SET k v"))
	c.eventually(func() error {
		if n.group.Raft().LastIndex() == last {
			return errors.New("nothing is in flight")
		}
		return nil
	})
	group := a.group("SET other " + long)
	write(func() (string, error) { return a.send(0, group) })
	write(own("SET k " + long))
	synctest.Wait() // until both wait for the proposer
	release()
	writes.Wait()
	c.stop(0)
	c.start(0) // it reads its log
	c.ready()
	if got := c.read(0, "STRLEN k") + c.read(0, "STRLEN other"); got != strings.Repeat(string(fsm.Int(int64(len(long)))), 2) {
		t.Errorf("after a restart: got %q", got)
	}
}
