package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

// serveStaging serves a cluster that stages 8 MiB, with room for 1 MiB in a request.
func serveStaging(t *testing.T) (*Server, *memoryStore, string) {
	cfg, store := DefaultConfig(), newMemoryStore()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes, store.status.MaxStaged = 1<<20, 1<<20, 8<<20
	store.status.Version = 3
	s, address := serve(t, cfg, store)
	dial(t, address).want("+OK\r\n", "CONFIG", "SET", "maxmemory", "32mb")
	return s, store, address
}

// queueMegabytes begins a transaction, and returns the reply to its last command.
func queueMegabytes(c *testClient, megabytes int) (last string) {
	c.want("+OK\r\n", "MULTI")
	for range 2 * megabytes {
		last = c.do("RPUSH", "l", strings.Repeat("x", 500_000))
	}
	return last
}

func TestLargeTransaction(t *testing.T) {
	s, store, address := serveStaging(t)
	c, other := dial(t, address), dial(t, address)
	queueMegabytes(c, 5)
	if got := queueMegabytes(other, 4); got != "-ERR too many large transactions are open\r\n" {
		t.Errorf("beside it: got %q", got)
	}
	other.want("+OK\r\n", "DISCARD")
	c.want("+QUEUED\r\n", "SELECT", "1")
	c.want("+QUEUED\r\n", "LLEN", "l")
	c.want("*12\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n:10\r\n+OK\r\n:0\r\n", "EXEC")
	store.mu.Lock()
	if got := fmt.Sprint(store.groups[len(store.groups)-4:]); got != "[[4] [4] [3] [0]]" {
		t.Errorf("commands in each step: %s", got)
	}
	store.mu.Unlock()

	if got := queueMegabytes(other, 9); !strings.Contains(got, "8388608 bytes of memory (maxmemory)") {
		t.Errorf("beyond the bound: got %q", got)
	}
	other.Close()
	wait.Until(t, "the memory to come back", func() bool { return s.largeQueued.takeUpTo("default", 0, 0, 0) })
}

// A transaction that only reads is never replicated, whatever its size.
func TestLargeReadingTransaction(t *testing.T) {
	_, store, address := serveStaging(t)
	c := dial(t, address)
	for want, keys := range map[string][]string{
		"*5\r\n":     slices.Repeat([]string{"k"}, 15_000), // large in memory, but it fits into a message
		"-EXECABORT": {strings.Repeat("k", 300_000)},
	} {
		c.want("+OK\r\n", "MULTI")
		for range 5 {
			c.want("+QUEUED\r\n", append([]string{"EXISTS"}, keys...)...)
		}
		if got := c.do("EXEC"); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	if len(store.groups) != 1 {
		t.Errorf("the log has the groups %v, want only that of CONFIG SET", store.groups)
	}
}

// A user with an open transaction of the largest size leaves room for that of another.
func TestLargeTransactionsOfUsers(t *testing.T) {
	_, _, address := serveStaging(t)
	greedy, other := dial(t, address), dial(t, address)
	greedy.want("+OK\r\n", "ACL", "SETUSER", "other", "on", ">pw", "~*", "+@all")
	other.want("+OK\r\n", "AUTH", "other", "pw")
	queueMegabytes(greedy, 8)
	queueMegabytes(other, 3)
	other.want("*6\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n", "EXEC")
}

func TestLargeTransactionFails(t *testing.T) {
	_, _, address := serveStaging(t)
	c, other := dial(t, address), dial(t, address)
	c.want("+OK\r\n", "WATCH", "k")
	queueMegabytes(c, 3)
	other.want("+OK\r\n", "SET", "k", "v")
	c.want("*-1\r\n", "EXEC")

	queueMegabytes(c, 5)
	other.want("+OK\r\n", "CONFIG", "SET", "maxmemory", "12mb")
	if got := c.do("EXEC"); strings.Count(got, "EXECABORT") != 1 || !strings.Contains(got, "(maxmemory)") {
		t.Errorf("the bound has shrunk: got %q", got)
	}
	c.want(":0\r\n", "LLEN", "l")
}
