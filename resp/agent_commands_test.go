package resp

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// agentClient sends the messages of an agent.
type agentClient struct {
	*testClient
	secret      string
	incarnation uint64
	next        uint64
}

func dialAgent(t *testing.T, address, user, password string) *agentClient {
	return registerAgent(dial(t, address), user, password)
}

func registerAgent(c *testClient, user, password string) *agentClient {
	a := &agentClient{testClient: c, secret: strings.Repeat("s", 32)}
	if user != "" {
		a.want("+OK\r\n", "AUTH", user, password)
	}
	a.ask("OPEN", nil)
	answer := a.ask("REGISTER", func(e *wire.Encoder) { e.String(a.secret) })
	d := wire.Decoder{Buf: []byte(answer)}
	a.incarnation = d.Uint()
	return a
}

// ask returns the answer to a message, or the error.
func (a *agentClient) ask(kind string, encode func(*wire.Encoder)) string {
	a.t.Helper()
	var e wire.Encoder
	if encode != nil {
		encode(&e)
	}
	reply := a.do("AGENT", kind, string(e.Buf))
	if _, text, ok := strings.Cut(reply, "\r\n"); ok && reply[0] == '$' {
		return strings.TrimSuffix(text, "\r\n")
	}
	return strings.TrimSuffix(reply, "\r\n")
}

func callsOfLines(lines ...string) (calls []fsm.Call) {
	for _, line := range lines {
		call := fsm.Call{}
		for _, word := range strings.Fields(line) {
			call.Args = append(call.Args, []byte(word))
		}
		calls = append(calls, call)
	}
	return calls
}

func (a *agentClient) replies(answer string) string {
	d := wire.Decoder{Buf: []byte(answer)}
	var text []string
	for _, reply := range fsm.ReadReplies(&d) {
		text = append(text, strings.ReplaceAll(strings.TrimSuffix(string(reply), "\r\n"), "\r\n", " "))
	}
	if d.Err != nil {
		return answer
	}
	return strings.Join(text, "; ")
}

func (a *agentClient) write(requests ...fsm.Request) string {
	a.t.Helper()
	return a.replies(a.ask("WRITE", func(e *wire.Encoder) {
		section := fsm.Section{Incarnation: a.incarnation, LowWater: a.next, Count: len(requests)}
		for _, r := range requests {
			a.next++
			section.Requests = fsm.AppendRequest(section.Requests, a.next, r)
		}
		e.String(a.secret)
		fsm.AppendAgentGroup(e, false, section)
	}))
}

func (a *agentClient) read(lines ...string) string { return a.readWithin(1<<20, lines...) }

func (a *agentClient) readWithin(limit uint64, lines ...string) string {
	a.t.Helper()
	return a.replies(a.ask("READ", func(e *wire.Encoder) {
		e.Bool(false)
		e.Uint(limit)
		fsm.AppendCalls(e, callsOfLines(lines...))
	}))
}

func (a *agentClient) call(line string) string {
	a.t.Helper()
	return a.ask("CALL", func(e *wire.Encoder) { fsm.AppendCalls(e, callsOfLines(line)) })
}

// A transaction that only reads gets all replies, however many and however long they are. One that is forbidden takes its
// place among them.
func TestTransactionsOfAgentsReadAll(t *testing.T) {
	cfg := DefaultConfig()
	_, address := serve(t, cfg, newMemoryStore())
	admin := dial(t, address)
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+get")
	long := strings.Repeat("x", 1<<20)
	admin.want("+OK\r\n", "SET", "app:k", long)
	for _, test := range []struct {
		name  string
		reads []string
		want  string
	}{
		{"more commands than others may send", slices.Repeat([]string{"GET app:n"}, cfg.GroupCommands+1), "$-1"},
		{"longer replies than others get", slices.Repeat([]string{"GET app:k"}, int(cfg.QueryBufferBytes>>20)+1), "$1048576 " + long},
		{"a forbidden command", []string{"GET other", "GET app:n"}, "-NOPERM this user has no permissions to access one of the keys used as arguments; $-1"},
	} {
		replies := strings.Split(dialAgent(t, address, "app", "pw").readWithin(math.MaxInt, test.reads...), "; ")
		if want := strings.Split(test.want, "; "); len(replies) != len(test.reads) || !slices.Equal(replies[:len(want)], want) {
			t.Errorf("%s: %d replies to %d commands", test.name, len(replies), len(test.reads))
		}
	}
}

