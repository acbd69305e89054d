package resp

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// heapAfter returns how many bytes the heap has grown since before. Garbage does not count.
func heapAfter(before int64) int64 { return heapInUse() - before }

func heapInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// wantServed checks that another client is still answered at once.
func wantServed(t *testing.T, address string) {
	t.Helper()
	start := time.Now()
	dial(t, address).want("+PONG\r\n", "PING")
	if took := time.Since(start); took > 2*time.Second {
		need.TooSlow(t, "another client waited %v", took)
	}
}

func TestProtocolLimits(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	for _, test := range []struct{ name, data, want string }{
		{"a bulk of 2 GB", "*2\r\n$4\r\nECHO\r\n$2147483648\r\n", "invalid bulk length"},
		{"a bulk of one byte too many", "*1\r\n$33554433\r\n", "invalid bulk length"},
		{"10 M arguments", "*10000000\r\n", "invalid multibulk length"},
		{"one argument too many", "*1048577\r\n", "invalid multibulk length"},
		{"a long inline command", strings.Repeat("x", 65537), "too big inline request"},
		{"a long header", "*" + strings.Repeat("1", 65537), "too big mbulk count string"},
		{"a long bulk header", "*1\r\n$" + strings.Repeat("1", 65537), "too big bulk count string"},
	} {
		t.Run(test.name, func(t *testing.T) {
			before := heapInUse()
			c := dial(t, address)
			c.send(test.data)
			if got, want := c.rest(), "-ERR Protocol error: "+test.want+"\r\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			if grown := heapAfter(before); grown > 4<<20 {
				t.Errorf("the heap grew by %d bytes", grown)
			}
			wantServed(t, address)
		})
	}
}

// A header allocates no memory, whatever length it announces. Only bytes that arrive do.
func TestAnnouncedBytes(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	before := heapInUse()
	for range 100 {
		c := dial(t, address)
		c.send("*1000000\r\n$33554432\r\n" + strings.Repeat("x", 1000))
	}
	wantServed(t, address)
	if grown := heapAfter(before); grown > 16<<20 {
		t.Errorf("100 clients that promised 3 GB made the heap grow by %d bytes", grown)
	}
}

func TestQueryBufferLimit(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes = 1<<20, 2<<20
	_, address := serve(t, cfg, newMemoryStore())
	c := dial(t, address)
	go func() { // each argument is short enough, but not all of them together
		io.WriteString(c, "*1000\r\n")
		argument := fmt.Sprintf("$%d\r\n%s\r\n", 1<<19, strings.Repeat("x", 1<<19))
		for range 10 {
			if _, err := io.WriteString(c, argument); err != nil {
				return
			}
		}
	}()
	if got, want := c.reply(), "-ERR Protocol error: client query buffer limit reached\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	wantServed(t, address)
}

// Commands that never end use up the memory for large commands. Others wait, and get it when
// the stalled connection is closed.
func TestInflightLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 4<<20, 4<<20, 6<<20
		cfg.StallTimeout = 500 * time.Millisecond
		s, l := serveInMemory(t, cfg, newMemoryStore())
		half := "*2\r\n$4\r\nECHO\r\n$4000000\r\n" + strings.Repeat("x", 3000000)
		first := l.dial(t)
		first.send(half)
		wait.Until(t, "the first command to take its memory", func() bool {
			if s.commandMemory.TryAcquire(4 << 20) {
				s.commandMemory.Release(4 << 20)
				return false
			}
			return true
		})
		time.Sleep(cfg.StallTimeout / 2) // so that the first times out before the second
		second := l.dial(t)
		go io.WriteString(second, half)
		l.dial(t).want("+PONG\r\n", "PING")
		// The first connection is silent for too long, and is closed. The second gets its memory,
		// and an answer when its command is complete.
		if rest := first.rest(); rest != "" {
			t.Errorf("the stalled connection got %q", rest)
		}
		time.Sleep(100 * time.Millisecond)
		second.send(strings.Repeat("x", 1000000) + "\r\n")
		if got := second.reply(); len(got) != len("$4000000\r\n")+4000000+2 {
			t.Errorf("the second command got %d bytes: %.60q", len(got), got)
		}
		second.want("+PONG\r\n", "PING")
		wait.Until(t, "all memory to come back", func() bool {
			if !s.commandMemory.TryAcquire(cfg.InflightBytes) {
				return false
			}
			s.commandMemory.Release(cfg.InflightBytes)
			return true
		})
	})
}

// Open transactions leave memory for the large commands of others, however long their clients are silent.
func TestMemoryOfOpenTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 4<<20, 4<<20, 16<<20
		cfg.StallTimeout = 500 * time.Millisecond
		_, l := serveInMemory(t, cfg, newMemoryStore())
		set := command("SET", "k", strings.Repeat("x", 20_000))
		refused := 0
		for range 5 {
			c := l.dial(t)
			c.want("+OK\r\n", "MULTI")
			for range 180 {
				c.send(set)
				if reply := c.reply(); reply == "-ERR too many large transactions are open\r\n" {
					refused++
					break
				} else if reply != "+QUEUED\r\n" {
					t.Fatal(reply)
				}
			}
		}
		if refused != 4 {
			t.Errorf("%d of 5 transactions of 3.6 MB were refused, want 4", refused)
		}
		l.dial(t).want("+OK\r\n", "SET", "k", strings.Repeat("x", 3<<20))
	})
}

