package resp

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
	"holdfast/test/kit/wait"
)

// A client hears of changes to what it has read, once, and after the reply that it may keep. It hears of nothing else.
func TestTracking(t *testing.T) { synctest.Test(t, testTracking) }

func testTracking(t *testing.T) {
	_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	writer := l.dial(t)
	invalid := func(keys ...string) string {
		m := fmt.Sprintf(">2\r\n$10\r\ninvalidate\r\n*%d\r\n", len(keys))
		for _, key := range keys {
			m += fmt.Sprintf("$%d\r\n%s\r\n", len(key), key)
		}
		return m
	}
	for _, test := range []struct {
		options string
		steps   []string // ">command" of the client, "<command" of another one
		want    []string // what the client hears
	}{
		{"", []string{">GET a", ">MGET b c", "<SET a 1", "<SET a 2", "<SET x 1", "<DEL c b"}, []string{invalid("a")}},
		{"", []string{"<SET a 1", ">GET a", "<PEXPIRE a 20"}, []string{invalid("a")}},
		{"", []string{">GET a", ">SET a 3"}, []string{invalid("a")}},
		{"NOLOOP", []string{">GET a", ">SET a 3", ">GET b", "<SET b 1"}, []string{invalid("b")}},
		{"OPTIN", []string{">GET a", ">CLIENT CACHING YES", ">GET b", "<SET a 1", "<SET b 1"}, []string{invalid("b")}},
		{"OPTOUT", []string{">GET a", ">CLIENT CACHING NO", ">GET b", "<SET b 1", "<SET a 1"}, []string{invalid("a")}},
		{"BCAST PREFIX user: PREFIX sess:", []string{"<SET a 1", "<SET user:1 x", "<MSET sess:2 x sess:1 x other 1"}, []string{invalid("user:1"), invalid("sess:1", "sess:2")}},
		{"BCAST", []string{"<SET a 1"}, []string{invalid("a")}},
		{"", []string{"<PFADD p 1", ">GET p", "<PFCOUNT p"}, []string{invalid("p")}},
		{"", []string{">GET a", "<FLUSHALL"}, []string{">2\r\n$10\r\ninvalidate\r\n_\r\n"}},
		{"", []string{">GET a", ">CLIENT TRACKING OFF", "<SET a 1"}, nil},
	} {
		client := l.dial(t)
		client.do("HELLO", "3")
		if got := client.do(strings.Fields("CLIENT TRACKING ON " + test.options)...); got != "+OK\r\n" {
			t.Fatalf("%s: %q", test.options, got)
		}
		var heard []string
		ask := func(args ...string) { // messages can come before the reply
			client.send(command(args...))
			for {
				reply := client.reply()
				if reply[0] != '>' {
					return
				}
				heard = append(heard, reply)
			}
		}
		for _, step := range test.steps {
			if words := strings.Fields(step[1:]); step[0] == '>' {
				ask(words...)
			} else {
				writer.do(words...)
			}
		}
		wait.Until(t, fmt.Sprint("the invalidations of ", test.steps), func() bool { // an expired key takes a moment
			ask("PING")
			return len(heard) >= len(test.want)
		})
		if got, want := strings.Join(heard, ""), strings.Join(test.want, ""); got != want {
			t.Errorf("%s %q: heard %q, want %q", test.options, test.steps, got, want)
		}
		client.Close()
	}
}

