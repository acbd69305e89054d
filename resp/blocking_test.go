package resp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/wait"
)

// awaitBlocked returns when so many clients wait, and the keyspace knows them. It needs virtual time.
func awaitBlocked(t *testing.T, s *Server, want int64) {
	t.Helper()
	wait.Until(t, fmt.Sprint(want, " clients to wait"), func() bool { return s.waiting.Load() == want })
	synctest.Wait()
}

// A client that waits can be released by another one. Its next commands are answered after that, in their order.
func TestUnblock(t *testing.T) { synctest.Test(t, testUnblock) }

func testUnblock(t *testing.T) {
	s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	admin, client := l.dial(t), l.dial(t)
	id := strings.Trim(client.do("CLIENT", "ID"), ":\r\n")
	admin.want("+OK\r\n", "XGROUP", "CREATE", "stream", "g", "$", "MKSTREAM")
	const unblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"
	for _, test := range []struct{ line, how, want string }{
		{"BLPOP nosuch 0", "TIMEOUT", "*-1\r\n"}, {"BLPOP nosuch 0", "ERROR", unblocked},
		{"XREAD BLOCK 0 STREAMS stream $", "TIMEOUT", "*-1\r\n"}, {"XREAD BLOCK 0 STREAMS stream $", "ERROR", unblocked},
		{"XREADGROUP GROUP g c BLOCK 0 STREAMS stream >", "TIMEOUT", "*-1\r\n"}, {"XREADGROUP GROUP g c BLOCK 0 STREAMS stream >", "ERROR", unblocked},
	} {
		client.send(command(strings.Fields(test.line)...) + command("ECHO", "next"))
		awaitBlocked(t, s, 1)
		admin.want(":1\r\n", "CLIENT", "UNBLOCK", id, test.how)
		if got := client.reply(); got != test.want {
			t.Errorf("%s, %s: got %q, want %q", test.line, test.how, got, test.want)
		}
		if got := client.reply(); got != "$4\r\nnext\r\n" {
			t.Errorf("then %q", got)
		}
	}
	admin.want(":0\r\n", "CLIENT", "UNBLOCK", id)

	// What a client sends while it waits is not lost, however long it is.
	long := strings.Repeat("x", 100<<10)
	client.send(command("BLPOP", "list", "0"))
	awaitBlocked(t, s, 1)
	client.send(command("ECHO", long))
	time.Sleep(10 * time.Millisecond)
	admin.want(":1\r\n", "RPUSH", "list", "a")
	if got := client.reply(); got != "*2\r\n$4\r\nlist\r\n$1\r\na\r\n" {
		t.Errorf("BLPOP: %q", got)
	}
	if got := client.reply(); !strings.Contains(got, long) {
		t.Errorf("ECHO of %d bytes: %d bytes", len(long), len(got))
	}

	// A client that has gone takes nothing with it, and does not hold up the end of the server.
	client.send(command("BLPOP", "list", "0"))
	awaitBlocked(t, s, 1)
	client.Close()
	awaitBlocked(t, s, 0)
	admin.want(":1\r\n", "RPUSH", "list", "b")
	admin.want(":1\r\n", "LLEN", "list")
	last := l.dial(t)
	last.send(command("BLPOP", "nosuch", "0"))
	awaitBlocked(t, s, 1)
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

// Clients that wait keep their commands. That leaves memory for the large commands of others, and for what other users wait for.
func TestMemoryOfWaitingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 4<<20, 4<<20, 16<<20
		cfg.StallTimeout = 500 * time.Millisecond
		s, l := serveInMemory(t, cfg, newMemoryStore())
		l.dial(t).want("+OK\r\n", "ACL", "SETUSER", "bob", "on", "nopass", "~*", "+@all")
		names := make([]string, 2000)
		for i := range names {
			names[i] = fmt.Sprint("stream", i)
		}
		many := command(append(append([]string{"XREAD", "BLOCK", "0", "STREAMS"}, names...), slices.Repeat([]string{"$"}, len(names))...)...)
		long := command("XREAD", "BLOCK", "0", "STREAMS", strings.Repeat("x", 256<<10), "$")
		waiting := int64(0)
		for i := range 20 {
			client := l.dial(t)
			client.send([]string{many, long}[i%2])
			answered := make(chan struct{})
			go func() {
				client.Read(make([]byte, 1))
				close(answered)
			}()
			wait.Until(t, "the client to wait, or for an error", func() bool {
				select {
				case <-answered:
					return true
				default:
					return s.waiting.Load() > waiting
				}
			})
			waiting = s.waiting.Load()
		}
		if waiting < 3 || waiting > 10 {
			t.Errorf("%d clients wait", waiting)
		}
		other := l.dial(t)
		other.want("+OK\r\n", "SET", "k", strings.Repeat("x", 3<<20))
		for _, want := range []string{"-ERR too many clients wait already\r\n", "*-1\r\n"} {
			if got := other.do("XREAD", "BLOCK", "1", "STREAMS", strings.Repeat("x", 1<<20), "$"); got != want {
				t.Errorf("got %.80q, want %q", got, want)
			}
			other.want("+OK\r\n", "AUTH", "bob", "x")
		}
	})
}

