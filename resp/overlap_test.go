package resp

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const testTrip = 10 * time.Millisecond

// overlapStore is a memoryStore at which batches overlap.
type overlapStore struct {
	*memoryStore
	delay func(number int64) time.Duration // before an in-flight batch runs
	runs  func(number int64) int           // how many of its requests run at most

	batches, chained atomic.Int64
}

func newOverlapStore() *overlapStore {
	return &overlapStore{
		memoryStore: newMemoryStore(),
		delay:       func(int64) time.Duration { return testTrip },
		runs:        func(int64) int { return 1 << 20 },
	}
}

func (s *overlapStore) OverlapPlan() (overlap.Plan, bool) {
	return overlap.Plan{}.Next(overlap.Path{Trip: testTrip}), true
}

func (s *overlapStore) ReadIndexed(_ context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error) {
	time.Sleep(s.delay(s.batches.Add(1))) // wall time: a overlapStore is used only in bubbles
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read(calls, limit), s.index, nil
}

func (s *overlapStore) Chain(ctx context.Context) sendChained {
	last := make(chan bool, 1) // gets whether the chain is whole
	last <- true
	return func(group []fsm.Request, done func([]fsm.Reply, error)) bool {
		s.chained.Add(1)
		number, before, own := s.batches.Add(1), last, make(chan bool, 1)
		last = own
		time.AfterFunc(s.delay(number), func() { // wall time: likewise
			var replies []fsm.Reply
			whole := <-before
			if runs := min(s.runs(number), len(group)); whole && runs > 0 {
				replies, _ = s.Write(ctx, group[:runs], 1<<20)
			}
			own <- len(replies) == len(group)
			done(replies, nil)
		})
		return true
	}
}

// sharedListener makes every connection look as if its client did not wait for replies.
type sharedListener struct{ net.Listener }

type sharedConn struct{ net.Conn }

func (sharedConn) Readable() bool { return true }

func (l sharedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return sharedConn{nc}, err
}

// dialShared returns a client whose next batch is sent overlapped.
func dialShared(t *testing.T, cfg Config, store Node) *testClient {
	t.Cleanup(func() { time.Sleep(time.Minute) })
	l := newMemoryListener()
	cfg.ProtectedMode = false
	server := serveOn(t, sharedListener{l}, cfg, store)
	if s, ok := store.(*overlapStore); ok {
		s.listener = server
	}
	c := l.dial(t)
	c.do("GET", "nothing")
	return c
}

// trickle sends each line as a batch of its own.
func (c *testClient) trickle(lines ...string) {
	for _, line := range lines {
		c.send(line + "\r\n")
		synctest.Wait()
	}
}

// Whatever a client sends, however that is cut and whichever batches fall back, it gets the bytes that it would without overlap.
func TestOverlapChangesNoReply(t *testing.T) {
	quick := strings.Split("GET a;GET b;MGET a b;HGETALL h;INCR a;INCR b;DEL b;HINCRBY h f 1;LPUSH a x", ";")
	others := strings.Split("PING;SELECT 1;SELECT 0;NOSUCH;GET;KEYS a;MULTI;EXEC;EXEC;EXEC;RESET;PUBLISH c m;CLIENT REPLY SKIP;"+
		"WATCH a;READONLY;READWRITE;CLIENT NO-TOUCH ON;EVAL return(1) 0", ";")
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	var batches int64
	for range need.Count(20, 500) {
		var input string
		for range 200 {
			from := [][]string{others, quick[:4], quick}[min(dice.IntN(12), 2)]
			input += from[dice.IntN(len(from))] + "\r\n"
		}
		input += []string{"", "QUIT\r\n", "*x\r\n"}[dice.IntN(3)]
		store, cfg, seed := newOverlapStore(), DefaultConfig(), dice.Uint64()
		cfg.GroupCommands = 1 + dice.IntN(20)
		roll := func(number int64, n int) int { return rand.New(rand.NewPCG(seed, uint64(number))).IntN(n) }
		store.delay = func(number int64) time.Duration { return time.Duration(roll(number, int(testTrip))) }
		store.runs = func(number int64) int { return roll(-number, 40) }
		output := func(store Node) (all string) {
			synctest.Test(t, func(t *testing.T) {
				c := dialShared(t, cfg, store)
				go func() {
					for rest := input; rest != ""; time.Sleep(time.Millisecond) {
						n := min(len(rest), 1+dice.IntN(30))
						c.Write([]byte(rest[:n]))
						rest = rest[n:]
					}
					c.Conn.(memoryConn).CloseWrite()
				}()
				all = c.rest()
			})
			return all
		}
		if got, want := output(store), output(newMemoryStore()); got != want {
			t.Fatalf("%q:\ngot  %q\nwant %q", input, got, want)
		}
		batches += store.batches.Load()
	}
	if batches == 0 {
		t.Error("there were no in-flight batches")
	}
}

