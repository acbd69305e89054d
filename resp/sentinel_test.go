package resp

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// startSentinel starts a real Sentinel that watches a server under the name mymaster.
func startSentinel(t *testing.T, master string) string {
	t.Helper()
	for tries := 1; ; tries++ {
		address, err := trySentinel(t, master)
		if err == nil {
			return address
		}
		if tries == 10 || !strings.Contains(err.Error(), "Address already in use") {
			t.Fatal(err)
		}
	}
}

// trySentinel picks a free port, which another process may take before the Sentinel listens on it.
func trySentinel(t *testing.T, master string) (string, error) {
	t.Helper()
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	dir := t.TempDir()
	file := filepath.Join(dir, "sentinel.conf")
	port := address[strings.LastIndex(address, ":")+1:]
	settings := fmt.Sprintf("port %s\nbind 127.0.0.1\ndir %s\nsentinel monitor mymaster %s 1\n", port, dir, strings.Replace(master, ":", " ", 1))
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	n := harness.NewProcess("sentinel", address, dir, binary, file, "--sentinel")
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Kill() })
	return address, n.WaitServing(time.Minute)
}

// A client that asks for its master gets what a real Sentinel would answer. Of the fields that describe a
// node, there are those that clients read, with the same values.
func TestSentinel(t *testing.T) {
	master := startRedis(t)
	theirs := dial(t, startSentinel(t, master))
	store := newMemoryStore()
	store.status.Members[0].Client = master
	s, address := serve(t, DefaultConfig(), store)
	wait.Until(t, "the node takes clients", func() bool { return len(s.placement.current()) == 1 })
	ours := dial(t, address)

	for _, args := range []string{"GET-MASTER-ADDR-BY-NAME mymaster", "get-master-addr-by-name", "REPLICAS mymaster", "SLAVES mymaster", "SENTINELS mymaster", "CKQUORUM mymaster", "MASTER"} {
		line := append([]string{"SENTINEL"}, strings.Fields(args)...)
		if got, want := ours.do(line...), theirs.do(line...); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
	for _, args := range []string{"MASTER mymaster", "MASTERS"} {
		line := append([]string{"SENTINEL"}, strings.Fields(args)...)
		got, want := pairs(ours.do(line...)), pairs(theirs.do(line...))
		for name, value := range got {
			if name != "runid" && want[name] != value {
				t.Errorf("%s: %s is %q, want %q", args, name, value, want[name])
			}
		}
		for _, name := range []string{"name", "ip", "port", "flags", "num-other-sentinels"} {
			if got[name] == "" {
				t.Errorf("%s has no %s", args, name)
			}
		}
	}
	if got := ours.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"); got != ours.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") {
		t.Errorf("under another name: %q", got)
	}
	if got := ours.do("SENTINEL", "MASTERS"); !strings.Contains(got, "\r\nany\r\n") || !strings.Contains(got, "\r\nmymaster\r\n") {
		t.Errorf("the masters are %q", got)
	}
}

// Of nodes that each listen at the loopback address of their own host, a client reaches only the one that it asks.
func TestSentinelOnLoopback(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Bind, cfg.Port = "127.0.0.1", 6379
	s, address := serve(t, cfg, newMemoryStore())
	s.usePlaces(100, places{{"n1", "127.0.0.1:6379"}, {"n2", "127.0.0.1:6379"}})
	master := pairs(dial(t, address).do("SENTINEL", "MASTER", "mymaster"))
	if master["runid"] != nodeHash("n1") || master["num-other-sentinels"] != "0" {
		t.Errorf("got %v, want n1 alone", master)
	}
}

// pairs returns the names and values in a reply.
func pairs(reply string) map[string]string {
	m := map[string]string{}
	for _, pair := range regexp.MustCompile(`\$\d+\r\n(.*)\r\n\$\d+\r\n(.*)\r\n`).FindAllStringSubmatch(reply, -1) {
		m[pair[1]] = pair[2]
	}
	return m
}

