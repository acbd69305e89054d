package resp

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/test/kit/wait"
)

func TestMaintNotificationsCommand(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	if got := c.do("CLIENT", "MAINT_NOTIFICATIONS", "ON"); !strings.HasPrefix(got, "-ERR CLIENT MAINT_NOTIFICATIONS needs RESP3") {
		t.Errorf("with RESP2: %q", got)
	}
	c.do("HELLO", "3")
	for line, want := range map[string]string{
		"ON":                                   "+OK\r\n",
		"on MOVING-endpoint-TYPE External-IP":  "+OK\r\n",
		"ON moving-endpoint-type none":         "+OK\r\n",
		"OFF":                                  "+OK\r\n",
		"maybe":                                "-ERR syntax error\r\n",
		"ON moving-endpoint-type":              "-ERR syntax error\r\n",
		"ON moving-endpoint-type somewhere":    "-ERR syntax error\r\n",
		"ON other-option none":                 "-ERR syntax error\r\n",
		"ON moving-endpoint-type none another": "-ERR syntax error\r\n",
	} {
		c.want(want, append([]string{"CLIENT", "MAINT_NOTIFICATIONS"}, strings.Fields(line)...)...)
	}

	// During an upgrade, all nodes answer like the oldest one.
	store.mu.Lock()
	store.status.KnowsMoves = false
	store.mu.Unlock()
	c.want("-ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP.\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON")
}

// newPairStore returns a store whose cluster has a second node.
func newPairStore() *memoryStore {
	store := newMemoryStore()
	store.status.Members = append(store.status.Members, status.Member{ID: "n2", Voter: true, Reachable: true})
	return store
}

// A node that stops tells each client what its library can make use of. Until the client goes, the node
// answers it.
func TestMoving(t *testing.T) {
	const own = "10.0.0.1:6379"
	for _, test := range []struct {
		name, announce, next, library, endpoint string
		want                                    string // ID is the number of the event
	}{
		{"another host", own, "10.0.0.2:6379", "node-redis", "internal-ip", ">4 $6 MOVING :ID :30 $13 10.0.0.2:6379"},
		{"another port", own, "10.0.0.1:6380", "go-redis(,go1.26)", "external-ip", ">4 $6 MOVING :ID :30 $13 10.0.0.1:6380"},
		{"no kind of address", own, "b:6379", "SE.Redis", "", ">4 $6 MOVING :ID :30 $6 b:6379"},
		{"only who asked for no address gets none", own, "10.0.0.2:6379", "node-redis", "none", ">4 $6 MOVING :ID :6 _"},
		{"redis-py keeps the port", own, "10.0.0.2:6379", "redis-py", "internal-ip", ">4 $6 MOVING :ID :30 $13 10.0.0.2:6379"},
		{"redis-py cannot change the port", own, "10.0.0.1:6380", "redis-py", "internal-ip", ">4 $12 FAILING_OVER :ID :30 $1 1"},
		{"addresses that clients may not reach", "", "10.0.0.2:6379", "node-redis", "internal-ip", ""},
		{"no client reads IPv6", own, "[fd00::2]:6379", "node-redis", "internal-ip", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := DefaultConfig()
				cfg.Announce = test.announce
				s, l := serveInMemory(t, cfg, newPairStore())
				const term = 100 // later than that of the store, which would list its own node
				s.usePlaces(term, places{{"n1", own}, {"n2", test.next}})
				c, other := l.dial(t), l.dial(t)
				c.do("HELLO", "3")
				c.do("CLIENT", "SETINFO", "LIB-NAME", test.library)
				line := []string{"CLIENT", "MAINT_NOTIFICATIONS", "ON"}
				if test.endpoint != "" {
					line = append(line, "moving-endpoint-type", test.endpoint)
				}
				c.want("+OK\r\n", line...)
				other.want("+PONG\r\n", "PING")

				done := make(chan error)
				go func() { done <- s.Shutdown(t.Context()) }()
				wait.Until(t, "the node to leave", s.leaving.Load)
				c.want("+OK\r\n", "SET", "k", "1") // nothing is said before there is another node to go to
				s.usePlaces(term, places{{"n2", test.next}})
				if test.want == "" {
					if got := c.rest(); got != "" {
						t.Errorf("got %q", got)
					}
				} else {
					got := c.reply()
					want := strings.ReplaceAll(strings.Replace(test.want, "ID", fmt.Sprint(s.moving.Load()), 1), " ", "\r\n") + "\r\n"
					if got != want {
						t.Errorf("got %q, want %q", got, want)
					}
					if !strings.Contains(test.want, "FAILING_OVER") {
						late := l.dial(t) // some clients go on to dial the old address
						late.do("HELLO", "3")
						late.want("+OK\r\n", line...)
						if got := late.reply(); !strings.Contains(got, "MOVING") {
							t.Errorf("a new client got %q", got)
						}
						late.Close()
						c.want("+OK\r\n", "SET", "k", "2")
						other.want("+PONG\r\n", "PING")
					}
				}
				c.Close()
				if err := <-done; err != nil {
					t.Errorf("Shutdown returned %v", err)
				}
			})
		})
	}
}