func firstIsSlow(number int64) time.Duration {
	return max(testTrip, time.Duration(2-number)*3*testTrip)
}

func TestReadThatOvertakesIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newOverlapStore()
		store.delay = firstIsSlow
		c := dialShared(t, DefaultConfig(), store)
		c.trickle("EXISTS k", "EXISTS k")
		time.Sleep(2 * testTrip)
		store.Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{{Args: [][]byte{[]byte("INCR"), []byte("k")}}}}}, 1)
		if got := c.reply() + c.reply(); got != ":1\r\n:1\r\n" || store.chained.Load() > 0 {
			t.Errorf("got %q, with %d in-flight batches through the log", got, store.chained.Load())
		}
	})
}

func TestWriteWaitsForUnloggedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newOverlapStore()
		store.delay = firstIsSlow
		c := dialShared(t, DefaultConfig(), store)
		c.trickle("EXISTS k", "INCR k", "EXISTS k")
		if got := c.reply() + c.reply() + c.reply(); got != ":0\r\n:1\r\n:1\r\n" {
			t.Errorf("got %q", got)
		}
	})
}

func TestInflightBatchesAreBounded(t *testing.T) {
	cfg := DefaultConfig()
	cfg.GroupCommands, cfg.GroupBytes = 100, 4<<10
	for line, want := range map[string]int64{
		"HGETALL h":                          maxSlowInflightBatches,
		"INCR n":                             maxInflightBatches,
		strings.Repeat("INCR n\r\n", 10):     10,
		"SET k " + strings.Repeat("v", 1000): 4,
	} {
		synctest.Test(t, func(t *testing.T) {
			store := newOverlapStore()
			c := dialShared(t, cfg, store)
			for range want + 5 {
				c.trickle(line)
			}
			if got := store.batches.Load(); got != want {
				t.Errorf("%.10q: %d in-flight batches, want %d", line, got, want)
			}
		})
	}
}

// Attempts become rare while they all fall back.
func TestOverlapBacksOffAfterFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newOverlapStore()
		store.runs = func(int64) int { return 0 }
		c := dialShared(t, DefaultConfig(), store)
		for i := range 500 {
			c.want(fmt.Sprintf(":%d\r\n", i+1), "INCR", "n")
		}
		if got := store.batches.Load(); got < 2 || got > 10 {
			t.Errorf("%d in-flight batches", got)
		}
	})
}

func TestSocketTellsOfInput(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client := dial(t, l.Addr().String())
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	s := &socket{raw: nc}
	client.send("x")
	wait.Until(t, "input", s.hasInput)
	if n, _ := nc.Read(make([]byte, 2)); n != 1 || s.hasInput() {
		t.Errorf("read %d bytes; more input: %v", n, s.hasInput())
	}
}

// brokenListener is a sharedListener whose connections look as if they were reset.
type brokenListener struct{ net.Listener }

type brokenConn struct{ sharedConn }

func (brokenConn) Broken() bool { return true }

func (l brokenListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return brokenConn{sharedConn{nc}}, err
}

// An agent gives up the in-flight batches of a client that seems to have gone. If that still reads, no later reply passes for theirs.
func TestNoReplyAfterDroppedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute)
		store, l, cfg := newOverlapStore(), newMemoryListener(), DefaultConfig()
		store.delay = func(int64) time.Duration { return cfg.CommitTimeout }
		cfg.ProtectedMode = false
		upstream := newTestUpstream(store.memoryStore)
		users, _ := fsm.ParseUsers([]string{"user app on nopass ~* +@all"})
		upstream.known.Store(users)
		server := NewAgent(cfg, struct {
			Upstream
			overlapper
		}{upstream, store}, slog.New(slog.DiscardHandler))
		go server.Serve(brokenListener{l})
		defer server.Close()
		c := l.dial(t)
		c.want(":0\r\n", "EXISTS", "k")
		c.trickle("SET k v", "QUIT")
		c.Conn.(memoryConn).CloseWrite()
		if got := c.rest(); got != "" {
			t.Errorf("got %q", got)
		}
	})
}

// Reads that are dropped leave the queue that they share with other clients.
func TestDroppedReadsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := inflightQueue{env: new(environment), sock: &socket{ctx: t.Context()}}
		fs.read(newOverlapStore(), new(inflightBatch), func([]fsm.Reply, error) {})
		reads := fs.readCtx
		fs.drop()
		if reads.Err() == nil {
			t.Error("the reads go on")
		}
		fs.env.wg.Wait()
	})
}
