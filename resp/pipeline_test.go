package resp

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// A pipeline reaches the Store as one group, whatever is in it. Other commands, and mistakes, are answered
// between.
func TestPipelineGroups(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	var b strings.Builder
	for i := range 40 {
		b.WriteString(command("SET", fmt.Sprint("k", i), fmt.Sprint("v", i)))
	}
	for i := range 16 {
		b.WriteString(command("GET", fmt.Sprint("k", i)))
	}
	b.WriteString(command("INCR", "n"))
	b.WriteString(command("GET", "n"))
	b.WriteString(command("PING"))
	b.WriteString(command("GET", "n"))
	b.WriteString(command("GET", "n", "too many"))
	b.WriteString(command("SELECT", "1"))
	b.WriteString(command("CLIENT", "SETNAME", "x"))
	b.WriteString(command("GET", "n"))
	b.WriteString(command("SELECT", "0"))
	b.WriteString(command("DEL", "n"))
	b.WriteString(command("ECHO", "end"))
	c.send(b.String())
	for range 40 {
		wantReply(t, c, "+OK\r\n")
	}
	for i := range 16 {
		v := fmt.Sprint("v", i)
		wantReply(t, c, fmt.Sprintf("$%d\r\n%s\r\n", len(v), v))
	}
	for _, want := range []string{":1\r\n", "$1\r\n1\r\n", "+PONG\r\n", "$1\r\n1\r\n",
		"-ERR wrong number of arguments for 'get' command\r\n", "+OK\r\n", "+OK\r\n", "$-1\r\n", "+OK\r\n", ":1\r\n", "$3\r\nend\r\n"} {
		wantReply(t, c, want)
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	var groups []int
	for _, group := range store.groups {
		groups = append(groups, len(group))
	}
	if want := []int{61}; !slices.Equal(groups, want) {
		t.Errorf("groups written: %v, want %v", groups, want)
	}
	if len(store.reads) != 0 {
		t.Errorf("batches read: %v", store.reads)
	}
}

// Scripts are part of a group. A transaction is a group of its own. Slow reads wait for the writes before
// them.
func TestScriptsAndTransactionsInPipelines(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.send(command("GET", "n") + command("EVAL", "return redis.call('INCR', KEYS[1])", "1", "n") + command("GET", "n") +
		command("MULTI") + command("INCR", "n") + command("GET", "n") + command("EXEC") + command("GET", "n") + command("INCR", "n") +
		command("KEYS", "*") + command("DEL", "n") + command("GET", "n"))
	for _, want := range []string{"$-1\r\n", ":1\r\n", "$1\r\n1\r\n",
		"+OK\r\n", "+QUEUED\r\n", "+QUEUED\r\n", "*2\r\n:2\r\n$1\r\n2\r\n", "$1\r\n2\r\n", ":3\r\n",
		"*1\r\n$1\r\nn\r\n", ":1\r\n", "$-1\r\n"} {
		wantReply(t, c, want)
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	if got, want := fmt.Sprint(store.groups, store.reads), "[[1 1 1] [2] [1 1] [1 1]] [1]"; got != want {
		t.Errorf("groups and reads: %s, want %s", got, want)
	}
}

// Replies to commands that are answered early take memory, too.
func TestManyEarlyReplies(t *testing.T) {
	cfg := DefaultConfig()
	cfg.GroupCommands, cfg.GroupBytes = 10, 1024
	store := newMemoryStore()
	_, address := serve(t, cfg, store)
	c := dial(t, address)
	long := strings.Repeat("x", 300)
	c.send(strings.Repeat(command("INCR", "n")+strings.Repeat(command("PING"), 25), 2) + command("INCR", "n") + strings.Repeat(command("ECHO", long), 5) + command("INCR", "n"))
	for n := range 2 {
		wantReply(t, c, fmt.Sprintf(":%d\r\n", n+1))
		for range 25 {
			wantReply(t, c, "+PONG\r\n")
		}
	}
	wantReply(t, c, ":3\r\n")
	for range 5 {
		wantReply(t, c, "$300\r\n"+long+"\r\n")
	}
	wantReply(t, c, ":4\r\n")
	store.mu.Lock()
	defer store.mu.Unlock()
	if len(store.groups) != 4 {
		t.Errorf("%d groups, want 4", len(store.groups))
	}
}

// A connection that waits for its client keeps neither the last commands in memory nor their replies.
func TestIdleConnectionsAreSmall(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	const clients, size = 30, 700_000
	before := liveBytes()
	for range clients {
		c := dial(t, address)
		c.send(command("GET", "k") + command("ECHO", strings.Repeat("x", size)))
		c.reply()
		c.reply()
		c.want("+PONG\r\n", "PING")
	}
	if grown := liveBytes() - before; grown > clients*size/4 {
		t.Errorf("%d idle connections have %d bytes", clients, grown)
	}
}

func liveBytes() int64 {
	runtime.GC()
	used, _, _ := heap()
	return int64(used)
}

func wantReply(t *testing.T, c *testClient, want string) {
	t.Helper()
	if got := c.reply(); got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// The groups of a long pipeline have a limited number of commands and bytes.
func TestPipelineBounds(t *testing.T) {
	cfg := DefaultConfig()
	cfg.GroupCommands, cfg.GroupBytes = 10, 1024
	store := newMemoryStore()
	_, address := serve(t, cfg, store)
	c := dial(t, address)
	long := strings.Repeat("x", 400)
	c.send(strings.Repeat(command("SET", "k", "v"), 25) + strings.Repeat(command("SET", "k", long), 5) +
		command("SET", "k", strings.Repeat("x", 3000)))
	for range 31 {
		wantReply(t, c, "+OK\r\n")
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	for _, group := range store.groups {
		if len(group) > 10 {
			t.Errorf("a group of %d commands", len(group))
		}
	}
	if last := store.groups[len(store.groups)-1]; len(last) != 1 {
		t.Errorf("the command longer than a group went with %d others", len(last)-1)
	}
}

// Only a few long replies are in memory at a time, even after a thousand short ones.
func TestLongReplies(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.want("+OK\r\n", "SET", "k", strings.Repeat("x", 1<<20))
	go c.Write([]byte(strings.Repeat(command("GET", "none"), 1000) + strings.Repeat(command("GET", "k"), 200)))
	for range 1000 {
		wantReply(t, c, "$-1\r\n")
	}
	for range 200 {
		if n := len(c.reply()); n != 1<<20+12 {
			t.Fatalf("a reply of %d bytes", n)
		}
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	if store.most > 3<<20 {
		t.Errorf("%d bytes of replies were made at once", store.most)
	}
}

// The same holds for replies to writes, and to reads between writes. A value can also become long by the
// pipeline itself.
func TestLongMixedReplies(t *testing.T) {
	const size = 1 << 20
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.want("+OK\r\n", "SET", "k", strings.Repeat("x", size))
	go c.Write([]byte(strings.Repeat(command("GETEX", "k", "PERSIST"), 50) + strings.Repeat(command("GET", "k")+command("INCR", "n"), 50) +
		command("SETRANGE", "grown", fmt.Sprint(size-1), "x") + strings.Repeat(command("GET", "grown")+command("INCR", "n"), 50)))
	long := func() {
		t.Helper()
		if n := len(c.reply()); n != size+12 {
			t.Fatalf("a reply of %d bytes", n)
		}
	}
	for range 50 {
		long()
	}
	for n := range 100 {
		if n == 50 {
			wantReply(t, c, fmt.Sprintf(":%d\r\n", size))
		}
		long()
		wantReply(t, c, fmt.Sprintf(":%d\r\n", n+1))
	}
	store.mu.Lock()
	defer store.mu.Unlock()
	if store.most > 3<<20 {
		t.Errorf("%d bytes of replies were made at once", store.most)
	}
}

// CLIENT PAUSE WRITE does not hold up the reads in front of a write.
func TestPauseBetweenReadsAndWrites(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	other, c := dial(t, address), dial(t, address)
	other.want("+OK\r\n", "CLIENT", "PAUSE", "60000", "WRITE")
	c.send(command("GET", "n") + command("GET", "n") + command("INCR", "n") + command("GET", "n") + command("INCR", "n"))
	wantReply(t, c, "$-1\r\n")
	wantReply(t, c, "$-1\r\n")
	store.mu.Lock()
	written := len(store.groups)
	store.mu.Unlock()
	if written != 0 {
		t.Error("a write has run during the pause")
	}
	other.want("+OK\r\n", "CLIENT", "UNPAUSE")
	for _, want := range []string{":1\r\n", "$1\r\n1\r\n", ":2\r\n"} {
		wantReply(t, c, want)
	}
}

// SORT without STORE is a read, and is not written to the log.
func TestSortReads(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.do("RPUSH", "l", "2", "1")
	before := store.Status().AppliedIndex
	const sorted = "*2\r\n$1\r\n1\r\n$1\r\n2\r\n"
	c.want(sorted, "SORT", "l")
	c.want("*2\r\n$1\r\n2\r\n$1\r\n1\r\n", "SORT", "l", "GET", "#", "BY", "store")
	c.want("+OK\r\n", "MULTI")
	c.want("+QUEUED\r\n", "SORT", "l")
	c.want("*1\r\n"+sorted, "EXEC")
	c.want("-ERR syntax error\r\n", "SORT", "l", "STORE")
	if after := store.Status().AppliedIndex; after != before {
		t.Errorf("entry %d after entry %d", after, before)
	}
	c.want(":2\r\n", "SORT", "l", "store", "d")
	if after := store.Status().AppliedIndex; after == before {
		t.Error("SORT with STORE has left no entry")
	}
}

func TestReadOnly(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	local := func() int { store.mu.Lock(); defer store.mu.Unlock(); return store.local }
	c.want("+OK\r\n", "SET", "k", "v")
	c.want("$1\r\nv\r\n", "GET", "k")
	if local() != 0 {
		t.Error("a read was local without READONLY")
	}
	c.want("+OK\r\n", "READONLY")
	c.want("$1\r\nv\r\n", "GET", "k")
	if local() != 1 {
		t.Error("a read was not local after READONLY")
	}
	c.send(command("GET", "k") + command("SET", "k", "w") + command("GET", "k"))
	for _, want := range []string{"$1\r\nv\r\n", "+OK\r\n", "$1\r\nw\r\n"} {
		wantReply(t, c, want)
	}
	if groups := len(store.groups); local() != 1 || groups != 2 {
		t.Errorf("reads between writes: %d were local, in %d groups", local()-1, groups-1)
	}
	c.want("+OK\r\n", "SET", "k", "v")
	c.want("+OK\r\n", "READWRITE")
	c.want("$1\r\nv\r\n", "GET", "k")
	if local() != 1 {
		t.Error("a read was local after READWRITE")
	}
}

func TestDatabases(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	c.send(command("SET", "k", "0") + command("SELECT", "1") + command("SET", "k", "1") + command("GET", "k") +
		command("SELECT", "0") + command("GET", "k"))
	for _, want := range []string{"+OK\r\n", "+OK\r\n", "+OK\r\n", "$1\r\n1\r\n", "+OK\r\n", "$1\r\n0\r\n"} {
		wantReply(t, c, want)
	}
	if info := c.do("INFO", "keyspace"); !strings.Contains(info, "db0:keys=1,expires=0,avg_ttl=0,subexpiry=0\r\ndb1:keys=1,") {
		t.Errorf("INFO keyspace: %q", info)
	}
}

// brokenStore fails every call with an error.
type brokenStore struct {
	*memoryStore
	err error
}

func (s brokenStore) Write(context.Context, []fsm.Request, int) ([]fsm.Reply, error) {
	return nil, s.err
}
func (s brokenStore) Read(context.Context, []fsm.Call, int) ([]fsm.Reply, error) { return nil, s.err }

// fullStore refuses writes.
type fullStore struct{ *memoryStore }

func (s fullStore) Write(context.Context, []fsm.Request, int) ([]fsm.Reply, error) {
	return nil, codedError{"CLUSTERDOWN", "too many disks are full"}
}

// Reads between refused writes are still answered, even if their replies are long.
func TestReadsBetweenRefusedWrites(t *testing.T) {
	store, long := newMemoryStore(), strings.Repeat("x", 1<<20)
	store.Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{{Args: [][]byte{[]byte("SET"), []byte("k"), []byte(long)}}}}}, 1)
	_, address := serve(t, DefaultConfig(), fullStore{store})
	for _, mode := range []string{"READWRITE", "READONLY"} {
		c := dial(t, address)
		c.want("+OK\r\n", mode)
		go c.Write([]byte(strings.Repeat(command("INCR", "n")+command("GET", "n")+command("GET", "k"), 5)))
		for range 5 {
			wantReply(t, c, "-CLUSTERDOWN too many disks are full\r\n")
			wantReply(t, c, "$-1\r\n")
			if got := c.reply(); len(got) != len(long)+12 {
				t.Fatalf("%s: got %.100q", mode, got)
			}
		}
	}
	if store.local == 0 {
		t.Error("no read was local after READONLY")
	}
}

// lostStore has no leader: every call waits until the end of its context.
type lostStore struct{ *memoryStore }

func (s lostStore) Read(ctx context.Context, _ []fsm.Call, _ int) ([]fsm.Reply, error) {
	<-ctx.Done()
	return nil, codedError{"CLUSTERDOWN", "no leader"}
}

func (s lostStore) Write(context.Context, []fsm.Request, int) ([]fsm.Reply, error) {
	return nil, codedError{"CLUSTERDOWN", "no leader"} // it has waited
}

// After writes have waited for a leader, the reads beside them do not wait as long again.
func TestReadsAfterWritesHaveWaited(t *testing.T) { synctest.Test(t, testReadsAfterWritesHaveWaited) }

func testReadsAfterWritesHaveWaited(t *testing.T) {
	_, l := serveInMemory(t, DefaultConfig(), lostStore{newMemoryStore()})
	c := l.dial(t)
	begun := time.Now()
	c.send(command("SET", "k", "v") + command("GET", "k"))
	for range 2 {
		wantReply(t, c, "-CLUSTERDOWN no leader\r\n")
	}
	if took := time.Since(begun); took > 5*time.Second {
		t.Errorf("the reads waited for %v", took)
	}
}

type codedError struct{ code, text string }

func (e codedError) Code() string  { return e.code }
func (e codedError) Error() string { return e.text }

func TestStoreErrors(t *testing.T) {
	for _, test := range []struct {
		err  error
		want string
	}{
		{codedError{"CLUSTERDOWN", "no leader"}, "-CLUSTERDOWN no leader\r\n"},
		{fmt.Errorf("write: %w", codedError{"UNCERTAIN", "too\r\nlate"}), "-UNCERTAIN write: too  late\r\n"},
		{fsm.NewError("CLUSTERDOWN", "no leader"), "-CLUSTERDOWN no leader\r\n"},
		{errors.New("disk on fire"), "-ERR disk on fire\r\n"},
	} {
		_, address := serve(t, DefaultConfig(), brokenStore{newMemoryStore(), test.err})
		c := dial(t, address)
		c.send(command("SET", "k", "v") + command("SET", "k", "v") + command("GET", "k"))
		for range 3 {
			if got := c.reply(); got != test.want {
				t.Errorf("%v: got %q, want %q", test.err, got, test.want)
			}
		}
	}
}

func (panickyStore) Write(context.Context, []fsm.Request, int) ([]fsm.Reply, error) { panic("a bug") }
