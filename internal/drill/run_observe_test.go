package drill

import (
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// world is one keyspace behind several addresses, each of which can fail. It works in virtual time.
type world struct {
	server
	faults   sync.Map // by address: "dead", "frozen" or "refusing"
	expiring sync.Map // the keys that have been given a TTL
}

type worldConn struct {
	*world
	addr string
	sent []string
}

func (w *world) dial(addr string) (Conn, error) { return &worldConn{world: w, addr: addr}, nil }

func (c *worldConn) is(fault string) bool {
	has, _ := c.faults.Load(c.addr)
	return has == fault
}

func (c *worldConn) Close() error          { return nil }
func (c *worldConn) Receive() (any, error) { return c.Do(c.sent...) }

func (c *worldConn) Send(args ...string) error {
	c.sent = args
	return nil
}

func (c *worldConn) Do(args ...string) (any, error) {
	for c.is("frozen") {
		time.Sleep(time.Millisecond)
	}
	switch {
	case c.is("dead"):
		return nil, io.EOF
	case c.is("refusing"):
		return nil, harness.Error("CLUSTERDOWN no leader")
	case args[0] == "EXPIRE", slices.Contains(args, "EX"):
		c.expiring.Store(args[1], true)
	}
	reply := c.run(args)
	if reply[0] == ':' {
		return strconv.ParseInt(reply[1:], 10, 64)
	}
	_, value, _ := strings.Cut(reply, "\r\n")
	return value, nil
}

func (w *world) fail(fault string, lasts time.Duration, addrs ...string) {
	for _, addr := range addrs {
		w.faults.Store(addr, fault)
	}
	time.Sleep(lasts)
	for _, addr := range addrs {
		w.faults.Delete(addr)
	}
}

var worldAddrs = []string{"a", "b", "c"}

const worldInterval = 50 * time.Millisecond

// observe runs a story under an observed load.
func (w *world) observe(mortal []string, story func(failovers chan<- string)) *Report {
	w.data = map[string]string{}
	run := Begin(io.Discard, worldAddrs, Options{Clients: 2, Interval: worldInterval, Prefix: "p:", TTL: time.Hour, Dial: w.dial, MayGoDown: mortal})
	ctx, cancel := context.WithCancel(context.Background())
	failovers := make(chan string)
	go func() {
		time.Sleep(time.Second)
		story(failovers)
		time.Sleep(time.Second)
		cancel()
	}()
	run.Observe(ctx, failovers)
	return run.Finish(run.Serving())
}

// However a leader fails, and however long the election takes, the observer finds one failover with the survivors' pause.
func TestObserveRandomFailovers(t *testing.T) {
	seed := need.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	synctest.Test(t, func(t *testing.T) {
		var w world
		var elections Pauses
		report := w.observe(worldAddrs, func(failovers chan<- string) {
			for range need.Count(15, 300) {
				order := random.Perm(len(worldAddrs))
				victim, election := worldAddrs[order[0]], upTo(3*time.Second)
				elections = append(elections, election)
				w.faults.Store(victim, []string{"dead", "frozen"}[random.IntN(2)])
				w.fail("frozen", election, worldAddrs[order[1]], worldAddrs[order[2]])
				time.Sleep(upTo(500 * time.Millisecond))
				failovers <- "another leads"
				time.Sleep(2*time.Second + upTo(3*time.Second))
				w.faults.Delete(victim)
				time.Sleep(2*time.Second + upTo(time.Second))
			}
		})
		isNear := func(a, b time.Duration) bool { return (a - b).Abs() <= worldInterval+time.Millisecond }
		if got := report.Pauses(Failover); !report.Good() || !slices.EqualFunc(got, elections, isNear) {
			t.Errorf("seed %d: got %v, want %v: %v", seed, []time.Duration(got), []time.Duration(elections), report.Findings)
		}
		if want := 2 * len(worldAddrs) * (maxLeft + 2); len(w.data) > want {
			t.Errorf("seed %d: %d keys, want at most %d", seed, len(w.data), want)
		}
		for key := range w.data {
			if _, expires := w.expiring.Load(key); !expires || !strings.HasPrefix(key, "p:") {
				t.Errorf("seed %d: %s lacks a TTL or the prefix", seed, key)
			}
		}
	})
}

func TestObserveExemptsOnlyBrokenNodes(t *testing.T) {
	for _, test := range []struct {
		name, fault    string
		mortal, broken []string
		good           bool
	}{
		{"a dead node", "dead", worldAddrs, worldAddrs[:1], true},
		{"a dead agent", "dead", nil, worldAddrs[:1], false},
		{"all nodes dead", "dead", worldAddrs, worldAddrs, false},
		{"error replies of a living node", "refusing", worldAddrs, worldAddrs[:1], false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w world
			report := w.observe(test.mortal, func(chan<- string) { w.fail(test.fault, 3*time.Second, test.broken...) })
			if report.Good() != test.good || len(report.Pauses(Failover)) > 0 {
				t.Errorf("%s: %v, pauses %v", test.name, report.Findings, report.pauses)
			}
		})
	}
}

// An error reply in the final check is neither a pass nor a loss, and a wait without an end is a pause.
func TestFinishWithoutStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w world
		report := w.observe(worldAddrs, func(chan<- string) {
			for _, addr := range worldAddrs {
				w.faults.Store(addr, "refusing")
			}
		})
		if report.Unfinished == nil || report.Findings.Lost > 0 {
			t.Errorf("%v: %v", report.Unfinished, report.Findings)
		}
		if _, pause := report.worst(); pause < longWait {
			t.Errorf("the longest pause is %v", pause)
		}
	})
}