// Whoever speaks like an agent may do what its user may do, and nothing else.
func TestRightsOfAgents(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	admin := dial(t, address)
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "&app:*", "+get", "+set", "+eval", "+multi", "+exec", "+watch", "+publish", "+subscribe")
	admin.want("+OK\r\n", "SET", "other", "secret")
	app := dialAgent(t, address, "app", "pw")
	one := func(lines ...string) fsm.Request {
		return fsm.Request{Calls: callsOfLines(lines...), Multi: len(lines) > 1, User: "default"}
	}
	const noKey, noCommand = "-NOPERM this user has no permissions to access one of the keys used as arguments", "-NOPERM this user has no permissions to run the '%s' command"
	for _, test := range []struct{ what, got, want string }{
		{"its own keys", app.write(one("SET app:k v"), one("GET app:k")), "+OK; $1 v"},
		{"a key of others", app.write(one("SET app:k w"), one("SET other v"), one("GET app:k")), "+OK; " + noKey + "; $1 w"},
		{"one of others in a transaction", app.write(one("SET app:k x", "GET other")), noKey},
		{"a read", app.read("GET app:k", "GET other", "GET app:k"), "$1 w; " + noKey + "; $1 w"},
		{"a read of others", app.read("GET other"), noKey},
		{"a write as a read", app.read("SET app:k x"), "-ERR an agent cannot send this command"},
		{"a forbidden command", app.write(one("DEL app:k")), fmt.Sprintf(noCommand, "del")},
		{"a script with the name of another user", app.write(one("EVAL return(redis.call('get','other')) 0")), "-ERR The user executing the script can't access at least one of the keys mentioned in the command arguments script: 1d3701a305dbdf61cbf3b46fad8f93ce525bafd3, on @user_script:1."},
		{"a command of connections to the keyspace", app.write(one("USED 1 1")), "-ERR unknown command 'USED', with args beginning with: '1' '1' "},
		{"watching a key of others", app.write(one("WATCH 1 other")), noKey},
		{"watching", app.write(one("WATCH 1 app:k")), "+OK"},
		{"a command about the cluster", app.call("CONFIG GET maxmemory"), fmt.Sprintf(noCommand, "config|get")},
		{"one about the connection", app.call("AUTH pw"), "-ERR an agent cannot send this command"},
		{"channels of others", app.ask("LISTEN", func(e *wire.Encoder) {
			e.Bool(false)
			e.Uint(1)
			e.Uint(uint64(toChannel))
			e.String("news")
			e.Uint(1)
		}), "-NOPERM this user has no permissions to access one of the channels used as arguments"},
		{"messages to others", app.replies(app.ask("PUBLISH", func(e *wire.Encoder) {
			e.String(app.secret)
			e.Uint(1)
			e.Uint(2)
			for _, channel := range []string{"news", "app:news"} {
				e.Bool(false)
				e.String(channel)
				e.String("x")
			}
		})), "-NOPERM this user has no permissions to access one of the channels used as arguments; :0"},
	} {
		if got := strings.TrimSpace(test.got); got != strings.TrimSpace(test.want) {
			t.Errorf("%s: got %q, want %q", test.what, got, test.want)
		}
	}
	var commands wire.Encoder
	commands.Uint(uint64(fsm.CountCommands()))
	commands.String(s.node.Membership().ClusterID)
	commands.Bool(true)
	commands.Uint(0) // bytes of staged transactions
	if got := app.ask("OPEN", nil); !strings.Contains(got, string(commands.Buf)) {
		t.Errorf("an agent does not hear how many commands there are, the cluster id, and that the node leads: %q", got)
	}
	admin.want("$6\r\nsecret\r\n", "GET", "other")
	if got := s.table.byFullName([]byte("get")).stats.calls.Load(); got < 4 {
		t.Errorf("GET was counted %d times", got)
	}
	admin.want("+OK\r\n", "CONFIG", "SET", "requirepass", "hush")
	stranger := dial(t, address)
	stranger.want("-NOAUTH Authentication required.\r\n", "AGENT", "OPEN", "")
}