// A client that is in a transaction hears of the move after it. One that listens to channels does not.
func TestMovingAfterTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.Announce = "a:6379"
		s, l := serveInMemory(t, cfg, newPairStore())
		const term = 100
		s.usePlaces(term, places{{"n1", "a:6379"}, {"n2", "b:6379"}})
		c, listener := l.dial(t), l.dial(t)
		for _, one := range []*testClient{c, listener} {
			one.do("HELLO", "3")
			one.want("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON")
		}
		c.want("+OK\r\n", "WATCH", "k")
		c.want("+OK\r\n", "MULTI")
		listener.do("SUBSCRIBE", "news")

		done := make(chan error)
		go func() { done <- s.Shutdown(t.Context()) }()
		s.usePlaces(term, places{{"n2", "b:6379"}})
		wait.Until(t, "the node to leave", s.leaving.Load)
		time.Sleep(50 * time.Millisecond)
		c.want("+QUEUED\r\n", "SET", "k", "1")
		c.want("*1\r\n+OK\r\n", "EXEC")
		if got := c.reply(); !strings.Contains(got, "MOVING") {
			t.Errorf("got %q", got)
		}
		c.Close()
		if got := listener.rest(); got != "" {
			t.Errorf("the listener got %q", got)
		}
		if err := <-done; err != nil {
			t.Errorf("Shutdown returned %v", err)
		}
	})
}

// A pool dials the old address again while its connections move. The node must not close such a connection in its handshake.
func TestStopWaitsForHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.Announce = "a:6379"
		s, l := serveInMemory(t, cfg, newPairStore())
		s.usePlaces(100, places{{"n2", "b:6379"}})
		first, second := l.dial(t), l.dial(t)
		first.do("HELLO", "3")
		first.want("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON")
		second.do("HELLO", "3") // and no more yet
		begun := time.Now()
		done := make(chan error, 1)
		go func() { done <- s.Shutdown(t.Context()) }()
		first.reply()
		first.Close()
		wait.Until(t, "the end of the drain", s.stopping.Load)
		if took := time.Since(begun); took < settleTime {
			t.Errorf("the node stopped serving after %v", took)
		}
		<-done
	})
}

// A node that stops does not wait for clients that cannot move now: a pool does not look at idle connections, and who waits
// for an element reads nothing else.
func TestStopWithIdleClients(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Announce = "a:6379"
	for name, args := range map[string][]string{"idle": {"PING"}, "waits": {"BLPOP", "q", "0"}, "watches": {"WATCH", "k"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, l := serveInMemory(t, cfg, newPairStore())
				s.usePlaces(100, places{{"n2", "b:6379"}})
				c := l.dial(t)
				c.do("HELLO", "3")
				c.want("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON")
				c.send(command(args...))
				wait.Until(t, "the command", func() bool { return s.clients.all()[0].profile.lastName() == strings.ToLower(args[0]) })
				begun := time.Now()
				if err := s.Shutdown(t.Context()); err != nil {
					t.Error(err)
				}
				if took := time.Since(begun); took >= moveTime {
					t.Errorf("the node stopped after %v", took)
				}
			})
		})
	}
}
