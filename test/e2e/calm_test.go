//go:build long

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const (
	calmClients = 500
	calmKeys    = 100_000
	calmWrites  = 4 // of five commands
)

// No node is elected, and no agent fails over, while 500 clients without a rest keep both processors of a small machine
// busy.
//
// HOLDFAST_CALM=30m is the long form, for a machine with nothing else to do. In the short form
// other tests also run, so one of three tries is enough.
func TestCalm(t *testing.T) {
	stretch, tries := harness.Setting(t, "HOLDFAST_CALM", 4*time.Second, time.ParseDuration), 3
	if os.Getenv("HOLDFAST_CALM") != "" {
		tries = 1
	}
	c := suite.Start(t)
	load := newCalmLoad(t, c)
	var err error
	for range tries {
		if err = load.calm(t, c, stretch); err == nil {
			return
		}
		t.Log(err)
	}
	t.Error(err)
}

// leadership is a leader and its term.
type leadership struct{ term, leader string }

// leaderOf returns the leader, or an error if the nodes do not agree on it.
func leaderOf(c *harness.Cluster) (first leadership, err error) {
	for i, n := range c.Nodes {
		info, err := n.Info("raft")
		if err != nil {
			return first, fmt.Errorf("%s: %w", n.Name, err)
		}
		r := leadership{info["raft_term"], info["raft_leader_id"]}
		if i == 0 {
			first = r
		}
		if r != first || r.leader == "" {
			return first, fmt.Errorf("%s is led by %q in term %s, %s by %q in term %s", c.Nodes[0].Name, first.leader, first.term, n.Name, r.leader, r.term)
		}
	}
	return first, nil
}

// calmLoad has clients that run until the test ends.
type calmLoad struct {
	agents   []*harness.Node // that half of the clients use
	commands atomic.Int64
	longest  atomic.Int64 // longest wait since it was last reset, in ns
	failed   atomic.Pointer[error]
}

func newCalmLoad(t *testing.T, c *harness.Cluster) *calmLoad {
	t.Helper()
	l := &calmLoad{}
	for i := range c.Nodes {
		http := fmt.Sprint("127.0.0.1:", c.Base+1010-i)
		agent := suite.StartAgent(t, c, i+1, "--http", http)
		agent.HTTP = http
		l.agents = append(l.agents, agent)
	}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	t.Cleanup(func() { // the clients end before the cluster
		close(stop)
		clients.Wait()
	})
	value := strings.Repeat("v", 300)
	servers := slices.Concat(c.Nodes, l.agents)
	for i := range calmClients {
		conn, err := servers[i%len(servers)].Dial()
		if err != nil {
			t.Fatal(err)
		}
		clients.Go(func() {
			defer conn.Close()
			for round := 0; ; round++ {
				select {
				case <-stop:
					return
				default:
				}
				args := []string{"SET", fmt.Sprint("calm:", rand.IntN(calmKeys)), value}
				if round%(calmWrites+1) == calmWrites {
					args = []string{"GET", args[1]}
				}
				asked := time.Now()
				if _, err := conn.Do(args...); err != nil {
					err = fmt.Errorf("%s: %w", args[0], err)
					l.failed.CompareAndSwap(nil, &err)
					return
				}
				l.commands.Add(1)
				for wait := int64(time.Since(asked)); ; {
					longest := l.longest.Load()
					if wait <= longest || l.longest.CompareAndSwap(longest, wait) {
						break
					}
				}
			}
		})
	}
	return l
}

// calm watches the cluster for a while. It returns an error if the leader or the term changes. If
// a command fails, the test ends.
func (l *calmLoad) calm(t *testing.T, c *harness.Cluster, stretch time.Duration) error {
	t.Helper()
	const watch = 100 * time.Millisecond
	before, err := leaderOf(c)
	for deadline := time.Now().Add(15 * time.Second); err != nil && time.Now().Before(deadline); before, err = leaderOf(c) {
		time.Sleep(watch)
	}
	if err != nil {
		t.Fatal(err)
	}
	commands, used, began := l.commands.Load(), cpu(t, c), time.Now()
	failovers, moves := l.agentCount(t, "agent_failovers"), l.agentCount(t, "agent_moves")
	l.longest.Store(0)
	for over := false; !over; {
		over = time.Since(began) > stretch
		now, err := leaderOf(c)
		switch failed := l.failed.Load(); {
		case failed != nil:
			t.Fatal(*failed)
		case err != nil:
			return fmt.Errorf("after %v: %w", time.Since(began), err)
		case now != before:
			return fmt.Errorf("after %v: %s leads in term %s, before it was %s in term %s", time.Since(began), now.leader, now.term, before.leader, before.term)
		}
		time.Sleep(watch)
	}
	seconds := time.Since(began).Seconds()
	count := l.commands.Load() - commands
	if count == 0 {
		t.Fatal("no command was answered")
	}
	t.Logf("no election in %.0f s: %d commands, %.0f a second, longest wait %v; nodes and clients took %.2f CPUs", seconds, count,
		float64(count)/seconds, time.Duration(l.longest.Load()).Round(time.Millisecond), (cpu(t, c)-used).Seconds()/seconds)
	t.Logf("the agents have moved %d times", l.agentCount(t, "agent_moves")-moves)
	if more := l.agentCount(t, "agent_failovers") - failovers; more > 0 {
		return fmt.Errorf("the agents have failed over %d times", more)
	}
	return nil
}

// agentCount adds up a counter of the agents' metrics.
func (l *calmLoad) agentCount(t *testing.T, name string) (sum int) {
	t.Helper()
	for _, agent := range l.agents {
		metrics, err := suite.Fetch("http://"+agent.HTTP+"/metrics", 200)
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(metrics, "\nholdfast_"+name+"_total ")
		var count int
		if _, err := fmt.Sscan(rest, &count); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		sum += count
	}
	return sum
}

// cpu returns the processor time that the cluster and this process have used.
func cpu(t *testing.T, c *harness.Cluster) (used time.Duration) {
	t.Helper()
	var mine syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &mine); err != nil {
		t.Fatal(err)
	}
	used = time.Duration(mine.Utime.Nano() + mine.Stime.Nano())
	for _, n := range c.Nodes {
		theirs, err := harness.CPU(n.PID())
		if err != nil {
			t.Fatal(err)
		}
		used += theirs
	}
	return used
}