// The logs of a node keep the beginning of a long name, and clients cannot have one.
func TestLongNamesInLogs(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c, long := dial(t, address), strings.Repeat("x", 1<<20)
	for _, line := range [][]string{{"CLIENT", "SETNAME", long}, {"CLIENT", "SETINFO", "LIB-NAME", long}, {"HELLO", "2", "SETNAME", long}} {
		if got := c.do(line...); got != "-ERR client and library names are limited to 1024 bytes\r\n" {
			t.Errorf("%s: %.100q", line[:2], got)
		}
	}
	c.want("+OK\r\n", "ACL", "SETUSER", "eve", "on", "nopass", "~a", "+@all")
	c.want("+OK\r\n", "AUTH", "eve", "x")
	c.do("GET", long)
	c.do("AUTH", long, "x")
	if log := c.do("ACL", "LOG"); len(log) > 10_000 || strings.Count(log, "(1047552 more bytes)") != 2 {
		t.Errorf("the ACL log has %d bytes: %.3000q", len(log), log)
	}
}

// What is refused takes no memory of the connection.
func TestRefusedKeysAreForgotten(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	keys := []string{"WATCH"}
	for i := range 70_000 {
		keys = append(keys, fmt.Sprint(i))
	}
	c.want("-ERR too many watched keys\r\n", keys...)
	if info := c.do("CLIENT", "INFO"); !strings.Contains(info, " watch=0 ") {
		t.Error(info)
	}
	if got := c.do("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", strings.Repeat("x", 1<<20)); got != "-ERR too many prefixes\r\n" {
		t.Errorf("a long prefix: %q", got)
	}
}

// A client asks for more than the sockets can hold, and reads nothing. Its connection is
// closed.
func TestClientThatNeverReads(t *testing.T) {
	cfg := DefaultConfig()
	cfg.OutputTimeout = 500 * time.Millisecond
	s, address := serve(t, cfg, newMemoryStore())
	before := heapInUse()
	c := dial(t, address)
	big := command("ECHO", strings.Repeat("x", 1<<20))
	sent := 0
	var err error
	for err == nil && sent < 1000 { // until the server stops reading, and then closes
		if _, err = io.WriteString(c, big); err == nil {
			sent++
		}
	}
	if err == nil {
		t.Fatalf("the server took %d MB from a client that reads nothing", sent)
	}
	wait.Until(t, "the connection to be closed", func() bool { return len(s.clients.all()) == 0 })
	if grown := heapAfter(before); grown > 16<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	}
	wantServed(t, address)
}

// The connection of a slow client stays open, because the client keeps reading.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.OutputTimeout = 300 * time.Millisecond
		_, l := serveInMemory(t, cfg, newMemoryStore())
		c := l.dial(t)
		const n = 16 << 20
		c.send(command("ECHO", strings.Repeat("x", n)))
		got, buf := 0, make([]byte, 1<<20)
		for got < n {
			time.Sleep(50 * time.Millisecond)
			m, err := io.ReadFull(c.r, buf)
			if got += m; err != nil {
				t.Fatalf("after %d bytes: %v", got, err)
			}
		}
	})
}

func TestMaxClients(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxClients = 3
	s, address := serve(t, cfg, newMemoryStore())
	for range 3 {
		dial(t, address).want("+PONG\r\n", "PING")
	}
	c := dial(t, address)
	if got, want := c.rest(), "-ERR max number of clients reached\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.clients.all()[0].nc.Close()
	wait.Until(t, "a connection to end", func() bool { return len(s.clients.all()) == 2 })
	wantServed(t, address)
}

func TestIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.IdleTimeout = time.Second
		_, l := serveInMemory(t, cfg, newMemoryStore())
		c := l.dial(t)
		start := time.Now()
		for range 3 {
			time.Sleep(500 * time.Millisecond)
			c.want("+PONG\r\n", "PING")
		}
		if rest := c.rest(); rest != "" {
			t.Errorf("got %q", rest)
		}
		if took := time.Since(start); took < 2400*time.Millisecond {
			t.Errorf("closed after %v, want 1s after the last command", took)
		}
	})
}

// Random bytes, some of them almost valid, lead only to errors and closed connections.
func TestRandomBytes(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	before := heapInUse()
	for range 200 {
		c := dial(t, address)
		data := make([]byte, dice.IntN(20000))
		for i := range data {
			data[i] = byte(dice.Uint32())
			if dice.IntN(3) == 0 {
				data[i] = "*$\r\n0123\"' PING"[dice.IntN(15)]
			}
		}
		go io.Copy(io.Discard, c.r)
		c.Write(data) // may fail if the server has closed the connection
		c.Close()
	}
	wait.Until(t, "the connections to end", func() bool { return len(s.clients.all()) == 0 })
	if n := s.stats.panics.Load(); n != 0 {
		t.Errorf("%d connections panicked", n)
	}
	if grown := heapAfter(before); grown > 16<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	}
	wantServed(t, address)
}