// A client that has gone takes nothing with it, whatever it has sent behind its command. One that sends without end while it
// waits is closed.
func TestGoneWhileWaiting(t *testing.T) { synctest.Test(t, testGoneWhileWaiting) }

func testGoneWhileWaiting(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 1<<20, 1<<20, 16<<20
	s, l := serveInMemory(t, cfg, newMemoryStore())
	for _, bytes := range []int{5000, 500_000, 2 << 20} {
		client := l.dial(t)
		client.send(command("BLPOP", "list", "0"))
		awaitBlocked(t, s, 1)
		client.Write(make([]byte, bytes)) // fails if it is too much
		client.Close()
		awaitBlocked(t, s, 0)
	}
	wait.Until(t, "all memory to come back", func() bool {
		if !s.commandMemory.TryAcquire(cfg.InflightBytes) {
			return false
		}
		s.commandMemory.Release(cfg.InflightBytes)
		s.heldQuota.mu.Lock()
		defer s.heldQuota.mu.Unlock()
		return s.heldQuota.Total() == 0
	})
}

// CLIENT LIST shows what came before the command that a client waits with.
func TestListOfWaitingClient(t *testing.T) { synctest.Test(t, testListOfWaitingClient) }

func testListOfWaitingClient(t *testing.T) {
	s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	admin, client := l.dial(t), l.dial(t)
	client.send(command("SELECT", "3") + command("BLPOP", "list", "0"))
	awaitBlocked(t, s, 1)
	if list := admin.do("CLIENT", "LIST"); !strings.Contains(list, " flags=b db=3 ") {
		t.Error(list)
	}
}

// A node of an older version does not know commands like BLPOP, and would keep the elements that they take. So during an
// upgrade they do not get into the log, neither in a transaction nor from an agent.
func TestBlockingDuringUpgrade(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	client, agent := dial(t, address), dialAgent(t, address, "", "")
	client.want(":1\r\n", "RPUSH", "q", "x")
	store.old = fsm.NewError("ERR", "old")
	client.want("+OK\r\n", "MULTI")
	client.want("-ERR old\r\n", "BLPOP", "q", "1")
	client.want("-EXECABORT Transaction discarded because of previous errors.\r\n", "EXEC")
	for _, line := range []string{"BLPOP q 1", "AWAIT 1 BLPOP q 1"} {
		if got := agent.write(fsm.Request{Calls: callsOfLines(line)}); strings.TrimSpace(got) != "-ERR old" {
			t.Errorf("%s: got %s", line, got)
		}
	}
	client.want(":1\r\n", "LLEN", "q")
}

// The setting timeout closes connections of silent clients. A client that waits for an element is none of them, and its
// end is still noticed after this time.
func TestIdleTimeoutWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		admin := l.dial(t)
		admin.want("+OK\r\n", "CONFIG", "SET", "timeout", "1")
		client := l.dial(t)
		client.want("+PONG\r\n", "PING")
		client.send(command("BLPOP", "list", "0"))
		for range 3 {
			time.Sleep(500 * time.Millisecond)
			admin.want("+PONG\r\n", "PING")
		}
		awaitBlocked(t, s, 1)
		client.Close()
		awaitBlocked(t, s, 0)
	})
}

// CLIENT KILL answers when the client does not wait any more, also if the log is slow. So the next element is for others.
func TestKillWaitingClient(t *testing.T) { synctest.Test(t, testKillWaitingClient) }

func testKillWaitingClient(t *testing.T) {
	store := newMemoryStore()
	store.writePermits = make(chan struct{}, 1) // each write takes an element
	s, l := serveInMemory(t, DefaultConfig(), store)
	admin, client := l.dial(t), l.dial(t)
	id := strings.Trim(client.do("CLIENT", "ID"), ":\r\n")
	client.send(command("BLPOP", "list", "0"))
	store.writePermits <- struct{}{}
	wait.Until(t, "the client to wait", func() bool { return len(store.machine.Waiters()) > 0 })
	time.AfterFunc(100*time.Millisecond, func() { store.writePermits <- struct{}{} })
	admin.want(":1\r\n", "CLIENT", "KILL", "ID", id)
	if n := len(store.machine.Waiters()); n != 0 {
		t.Error("a client that was killed still waits")
	}
	awaitBlocked(t, s, 0)
}

