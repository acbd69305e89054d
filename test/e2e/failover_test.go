package e2e

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A write at one node is visible at the others at once, with its deadline.
func TestReadEverywhere(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	var conns []*harness.Conn
	for _, n := range c.Nodes {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	for round := range need.Count(200, 1000) {
		value, ttl := fmt.Sprint("value", round), int64(1000+100*round)
		suite.Do(t, conns[0], "SET", "s", value, "EX", fmt.Sprint(ttl))
		for i, conn := range conns[1:] {
			replies, err := conn.Pipeline([]string{"GET", "s"}, []string{"TTL", "s"})
			if err != nil {
				t.Fatal(err)
			}
			if replies[0] != value {
				t.Errorf("round %d: GET at n%d: %v", round, i+2, replies[0])
			}
			if got, ok := replies[1].(int64); !ok || got > ttl || got < ttl-99 {
				t.Errorf("round %d: TTL at n%d: %v, want %d", round, i+2, replies[1], ttl)
			}
		}
	}
	suite.Agree(t, c)
}

// watch is the least time to watch clients after a fault.
const watch = 300 * time.Millisecond

// crowd starts ten clients at each of some nodes. None of them may see an error, or a command
// without an answer.
func crowd(t *testing.T, nodes []*harness.Node, name string) *loadgen.Load {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	load := loadgen.Start(addrs, loadgen.Options{Clients: 10, Interval: 5 * time.Millisecond, Prefix: name})
	letWrite(t, load)
	return load
}

// verify stops a crowd and checks all guarantees.
func verify(t *testing.T, load *loadgen.Load, addr string) {
	t.Helper()
	load.Stop()
	findings, err := load.Verify(addr)
	if err != nil {
		t.Fatal(err)
	}
	if findings.Bad() || findings.Exempted+findings.Unknown > 0 {
		t.Errorf("clients of surviving nodes: %v", findings)
	}
}

// waits has the longest waits of a crowd: without a fault, and through a planned one. On a busy
// machine clients always wait a little.
type waits struct{ calm, planned loadgen.Pauses }

func (w *waits) add(t *testing.T, load *loadgen.Load, plan func() error) {
	t.Helper()
	calm, err := load.Measure(watch, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	planned, err := load.Measure(watch, plan)
	if err != nil {
		t.Fatal(err)
	}
	w.calm, w.planned = append(w.calm, calm), append(w.planned, planned)
}

func (w *waits) evaluate(t *testing.T, what string) {
	t.Helper()
	t.Logf("%s, the longest wait: %v; without a fault: %v", what, w.planned, w.calm)
	if p50, limit := w.planned.Percentile(50), 50*time.Millisecond+w.calm.Percentile(50); p50 > limit {
		need.TooSlow(t, "p50 %v, want at most %v", p50, limit)
	}
}

// The leader is killed while twenty clients write and read through the two other nodes.
// HOLDFAST_TEST_KILLS says how often.
func TestKillLeader(t *testing.T) {
	kills := harness.Setting(t, "HOLDFAST_TEST_KILLS", need.Count(2, 5), strconv.Atoi)
	c := suite.Start(t)
	var pauses loadgen.Pauses
	for i := range kills {
		leader, err := c.Leader()
		if err != nil {
			t.Fatal(err)
		}
		survivors := c.Others(leader)
		load := crowd(t, survivors, fmt.Sprintf("kill%d.", i))
		pause, err := load.Measure(watch, leader.Kill)
		if err != nil {
			t.Fatal(err)
		}
		pauses = append(pauses, pause)
		verify(t, load, survivors[i%2].Addr)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("SIGKILL of the leader, longest wait of 20 clients: %v", pauses)
	if p50 := pauses.Percentile(50); p50 > time.Second {
		need.TooSlow(t, "p50 %v, want at most 1 s", p50)
	}
	suite.Agree(t, c)
}

// CLUSTER FAILOVER makes the node that gets it the leader. Clients of all nodes see no error.
func TestClusterFailover(t *testing.T) {
	c := suite.Start(t, "--election-timeout", "5s") // a leader that waits for a processor must not be replaced
	var waits waits
	for i := range need.Count(2, 7) {
		leader, err := c.Leader()
		if err != nil {
			t.Fatal(err)
		}
		heir := c.Others(leader)[i%2]
		load := crowd(t, c.Nodes, fmt.Sprintf("failover%d.", i))
		waits.add(t, load, func() error {
			reply, err := heir.Do("CLUSTER", "FAILOVER")
			if err == nil && reply != "OK" {
				err = fmt.Errorf("CLUSTER FAILOVER: %v", reply)
			}
			return err
		})
		verify(t, load, leader.Addr)
		if now, err := c.Leader(); err != nil || now != heir {
			t.Errorf("%v leads (%v), want %s", now, err, heir.Name)
		}
	}
	waits.evaluate(t, "CLUSTER FAILOVER, 30 clients")

	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	for option, want := range map[string]string{
		"":      "ERR You should send CLUSTER FAILOVER to a replica",
		"FORCE": "ERR FORCE is not supported: only a quorum can elect a leader",
		"now":   "ERR syntax error",
	} {
		args := []string{"CLUSTER", "FAILOVER"}
		if option != "" {
			args = append(args, option)
		}
		if reply, err := leader.Do(args...); err == nil || err.Error() != want {
			t.Errorf("%v: %v, %v; want %s", args, reply, err, want)
		}
	}
	suite.Agree(t, c)
}

// When a node gets SIGTERM, its clients get the replies to the commands that they have sent. Or
// the connection ends cleanly, and the command did not run. Nothing is lost under full load on all
// nodes.
func TestStopLeaderWithClients(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	load := loadgen.Start(c.Addrs(), loadgen.Options{Clients: 5, Prefix: "all"})
	for round := range 3 {
		leader, err := c.Leader()
		if err != nil {
			t.Fatal(err)
		}
		load.Down(leader.Addr)
		var clients sync.WaitGroup
		counted, ends := make([]int64, 10), make([]error, 10)
		for i := range counted {
			conn, err := leader.Dial()
			if err != nil {
				t.Fatal(err)
			}
			key := fmt.Sprintf("stop:%d:%d", round, i)
			counted[i] = suite.Do(t, conn, "INCR", key).(int64) // the node serves this client before it stops
			clients.Go(func() {
				defer conn.Close()
				for {
					reply, err := conn.Do("INCR", key)
					if err != nil {
						ends[i] = err
						return
					}
					counted[i] = reply.(int64)
				}
			})
		}
		letWrite(t, load)
		if err := leader.Stop(); err != nil {
			t.Fatal(err)
		}
		clients.Wait()
		for i, err := range ends {
			if !errors.Is(err, io.EOF) {
				t.Errorf("round %d: client %d of the stopping leader: %v", round, i, err)
			}
			got, err := c.Others(leader)[0].Do("GET", fmt.Sprintf("stop:%d:%d", round, i))
			if err != nil {
				t.Fatal(err)
			}
			if want := fmt.Sprint(counted[i]); got != want || counted[i] == 0 {
				t.Errorf("round %d: client %d was told %s, but there is %v", round, i, want, got)
			}
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		load.Up(leader.Addr)
	}
	load.Stop()
	findings, err := load.Verify(c.Nodes[0].Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(findings)
	if findings.Bad() {
		t.Error("a guarantee was broken")
	}
	suite.Agree(t, c)
}
