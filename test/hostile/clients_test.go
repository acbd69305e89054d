//go:build long

package hostile

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// hostileClients are clients that try to exhaust a node.
var hostileClients = []struct {
	name    string
	clients int // at the same time
	attack  func(t *testing.T, conn net.Conn, dice *rand.Rand)
}{
	{"a bulk of 2 GB", 50, func(t *testing.T, conn net.Conn, _ *rand.Rand) {
		fmt.Fprintf(conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", 2<<30)
		wantLast(t, conn, "-ERR Protocol error: invalid bulk length")
	}},
	{"10 M arguments", 50, func(t *testing.T, conn net.Conn, _ *rand.Rand) {
		fmt.Fprint(conn, "*10000000\r\n")
		wantLast(t, conn, "-ERR Protocol error: invalid multibulk length")
	}},
	{"large commands that do not end", 20, func(_ *testing.T, conn net.Conn, _ *rand.Rand) {
		fmt.Fprintf(conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", 31<<20)
		io.WriteString(conn, strings.Repeat("x", 30<<20)) // for most clients this lasts until the deadline
		time.Sleep(attackTime)
	}},
	{"replies that the client does not read", 20, func(_ *testing.T, conn net.Conn, _ *rand.Rand) {
		io.WriteString(conn, strings.Repeat("GET big\r\n", 1000)) // 8 GB
		time.Sleep(attackTime)
	}},
	{"short replies, then some that the client does not read", 20, func(_ *testing.T, conn net.Conn, _ *rand.Rand) {
		in := bufio.NewReader(conn)
		for range 3 {
			io.WriteString(conn, strings.Repeat("GET none\r\n", 2000))
			io.CopyN(io.Discard, in, 2000*int64(len("$-1\r\n")))
		}
		io.WriteString(conn, strings.Repeat("GET big\r\n", 1000))
		time.Sleep(attackTime)
	}},
	{"random bytes", 50, func(_ *testing.T, conn net.Conn, dice *rand.Rand) {
		go io.Copy(io.Discard, conn)
		for range 100 { // until the node closes the connection
			if _, err := conn.Write(rubbish(dice)); err != nil {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}},
}

// Many hostile clients at the same time do not exhaust a node: its process stays small, and it serves
// its other clients. Package resp tests each limit by itself.
func TestHostileClients(t *testing.T) {
	c := suite.Start(t, "--inflight-bytes", "64mb", "--max-clients", "200")
	victim, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := victim.Do("SET", "big", strings.Repeat("x", 8<<20)); err != nil {
		t.Fatal(err)
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	for _, test := range hostileClients {
		t.Run(test.name, func(t *testing.T) {
			var quiet, during watched
			for try := 0; try == 0 || during.waitedLong() && try < 3; try++ { // other tests use the processors, too
				quiet = watchNode(t, victim, func() { time.Sleep(attackTime / 2) })
				during = watchNode(t, victim, func() {
					var done sync.WaitGroup
					for i := range test.clients {
						done.Go(func() { besiege(t, victim.Addr, test.attack, rand.New(rand.NewPCG(seed, uint64(i)))) })
					}
					done.Wait()
				})
				t.Logf("another client waited %v; before %v; the process grew from %d MB to %d MB",
					during.waits, quiet.waits, quiet.memory>>20, during.memory>>20)
			}
			if during.waitedLong() {
				t.Error("another client waited too long, three times")
			}
			if grown := during.memory - quiet.memory; grown > mostGrowth {
				t.Errorf("the process grew by %d MB, from %d MB", grown>>20, quiet.memory>>20)
			}
		})
	}
	t.Run("too many connections", func(t *testing.T) { connectTooOften(t, victim.Addr) })
	if !victim.Running() {
		t.Fatalf("the node has ended:\n%s", victim.Log())
	}
	if strings.Contains(victim.Log(), "panic") {
		t.Error("something panicked")
	}
	suite.Agree(t, c)
}

// besiege connects a hostile client again and again until attackTime is over.
func besiege(t *testing.T, addr string, do func(*testing.T, net.Conn, *rand.Rand), dice *rand.Rand) {
	for until := time.Now().Add(attackTime); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Error(err)
			return
		}
		conn.SetDeadline(until.Add(time.Second))
		do(t, conn, dice)
		conn.Close()
	}
}

// connectTooOften opens ten connections more than --max-clients allows.
func connectTooOften(t *testing.T, addr string) {
	var conns []net.Conn
	for range 210 {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	for _, conn := range conns[200:] {
		conn.SetReadDeadline(time.Now().Add(5 * time.Second))
		if answer, err := io.ReadAll(conn); err != nil || string(answer) != "-ERR max number of clients reached\r\n" {
			t.Errorf("a connection too many gets %q, %v", answer, err)
		}
	}
}

const (
	attackTime = 2 * time.Second

	// mostGrowth is how much the process may grow: 64 MB for large commands, one reply for each of
	// twenty clients, and as much garbage.
	mostGrowth = 500 << 20
)

// wantLast reads everything until the connection is closed, and compares it.
func wantLast(t *testing.T, conn net.Conn, want string) {
	got, err := io.ReadAll(conn)
	if err != nil || strings.TrimSpace(string(got)) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// rubbish returns random bytes. Some of them look like the protocol.
func rubbish(dice *rand.Rand) []byte {
	data := make([]byte, dice.IntN(8<<10))
	for i := range data {
		data[i] = byte(dice.Uint32())
		if dice.IntN(3) == 0 {
			data[i] = "*$\r\n0123\"' PING"[dice.IntN(15)]
		}
	}
	return data
}

// watched says how a node did for a while.
type watched struct {
	waits  loadgen.Pauses // of a normal client, for a SET and a GET
	memory int64          // resident bytes, at most
}

// waitedLong reports whether the client waited too long. The attackers use the processors as well, so
// its longest wait is a matter of luck.
func (w watched) waitedLong() bool {
	return w.waits.Percentile(90) > 250*time.Millisecond || w.waits.Percentile(100) > 5*time.Second
}

// watchNode makes a normal client write and read at a node while meanwhile runs.
func watchNode(t *testing.T, n *harness.Node, meanwhile func()) (w watched) {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	done := make(chan struct{})
	go func() { meanwhile(); close(done) }()
	for i := 0; ; i++ {
		began := time.Now()
		value := fmt.Sprint(i)
		suite.Do(t, conn, "SET", "watched", value)
		if got := suite.Do(t, conn, "GET", "watched"); got != value {
			t.Errorf("GET: %v, want %s", got, value)
		}
		w.waits = append(w.waits, time.Since(began))
		if memory, err := n.RSS(); err == nil {
			w.memory = max(w.memory, memory)
		}
		select {
		case <-done:
			return w
		case <-time.After(5 * time.Millisecond):
		}
	}
}