// An agent hears short answers to its clients. For a long one it has to ask: the queue of its connection has a limit.
func TestLongAnswerForAgent(t *testing.T) {
	for length, want := range map[int]fsm.Reply{10: fsm.BulkString(strings.Repeat("x", 10)), 40 << 20: fsm.Dropped} {
		store := newMemoryStore()
		store.served = fsm.BulkString(strings.Repeat("x", length))
		_, address := serve(t, DefaultConfig(), store)
		agent := dialAgent(t, address, "", "")
		d := wire.Decoder{Buf: []byte(agent.ask("AWAIT", func(e *wire.Encoder) {
			e.String(agent.secret)
			e.Uint(agent.incarnation)
		}))}
		if number, reply := d.Uint(), d.String(); number != 7 || reply != string(want) {
			t.Errorf("%d bytes: client %d gets %.50q", length, number, reply)
		}
	}
}

// More clients wait for an entry than may read at the same time, and it is long. All get it, and the memory for their replies
// is given back.
func TestManyReaders(t *testing.T) { synctest.Test(t, testManyReaders) }

func testManyReaders(t *testing.T) {
	cfg := DefaultConfig()
	s, l := serveInMemory(t, cfg, newMemoryStore())
	long := strings.Repeat("x", 2*freeBuffer)
	var clients []*testClient
	for range 2*maxConcurrentReaders + 1 {
		c := l.dial(t)
		c.send(command("XREAD", "BLOCK", "0", "STREAMS", "s", "$"))
		clients = append(clients, c)
	}
	awaitBlocked(t, s, int64(len(clients)))
	l.dial(t).want("$3\r\n1-0\r\n", "XADD", "s", "1", "f", long)
	for _, c := range clients {
		if got := c.reply(); !strings.Contains(got, long) {
			t.Fatalf("a client gets %.100q", got)
		}
		c.want("+PONG\r\n", "PING")
	}
	if !s.commandMemory.TryAcquire(cfg.InflightBytes) {
		t.Error("memory is still taken")
	}
}

// slowUpstream is an agent's way to nodes that do not confirm subscriptions.
type slowUpstream struct {
	*testUpstream
	subscribing chan struct{}
}

func (u slowUpstream) LoggedIn() bool   { return true }
func (u slowUpstream) UserName() string { return "default" }

func (u slowUpstream) Subscribe(ctx context.Context, _ uint64, _ string, clients int) error {
	if clients < 0 {
		return nil
	}
	u.subscribing <- struct{}{}
	<-ctx.Done()
	return fsm.NewError("CLUSTERDOWN", "no node")
}

// At an agent, CLIENT UNBLOCK may also come while XREAD is subscribing to the changes of its keys.
func TestUnblockDuringSubscription(t *testing.T) {
	upstream := slowUpstream{newTestUpstream(newMemoryStore()), make(chan struct{})}
	_, address := serveAgent(t, upstream)
	unblockThere(t, address, upstream.subscribing)
}

// unblockThere sends CLIENT UNBLOCK to a client that has sent XREAD, when the command has come to a certain place.
func unblockThere(t *testing.T, address string, there <-chan struct{}) {
	t.Helper()
	admin, client := dial(t, address), dial(t, address)
	id := strings.Trim(client.do("CLIENT", "ID"), ":\r\n")
	client.send(command("XREAD", "BLOCK", "0", "STREAMS", "s", "$"))
	<-there
	admin.want(":1\r\n", "CLIENT", "UNBLOCK", id, "ERROR")
	if got := client.reply(); got != "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n" {
		t.Errorf("got %q", got)
	}
}

// slowReads has no answer to a read before the client gives up.
type slowReads struct {
	*memoryStore
	reading chan struct{}
}

func (s slowReads) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	s.reading <- struct{}{}
	<-ctx.Done()
	return nil, fsm.NewError("CLUSTERDOWN", "no leader")
}

// CLIENT UNBLOCK may come while XREAD is reading.
func TestUnblockDuringRead(t *testing.T) {
	store := slowReads{newMemoryStore(), make(chan struct{})}
	_, address := serve(t, DefaultConfig(), store)
	unblockThere(t, address, store.reading)
}