// A client with RESP2 is told on another connection.
func TestTrackingRedirect(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	reader, listener, writer := dial(t, address), dial(t, address), dial(t, address)
	id := strings.Trim(listener.do("CLIENT", "ID"), ":\r\n")
	listener.do("SUBSCRIBE", invalidateChannel)
	reader.want("+OK\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
	reader.want(":"+id+"\r\n", "CLIENT", "GETREDIR")
	reader.do("GET", "a")
	writer.do("SET", "a", "1")
	if got, want := listener.reply(), "*3\r\n$7\r\nmessage\r\n$20\r\n"+invalidateChannel+"\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	reader.want("+PONG\r\n", "PING")
}

// What the target of a redirection hears depends on its protocol and state. If it has gone, the reader hears that.
func TestRedirectTargets(t *testing.T) {
	const pong = "+PONG\r\n"
	for _, test := range []struct{ name, before, after, target, reader string }{
		{"RESP3", "HELLO 3", "PING", invalidateA, pong},
		{"RESP3 later", "PING", "HELLO 3", invalidateA, pong},
		{"blocked", "HELLO 3\r\nBLPOP a 0", "PING", ">2\r\n$10\r\ninvalidate\r\n_\r\n" + pong, pong},
		{"unsubscribed", "SUBSCRIBE c", "UNSUBSCRIBE", ":0\r\n", pong},
		{"gone", "SUBSCRIBE c", "QUIT", "+OK\r\n", ">2\r\n$21\r\ntracking-redir-broken\r\n:1\r\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
				target := l.dial(t)
				var heard strings.Builder
				go io.Copy(&heard, target)
				target.send(test.before + "\r\n")
				synctest.Wait()
				reader := l.dial(t)
				reader.do("HELLO", "3")
				reader.want("+OK\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", "1")
				reader.do("GET", "a")
				target.send(test.after + "\r\n")
				synctest.Wait()
				l.dial(t).do("RPUSH", "a", "1")
				reader.want(test.reader, "PING")
				synctest.Wait()
				if !strings.HasSuffix(heard.String(), test.target) {
					t.Errorf("the target got %q, want %q at the end", heard.String(), test.target)
				}
			})
		})
	}
}

// A node does not remember copies without limit: the client has to drop some of them before.
func TestTrackingIsBounded(t *testing.T) {
	server, address := serve(t, DefaultConfig(), newMemoryStore())
	client := dial(t, address)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	server.tracking.maxSize = 10 * (copySize + 2)
	dropped := 0
	for i := range 25 {
		client.send(command("GET", fmt.Sprintf("%02d", i)))
		for client.reply()[0] == '>' {
			dropped++
		}
	}
	client.send(command("PING"))
	for client.reply()[0] == '>' {
		dropped++
	}
	if _, keys, items, _ := server.tracking.counts(); keys != 10 || items != 10 || dropped != 15 {
		t.Errorf("%d keys and %d copies are remembered, %d dropped", keys, items, dropped)
	}
	client.Close()
	wait.Until(t, "the client to be forgotten", func() bool {
		clients, keys, items, _ := server.tracking.counts()
		return clients+keys+items == 0
	})
}

// Keeping the names of changed keys costs time with each write. A node does it only while somebody tracks keys.
func TestNobodyTracks(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	writer := dial(t, address)
	tracked := func() bool {
		writer.want("+OK\r\n", "SET", "k", "v")
		store.mu.Lock()
		defer store.mu.Unlock()
		keys, _ := store.machine.Changes()
		return len(keys) > 0
	}
	for _, test := range []struct {
		who   string
		begin func() (end func())
	}{
		{"a client", func() func() {
			c := dial(t, address)
			c.do("HELLO", "3")
			c.want("+OK\r\n", "CLIENT", "TRACKING", "ON")
			return func() { c.want("+OK\r\n", "CLIENT", "TRACKING", "OFF") }
		}},
		{"an agent", func() func() {
			a := dialAgent(t, address, "", "")
			a.ask("LISTEN", listenToChanges)
			return func() { a.Close() }
		}},
	} {
		end := test.begin()
		for range 3 {
			if !tracked() {
				t.Errorf("%s tracks keys, and the node does not", test.who)
			}
		}
		end()
		wait.Until(t, "tracking to end after "+test.who+" has gone", func() bool { return !tracked() })
	}
}