// A message of an agent takes little more memory than others of its length, whatever it announces or contains.
func TestMemoryOfAgentMessages(t *testing.T) {
	const size = 16 << 20
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	a := dialAgent(t, address, "", "")
	nothing := strings.Repeat("\x00", size)
	tiny := func(element string) string { return strings.Repeat(element, size/len(element)) }
	for _, test := range []struct {
		what, kind string
		encode     func(e *wire.Encoder)
	}{
		{"reads that are not there", "READ", func(e *wire.Encoder) { e.Bool(false); e.Uint(1); e.String(nothing) }},
		{"short reads", "READ", func(e *wire.Encoder) {
			e.Bool(false)
			e.Uint(1)
			e.Uint(size / 4)
			e.Buf = append(e.Buf, tiny("\x00\x01\x01x")...)
		}},
		{"arguments that are not there", "CALL", func(e *wire.Encoder) { e.Uint(1); e.Byte(0); e.String("\xff\xff\xff\xff\x7f" + nothing) }},
		{"short requests", "WRITE", func(e *wire.Encoder) {
			e.String(a.secret)
			const request = "\x01\x00\x01\x00\x01\x01x"
			fsm.AppendAgentGroup(e, false, fsm.Section{Incarnation: a.incarnation, Count: size / len(request), Requests: []byte(tiny(request))})
		}},
		{"subscriptions that are not there", "LISTEN", func(e *wire.Encoder) { e.Bool(false); e.String(nothing) }},
		{"many known sources", "LISTEN", func(e *wire.Encoder) {
			const bytes = 5
			e.Bool(true)
			e.Uint(0)
			e.Uint(size / bytes)
			for i := range size / bytes {
				e.Buf = append(e.Buf, 3, byte(i), byte(i>>8), byte(i>>16), 1)
			}
			e.Uint(0)
		}},
		{"messages that are not there", "PUBLISH", func(e *wire.Encoder) { e.String(a.secret); e.Uint(1); e.String(nothing) }},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := a.ask(test.kind, test.encode)
		runtime.ReadMemStats(&after)
		if took := (after.TotalAlloc - before.TotalAlloc) / size; took > 20 || !strings.HasPrefix(got, "-ERR ") {
			t.Errorf("%s: got %.80q, and it took %d times its length", test.what, got, took)
		}
	}
}

// An agent may send any number of reads. They do not keep a node from applying the log for long: only some run together, as
// in a pipeline.
func TestManyReadsOfAgents(t *testing.T) {
	cfg := DefaultConfig()
	_, address := serve(t, cfg, newMemoryStore())
	a := dialAgent(t, address, "", "")
	got := a.read(slices.Repeat([]string{"LPOS l x"}, 3*cfg.GroupCommands)...)
	if n := len(strings.Split(got, ";")); n != cfg.GroupCommands {
		t.Errorf("%d reads ran together", n)
	}
}

// Every node keeps the sources of messages for a minute. One user cannot make any number of them.
func TestSourcesOfMessages(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	dial(t, address).want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw", "allchannels", "+publish")
	a, other := dialAgent(t, address, "", ""), dialAgent(t, address, "app", "pw")
	publish := func(a *agentClient, source int) string {
		return a.replies(a.ask("PUBLISH", func(e *wire.Encoder) {
			e.String(fmt.Sprint("secret of source ", source))
			e.Uint(1)
			e.Uint(1)
			e.Bool(false)
			e.String("news")
			e.String("x")
		}))
	}
	for i := range maxSources {
		if got := publish(a, i); got != ":0" {
			t.Fatalf("source %d: %s", i, got)
		}
	}
	if got := publish(a, maxSources); got != "-ERR too many agents of this user are publishing" {
		t.Errorf("one too many: %s", got)
	}
	if got := publish(a, 7); got != ":0" {
		t.Errorf("a known source: %s", got)
	}
	if got := publish(other, maxSources); got != ":0" {
		t.Errorf("another user: %s", got)
	}
}