// When a node leaves, its clients are told the next one, and no others.
func TestSwitchMaster(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	const term = 100 // later than that of the store, which would list its own node
	all := places{{"n1", "a:1"}, {"n2", "b:2"}, {"n3", "c:3"}}
	s.usePlaces(term, all)
	var hosts []string // of two clients with different nodes
	for i := 1; len(hosts) < 2; i++ {
		host := fmt.Sprintf("127.0.0.%d", i)
		if len(hosts) == 0 || all.find(host) != all.find(hosts[0]) {
			hosts = append(hosts, host)
		}
	}
	moved, stays := dialFrom(t, hosts[0], address), dialFrom(t, hosts[1], address)
	for _, c := range []*testClient{moved, stays} {
		c.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop")
		c.do("SUBSCRIBE", "+switch-master")
		c.do("PSUBSCRIBE", "+sl*")
	}
	from := all.find(hosts[0])
	left := all.without(from.id)
	to := left.find(hosts[0])
	s.usePlaces(term, left)
	s.usePlaces(term-1, all) // an old leader that does not know yet

	for _, name := range []string{"mymaster", "shop"} {
		if got, want := moved.reply(), string(message("message", "+switch-master", fmt.Appendf(nil, "%s %s %s", name, from, to))); got != "*"+want[1:] {
			t.Errorf("got %q, want %q", got, want)
		}
		if got, want := moved.reply(), fmt.Sprintf("slave %s %s @ %s %s", from.address, from, name, to); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := stays.do("PING"); !strings.Contains(got, "pong") {
		t.Errorf("a client of another node got %q", got)
	}

	// A switch that is over before ioredis would be told is none.
	ioredis := dialFrom(t, hosts[0], address)
	ioredis.do("CLIENT", "SETINFO", "LIB-NAME", "ioredis")
	ioredis.do("SUBSCRIBE", "+switch-master")
	s.usePlaces(term, all)
	s.usePlaces(term, left)
	time.Sleep(ioredisDelay + 100*time.Millisecond) // wall time: a pause that is too short only misses a message that must not come
	if got := ioredis.do("PING"); !strings.Contains(got, "pong") {
		t.Errorf("ioredis got %q", got)
	}
	s.usePlaces(term, all)
	if got := ioredis.reply(); !strings.Contains(got, from.String()) {
		t.Errorf("ioredis got %q", got)
	}
}

func TestSwitchBeforeSubscription(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	s.usePlaces(100, places{{"n2", "b:2"}})
	c.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	s.usePlaces(100, places{{"n3", "c:3"}})
	c.do("SUBSCRIBE", "+switch-master")
	if got := c.do("PING"); !strings.Contains(got, "mymaster b 2 c 3") {
		t.Errorf("got %q, want the switch", got)
	}
}

// lateLeader is a node that learns of its leader when the test says so.
type lateLeader struct {
	*memoryStore
	leader atomic.Value
}

func (l *lateLeader) Membership() Status {
	leader, _ := l.leader.Load().(string)
	return Status{NodeID: "n1", LeaderID: leader}
}

// In a shard, a node that has the leader's list before it knows the leader corrects its guess of the primary.
func TestSwitchToLateLeader(t *testing.T) {
	cfg := DefaultConfig()
	cfg.EmulateCluster = true
	store := &lateLeader{memoryStore: newMemoryStore()}
	s, address := serve(t, cfg, store)
	all := places{{"n2", "b:2"}, {"n3", "c:3"}}
	guess := all.primary("")
	leader := all.without(guess.id)[0]
	s.usePlaces(100, all)
	c := dial(t, address)
	c.do("SUBSCRIBE", "+switch-master")
	store.leader.Store(leader.id)
	s.usePlaces(100, all)
	if got, want := c.do("PING"), fmt.Sprintf("mymaster %s %s", guess, leader); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func dialFrom(t *testing.T, host, address string) *testClient {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
	nc, err := dialer.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	return &testClient{t, nc, bufio.NewReader(nc)}
}