// A node that has just started applies old entries, while its clients get new values from the leader. They must not hear
// of changes that they have seen already.
func TestTrackingOfOldEntries(t *testing.T) {
	store := newMemoryStore()
	server, address := serve(t, DefaultConfig(), store)
	client := dial(t, address)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	client.do("GET", "a")
	server.Changed(store.Committed(t.Context()), []string{"a"}, false)
	client.want("+PONG\r\n", "PING")
	server.Changed(store.Committed(t.Context())+1, []string{"a"}, false)
	if got, want := client.reply(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	client.do("GET", "a")
	client.do("READONLY") // its replies can be older
	client.do("GET", "a")
	server.Changed(1, []string{"a"}, false)
	if got, want := client.reply(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("with READONLY: got %q, want %q", got, want)
	}
}

// When all keys may have changed, those that the client is reading have a message of their own: node-redis 6.3 keeps a value
// that comes together with the message for all keys.
func TestTrackingOfAllWhileReading(t *testing.T) {
	server, address := serve(t, DefaultConfig(), newMemoryStore())
	client := dial(t, address)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	for x := range server.tracking.clients {
		server.tracking.reads(x, map[string]bool{"a": true}, 0)
	}
	server.Changed(1, nil, true)
	for _, want := range []string{">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n", ">2\r\n$10\r\ninvalidate\r\n_\r\n"} {
		if got := client.reply(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A client hears of a change after the reply that the change makes old, also if it reads in a transaction. Otherwise it would
// keep an old copy.
func TestTrackingInTransaction(t *testing.T) {
	store := newMemoryStore()
	store.writePermits = make(chan struct{})
	server, address := serve(t, DefaultConfig(), store)
	client := dial(t, address)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	client.do("MULTI")
	client.do("GET", "a")
	client.do("SET", "b", "1")
	client.send(command("EXEC"))
	wait.Until(t, "a tracked key", func() bool {
		_, keys, _, _ := server.tracking.counts()
		return keys > 0
	})
	server.Changed(store.Committed(t.Context())+1, []string{"a"}, false)
	close(store.writePermits)
	for _, want := range []string{"*2\r\n_\r\n+OK\r\n", ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"} {
		if got := client.reply(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// followerStore has no listener, so it answers a write before the server hears of the changes.
type followerStore struct {
	*memoryStore
	late chan func() // what AwaitChanged runs
}

func (s *followerStore) AwaitChanged(ctx context.Context) error {
	select {
	case tell := <-s.late:
		tell()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A write waits for its changes only if somebody may have a copy. If they do not come, all copies are invalidated.
func TestWriteAwaitsChanges(t *testing.T) { synctest.Test(t, testWriteAwaitsChanges) }

func testWriteAwaitsChanges(t *testing.T) {
	store := &followerStore{newMemoryStore(), make(chan func(), 1)}
	server, l := serveInMemory(t, DefaultConfig(), store)
	client := l.dial(t)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	client.do("GET", "a")
	start := time.Now()
	client.want("+OK\r\n", "SET", "other", "1")
	if waited := time.Since(start); waited > 0 {
		t.Errorf("a key without copies waited %v", waited)
	}
	store.late <- func() { server.Changed(math.MaxUint64, []string{"a"}, false) }
	client.want("+OK\r\n", "SET", "a", "1")
	if got, want := client.reply(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	client.do("GET", "a")
	client.want("+OK\r\n", "SET", "a", "2")
	if got, want := client.reply(), ">2\r\n$10\r\ninvalidate\r\n_\r\n"; got != want {
		t.Errorf("without the changes: got %q, want %q", got, want)
	}
}

// A node confirms an agent's repeated subscription behind the changes of the writes that it has answered.
func TestAgentAwaitsChanges(t *testing.T) {
	store := &followerStore{newMemoryStore(), make(chan func(), 1)}
	server, address := serve(t, DefaultConfig(), store)
	agent := dialAgent(t, address, "", "")
	agent.ask("LISTEN", listenToChanges)
	store.late <- func() { server.Changed(1, []string{"a"}, false) }
	if got := agent.ask("LISTEN", listenToChanges); got[0] != byte(agentproto.EventMessage) {
		t.Errorf("got %q, want the changes first", got)
	}
}

// NOLOOP hides a connection's own change only, even if another one follows at once.
func TestNoLoopHearsOfOthers(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	client, other := dial(t, address), dial(t, address)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON", "NOLOOP")
	client.do("SET", "a", "1")
	client.do("GET", "a")
	other.do("SET", "a", "2")
	if got, want := client.do("PING"), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// NOLOOP does not hide what another client does to a key while the connection's own write of it is unanswered.
func TestNoLoopDuringWrite(t *testing.T) {
	for _, test := range []struct{ mode, write string }{
		{"", "SET a 1 XX"},
		{"", "COPY a b"},
		{"", "MULTI; INCR a; GET a; EXEC"},
		{"BCAST", "SET a 1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &followerStore{newMemoryStore(), make(chan func(), 1)}
			server, l := serveInMemory(t, DefaultConfig(), store)
			store.listener = server
			client := l.dial(t)
			client.do("HELLO", "3")
			client.do(strings.Fields("CLIENT TRACKING ON NOLOOP " + test.mode)...)
			client.do("GET", "a")
			store.late <- func() { store.Write(t.Context(), []fsm.Request{{Calls: callsOfLines("SET a 2")}}, 1) }
			for line := range strings.SplitSeq(test.write, ";") {
				client.do(strings.Fields(line)...)
			}
			if got := client.do("PING"); got != invalidateA {
				t.Fatalf("%+v: got %q, want %q", test, got, invalidateA)
			}
			if got := client.reply(); got != "+PONG\r\n" {
				t.Errorf("%+v: also got %q", test, got)
			}
		})
	}
}

// An invalidation does not wait for the reply to a command that has nothing to do with the key, since another connection may
// answer from the same cache meanwhile.
func TestInvalidationOvertakesScript(t *testing.T) { synctest.Test(t, testInvalidationOvertakesScript) }

func testInvalidationOvertakesScript(t *testing.T) {
	server, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	client := l.dial(t)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	synctest.Wait() // the test takes the place of the connection's goroutine
	script := callsOfLines("EVAL return 0")
	eval, _ := server.table.lookup(script[0].Args)
	for x := range server.tracking.clients {
		x.begin([]*row{eval}, script)
		defer server.tracking.end(x)
		if x.isUsing([]string{"k"}) {
			t.Error("the invalidation of k waits for a script that does not name it")
		}
	}
}

// A write waits until other connections have been sent their invalidations, but only once for a client that does not read.
func TestWriteAwaitsReaders(t *testing.T) { synctest.Test(t, testWriteAwaitsReaders) }

func testWriteAwaitsReaders(t *testing.T) {
	_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	deaf, writer := l.dial(t), l.dial(t)
	deaf.do("HELLO", "3")
	deaf.do("CLIENT", "TRACKING", "ON", "BCAST")
	start := time.Now()
	for i := range 40 {
		writer.want("+OK\r\n", "SET", fmt.Sprintf("%0100000d", i), "1")
	}
	if waited := time.Since(start); waited != invalidationWriteTimeout {
		t.Errorf("the writes waited %v, want %v", waited, invalidationWriteTimeout)
	}
}

func listenToChanges(e *wire.Encoder) {
	e.Bool(false)
	e.Uint(1)
	e.Uint(uint64(toChanges))
	e.String("")
	e.Uint(1)
}

const invalidateA = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"

// A client that may have a copy of a key hears of its change, whatever else it has sent around the read.
func TestCopiesStayTracked(t *testing.T) {
	for name, pipeline := range map[string]string{
		"tracking is turned on again":           "CLIENT TRACKING ON; GET a; CLIENT TRACKING ON NOLOOP",
		"again inside a transaction":            "CLIENT TRACKING ON; MULTI; GET a; CLIENT TRACKING ON; EXEC",
		"for the first time in a transaction":   "MULTI; CLIENT TRACKING ON; GET a; EXEC",
		"BCAST is widened to all keys":          "CLIENT TRACKING ON BCAST PREFIX b; CLIENT TRACKING ON BCAST",
		"another read is opted out":             "CLIENT TRACKING ON OPTOUT; CLIENT CACHING NO; GET b; GET a",
		"a command without keys is opted out":   "CLIENT TRACKING ON OPTOUT; CLIENT CACHING NO; PING; GET a",
		"a transaction is opted in":             "CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; MULTI; GET b; GET a; EXEC",
		"a script reads it":                     "CLIENT TRACKING ON; EVAL return(redis.call(ARGV[1],KEYS[1])) 1 a GET",
		"the read may write":                    "CLIENT TRACKING ON; PFCOUNT a",
		"a transaction leaves OPTIN":            "CLIENT TRACKING ON OPTIN; MULTI; CLIENT TRACKING ON; GET a; EXEC",
		"a transaction fails to opt out":        "CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; MULTI; CLIENT CACHING NO; GET a; EXEC",
		"a transaction opts in":                 "CLIENT TRACKING ON OPTIN; MULTI; CLIENT CACHING YES; GET a; EXEC",
		"the transaction before it opts out":    "CLIENT TRACKING ON OPTOUT; MULTI; CLIENT CACHING NO; GET b; EXEC; GET a",
		"another command overtakes an opted in": "CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET a; PING",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
				client, writer := l.dial(t), l.dial(t)
				client.do("HELLO", "3")
				client.send(strings.ReplaceAll(pipeline, "; ", "\r\n") + "\r\n")
				for range strings.SplitSeq(pipeline, "; ") {
					if reply := client.reply(); reply[0] == '-' || reply[0] == '>' {
						t.Fatalf("got %q", reply)
					}
				}
				writer.do("SET", "a", "1")
				client.want(invalidateA, "PING")
			})
		})
	}
}

// A key that changes just before it is read is tracked afterwards.
func TestReadBehindChange(t *testing.T) { synctest.Test(t, testReadBehindChange) }

func testReadBehindChange(t *testing.T) {
	_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	for _, pipeline := range []string{"SET a 1; GET a", "MULTI; FLUSHALL; GET a; EXEC", "XREAD BLOCK 0 STREAMS a 0"} {
		client, writer := l.dial(t), l.dial(t)
		writer.do("DEL", "a")
		client.do("HELLO", "3")
		client.do("CLIENT", "TRACKING", "ON")
		client.send(strings.ReplaceAll(pipeline, "; ", "\r\n") + "\r\n")
		synctest.Wait()
		if strings.HasPrefix(pipeline, "XREAD") {
			writer.do("XADD", "a", "1", "f", "v")
		}
		client.send(command("PING"))
		for client.reply() != "+PONG\r\n" {
		}
		writer.do("SET", "a", "2")
		if got := client.do("PING"); got != invalidateA {
			t.Errorf("%s: got %q, want %q", pipeline, got, invalidateA)
		}
	}
}

func TestTrackingEndsInTransaction(t *testing.T) {
	server, address := serve(t, DefaultConfig(), newMemoryStore())
	client := dial(t, address)
	for line := range strings.SplitSeq("CLIENT TRACKING ON; MULTI; GET a; CLIENT TRACKING OFF; EXEC", ";") {
		client.do(strings.Fields(line)...)
	}
	if _, keys, _, _ := server.tracking.counts(); keys != 0 {
		t.Errorf("%d keys stay tracked", keys)
	}
}

// subscribingUpstream counts the subscriptions of an agent's clients.
type subscribingUpstream struct {
	*testUpstream
	refuses atomic.Bool
	count   atomic.Int64
}

func (u *subscribingUpstream) Subscribe(_ context.Context, _ uint64, _ string, clients int) error {
	u.count.Add(int64(clients))
	if u.refuses.Load() {
		return errLate
	}
	return nil
}

func TestFailedTrackingChangesNothing(t *testing.T) {
	nodes := newMemoryStore()
	_, address := serve(t, DefaultConfig(), nodes)
	dial(t, address).want("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "+@all")
	upstream := &subscribingUpstream{testUpstream: newTestUpstream(nodes)}
	_, address = serveAgent(t, upstream)
	c := dial(t, address)
	for _, step := range []struct {
		refused       bool
		line, flags   string
		subscriptions int64
	}{
		{true, "ON", "*1\r\n$3\r\noff\r\n", 0},
		{false, "ON", "*1\r\n$2\r\non\r\n", 1},
		{true, "ON NOLOOP", "*1\r\n$2\r\non\r\n", 1},
		{false, "ON NOLOOP", "*2\r\n$2\r\non\r\n$6\r\nnoloop\r\n", 1},
		{false, "OFF", "*1\r\n$3\r\noff\r\n", 0},
	} {
		upstream.refuses.Store(step.refused)
		reply := c.do(strings.Fields("CLIENT TRACKING " + step.line)...)
		info := c.do("CLIENT", "TRACKINGINFO")
		if (reply[0] == '-') != step.refused || !strings.Contains(info, step.flags) || upstream.count.Load() != step.subscriptions {
			t.Errorf("%+v: got %q, then %q with %d subscriptions", step, reply, info, upstream.count.Load())
		}
	}
}

// Comparing all prefixes with each other, or listing all clients for each REDIRECT, would take minutes for a long command.
func TestTrackingOptionsAreBounded(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	prefixes := strings.Fields("CLIENT TRACKING ON BCAST" + strings.Repeat(" PREFIX p", maxPrefixes+1))
	c.want("-ERR too many prefixes\r\n", prefixes...)
	c.want("-ERR A client can only redirect to a single other client\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", "1", "REDIRECT", "1")
}