// An agent that comes from another node gets what it has missed. If its patterns make that long, others would have to wait.
func TestLongReplayForAgents(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	s.hub.recent.started = time.Now().Add(-time.Hour)
	for i := range 10_000 {
		s.hub.publish(recentMessage{at: status.Position{Source: "x", Number: uint64(i + 1)}, channel: strings.Repeat("a", 600)})
	}
	for _, test := range []struct {
		patterns int
		pattern  string
		refused  bool
	}{{10_000, "*a*b*c", true}, {400, "*" + strings.Repeat("a", 300) + "b", true}, {10, "*a*b*c", false}} {
		got := dialAgent(t, address, "", "").ask("LISTEN", func(e *wire.Encoder) {
			e.Bool(true)
			e.Uint(0)
			e.Uint(0)
			e.Uint(uint64(test.patterns))
			for i := range test.patterns {
				e.Uint(uint64(toPattern))
				e.String(fmt.Sprint(test.pattern, i))
				e.Uint(1)
			}
		})
		if refused := strings.HasPrefix(got, "-MISSED "); refused != test.refused {
			t.Errorf("%d patterns: got %.100q", test.patterns, got)
		}
	}
}

// A new subcommand of AGENT belongs in package agentproto, with golden bytes.
func TestAgentCommandsHaveGoldenBytes(t *testing.T) {
	golden, err := os.ReadFile("../internal/agentproto/testdata/golden.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, sub := range agentCommands[0].subs {
		if !strings.Contains(string(golden), "\n"+sub.Name+" ") {
			t.Errorf("AGENT %s has no golden bytes", sub.Name)
		}
	}
}

// A node answers every message of an agent, and goes on.
func FuzzAgentMessages(f *testing.F) {
	_, address := serve(f, DefaultConfig(), newMemoryStore())
	var e wire.Encoder
	e.String("secret")
	fsm.AppendAgentGroup(&e, false, fsm.Section{Incarnation: 2, Count: 1, Requests: fsm.AppendRequest(nil, 1, fsm.Request{Calls: callsOfLines("SET k v")})})
	for kind, message := range map[string][]byte{"WRITE": e.Buf, "READ": {1, 2, 3}, "CALL": {1, 0, 1, 1, 'x'}, "LISTEN": {0, 1, 0, 1, 'x', 1}, "PUBLISH": {1, 'x', 1, 1, 0, 1, 'x', 1, 'x'}, "REGISTER": nil, "END": nil} {
		f.Add(kind, message)
	}
	f.Fuzz(func(t *testing.T, kind string, message []byte) {
		c := dial(t, address)
		c.do("AGENT", kind, string(message))
		if got := c.do("PING", "x"); !strings.Contains(got, "x") {
			t.Errorf("after AGENT %q %q, PING is answered with %q", kind, message, got)
		}
		c.Close()
	})
}

// The setting timeout is for clients. An agent would take the end of an idle connection for the end of the node.
func TestNoIdleTimeoutForAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		admin := l.dial(t)
		agent := registerAgent(l.dial(t), "", "")
		admin.want("+OK\r\n", "CONFIG", "SET", "timeout", "1")
		agent.write(fsm.Request{Calls: callsOfLines("SET k v")})
		for range 3 {
			time.Sleep(500 * time.Millisecond)
			admin.want("+PONG\r\n", "PING")
		}
		if got := agent.read("GET k"); strings.TrimSpace(got) != "$1 v" {
			t.Errorf("got %q", got)
		}
	})
}

// busyStore is a Store whose keyspace may be busy with a script.
type busyStore struct {
	*memoryStore
	busy atomic.Pointer[chan struct{}]
}

func (s *busyStore) Status() Status {
	if busy := s.busy.Load(); busy != nil {
		<-*busy
	}
	return s.memoryStore.Status()
}

// An agent leaves a node that does not answer within a quarter of a second. A script may take longer, so the answer must not
// wait for it.
func TestAgentsHearFromBusyNode(t *testing.T) {
	store := &busyStore{memoryStore: newMemoryStore()}
	_, address := serve(t, DefaultConfig(), store)
	a := dialAgent(t, address, "", "")
	busy := make(chan struct{})
	store.busy.Store(&busy)
	defer close(busy)
	if answer := a.ask("OPEN", nil); !strings.Contains(answer, "n1") {
		t.Errorf("got %q", answer)
	}
}

