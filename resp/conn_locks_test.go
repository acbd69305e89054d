package resp

import (
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// withLock runs a test in which holder has taken and holds the lock k for 20 s at a time.
func withLock(t *testing.T, name string, test func(t *testing.T, s *Server, store *memoryStore, holder, other *testClient)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			store := newMemoryStore()
			s, l := serveInMemory(t, DefaultConfig(), store)
			holder, other := l.dial(t), l.dial(t)
			holder.SetDeadline(time.Time{})
			other.SetDeadline(time.Time{})
			holder.want("+OK\r\n", "HOLDLOCKS", "token", "20", "k")
			holder.want("+OK\r\n", "SET", "k", "token", "NX", "EX", "20")
			test(t, s, store, holder, other)
		})
	})
}

// wantLockAfter waits, and then checks whether another client finds the lock k taken.
func (c *testClient) wantLockAfter(d time.Duration, taken bool) {
	c.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	c.do("SET", "clock", "moves with a write")
	if got := c.do("EXISTS", "k") == ":1\r\n"; got != taken {
		c.t.Errorf("after %v more, the lock exists: %t", d, got)
	}
}

func TestHoldLocks(t *testing.T) {
	ends := map[string]func(holder, other *testClient){
		"a close": func(holder, _ *testClient) { holder.Close() },
		"QUIT":    func(holder, _ *testClient) { holder.do("QUIT"); holder.rest(); holder.Close() },
		"RESET":   func(holder, _ *testClient) { holder.do("RESET") },
		"a kill":  func(_, other *testClient) { other.want(":1\r\n", "CLIENT", "KILL", "SKIPME", "YES") },
	}
	for name, end := range ends {
		withLock(t, "the lock lasts until "+name, func(t *testing.T, _ *Server, _ *memoryStore, holder, other *testClient) {
			other.wantLockAfter(2*time.Minute, true)
			end(holder, other)
			other.wantLockAfter(0, false)
		})
	}
	withLock(t, "a lock that is given up costs no write", func(t *testing.T, _ *Server, store *memoryStore, holder, other *testClient) {
		holder.want("+OK\r\n", "HOLDLOCKS", "token", "20")
		holder.Close()
		time.Sleep(19 * time.Second)
		if len(store.groups) != 1 {
			t.Errorf("%d writes, want only the SET", len(store.groups))
		}
		other.wantLockAfter(0, true)
		other.wantLockAfter(2*time.Second, false)
	})
	withLock(t, "another's lock is left alone", func(t *testing.T, _ *Server, _ *memoryStore, holder, other *testClient) {
		other.do("SET", "k", "other", "EX", "100")
		time.Sleep(30 * time.Second)
		holder.Close()
		other.wantLockAfter(69*time.Second, true)
		other.wantLockAfter(2*time.Second, false)
	})
	withLock(t, "repeating postpones no renewal", func(t *testing.T, _ *Server, _ *memoryStore, holder, other *testClient) {
		for range 60 {
			holder.want("+OK\r\n", "HOLDLOCKS", "token", "20", "k", "awaited")
			other.wantLockAfter(time.Second, true)
		}
	})
	withLock(t, "a shorter TTL is renewed in time", func(t *testing.T, _ *Server, _ *memoryStore, holder, other *testClient) {
		holder.do("HOLDLOCKS", "token", "1", "k")
		holder.do("EXPIRE", "k", "1")
		other.wantLockAfter(time.Minute, true)
	})
	withLock(t, "a pause of 10 s loses no lock", func(t *testing.T, _ *Server, _ *memoryStore, _, other *testClient) {
		for range 20 {
			other.do("CLIENT", "PAUSE", "10000", "WRITE")
			other.wantLockAfter(10*time.Second+300*time.Millisecond, true)
		}
	})
	withLock(t, "a holder is never idle, and may block, park or select", func(t *testing.T, s *Server, _ *memoryStore, holder, other *testClient) {
		holder.do("SELECT", "1")
		holder.do("BLPOP", "list", "30")
		other.do("CONFIG", "SET", "timeout", "5")
		parkAll(s)
		for range 30 {
			other.wantLockAfter(time.Second, true)
		}
		holder.want("+PONG\r\n", "PING")
	})
	withLock(t, "a server that stops leaves the lock to expire", func(t *testing.T, s *Server, store *memoryStore, _, _ *testClient) {
		s.Shutdown(t.Context())
		_, l := serveInMemory(t, DefaultConfig(), store)
		other := l.dial(t)
		other.wantLockAfter(15*time.Second, true)
		other.wantLockAfter(6*time.Second, false)
	})
	withLock(t, "a successor keeps the lock", func(t *testing.T, s *Server, store *memoryStore, holder, other *testClient) {
		time.Sleep(4 * time.Second)
		detached, _ := s.Detach(time.Minute)
		time.Sleep(12 * time.Second)
		successor, l := serveInMemory(t, DefaultConfig(), store)
		for _, d := range detached {
			d.Conn.SetDeadline(time.Time{})
			if err := successor.Attach(d, []net.Listener{l}, nil); err != nil {
				t.Fatal(err)
			}
		}
		other.wantLockAfter(time.Minute, true)
		holder.Close()
		other.wantLockAfter(0, false)
	})
}

// A renewal may be due before the connection's first commands have been answered.
func TestHoldLocksDuringFirstCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.ProtectedMode = false // so that a connection needs no check after it is accepted
		_, l := serveInMemory(t, cfg, newMemoryStore())
		other := l.dial(t)
		other.do("CLIENT", "PAUSE", "8000", "WRITE")
		holder := l.dial(t)
		holder.send(command("HOLDLOCKS", "token", "20", "k") + command("SET", "k", "token", "EX", "20"))
		other.wantLockAfter(40*time.Second, true)
	})
}

func TestHoldLocksRefusals(t *testing.T) {
	withLock(t, "the earlier locks stay held", func(t *testing.T, _ *Server, _ *memoryStore, holder, other *testClient) {
		other.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">secret", "~k*", "+@all")
		holder.want("+OK\r\n", "AUTH", "app", "secret")
		refused := func(want string, args ...string) {
			t.Helper()
			if got := holder.do(append([]string{"HOLDLOCKS", "token"}, args...)...); !strings.HasPrefix(got, want) {
				t.Errorf("%.50q: got %q, want %q", args, got, want)
			}
		}
		for _, seconds := range []string{"0", "-1", "1.5", "2147483648"} {
			refused("-ERR invalid expire time", seconds, "k")
		}
		refused("-ERR a connection can hold", "20", strings.Repeat("k", maxHeldLockBytes))
		refused("-ERR a connection can hold", append([]string{"20"}, slices.Repeat([]string{"k"}, maxHeldLocks+1)...)...)
		refused("-NOPERM", "20", "foreign")
		other.wantLockAfter(time.Minute, true)

		other.do("ACL", "SETUSER", "app", "-eval")
		refused("-NOPERM", "20", "k")
		other.do("ACL", "SETUSER", "app", "resetkeys")
		other.wantLockAfter(21*time.Second, false)
	})
}