// The same holds for the pipelines of touches.
func TestManyTouchesOfAgents(t *testing.T) {
	cfg := DefaultConfig()
	store := newMemoryStore()
	_, address := serve(t, cfg, store)
	dial(t, address).want("+OK\r\n", "POLICY", "SET", "sess:", "TOUCH", "5%")
	dialAgent(t, address, "", "").ask("TOUCH", func(e *wire.Encoder) {
		fsm.AppendCalls(e, callsOfLines("GET sess:1"))
		fsm.AppendCalls(e, callsOfLines(slices.Repeat([]string{"LPOS l x"}, 3*cfg.GroupCommands)...))
	})
	store.mu.Lock()
	defer store.mu.Unlock()
	if !slices.Equal(store.reads, []int{cfg.GroupCommands}) {
		t.Errorf("%v reads ran together, want %d", store.reads, cfg.GroupCommands)
	}
}

// listenTo returns an AGENT LISTEN for one subscription.
func listenTo(kind uint64, name string, clients uint64) func(*wire.Encoder) {
	return func(e *wire.Encoder) {
		e.Bool(false)
		e.Uint(1)
		e.Uint(kind)
		e.String(name)
		e.Uint(clients)
	}
}

func TestMalformedAgentMessages(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	for _, test := range []struct {
		what, kind string
		encode     func(*wire.Encoder)
	}{
		{"a kind of subscription that is negative as an int", "LISTEN", listenTo(math.MaxUint64, "news", 1)},
		{"so many clients that their sum overflows", "LISTEN", listenTo(uint64(toChannel), "news", math.MaxInt64)},
		{"no secret to forget", "END", nil},
		{"no secret to leave out", "CLIENTS", nil},
	} {
		t.Run(test.what, func(t *testing.T) {
			if got := dialAgent(t, address, "", "").ask(test.kind, test.encode); got != "-ERR malformed agent message" {
				t.Errorf("got %q", got)
			}
		})
	}
}

// A node of cluster version 3 cannot decode a log entry for a database above 15.
func TestAgentCallSelectsNothing(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	a := dialAgent(t, address, "", "")
	calls := callsOfLines("TIME")
	calls[0].DB = 200
	a.ask("CALL", func(e *wire.Encoder) { fsm.AppendCalls(e, calls) })
	if info := a.do("CLIENT", "INFO"); !strings.Contains(info, " db=0 ") {
		t.Errorf("got %q", info)
	}
}

// An agent cannot ask for the recent messages of a channel that its user has lost.
func TestNoReplayOfRefusedChannel(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	s.hub.recent.started = time.Now().Add(-time.Hour)
	admin := dial(t, address)
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw", "&news", "+subscribe")
	a := dialAgent(t, address, "app", "pw")
	a.ask("PULSE", func(e *wire.Encoder) { e.Uint(0) })
	a.ask("LISTEN", listenTo(uint64(toChannel), "news", 1))
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "resetchannels")
	a.reply() // the refusal
	s.hub.publish(recentMessage{at: status.Position{Source: "x", Number: 1}, channel: "news", payload: []byte("secret")})
	got := a.ask("LISTEN", func(e *wire.Encoder) {
		e.Bool(true)
		e.Uint(0) // milliseconds without a node
		e.Uint(0) // sources
		e.Uint(0) // changes
	})
	if strings.Contains(got, "secret") {
		t.Errorf("got %q", got)
	}
}

func TestPauseStopsAllWrites(t *testing.T) {
	for name, message := range map[string]func(*wire.Encoder) []string{
		"a revoke": func(*wire.Encoder) []string { return []string{"SESSION", "REVOKEALL"} },
		"a policy": func(*wire.Encoder) []string { return []string{"POLICY", "PRESET", "express"} },
		"an agent's revoke": func(e *wire.Encoder) []string {
			fsm.AppendCalls(e, callsOfLines("SESSION REVOKEALL"))
			return []string{"AGENT", "CALL", string(e.Buf)}
		},
		"an agent's message": func(e *wire.Encoder) []string {
			e.String("secret")
			e.Uint(1)
			e.Uint(1)
			e.Bool(false)
			e.String("news")
			e.String("x")
			return []string{"AGENT", "PUBLISH", string(e.Buf)}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
			c := l.dial(t)
			c.want("+OK\r\n", "CLIENT", "PAUSE", "1000", "WRITE")
			begun := time.Now()
			c.do(message(new(wire.Encoder))...)
			if waited := time.Since(begun); waited != time.Second {
				t.Errorf("%s has waited %v, want 1s", name, waited)
			}
		})
	}
}
