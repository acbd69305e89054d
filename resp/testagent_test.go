package resp

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// pacedAgent is an agent in virtual time whose nodes serve one group after the other, at 10 MB a second. They store nothing.
type pacedAgent struct {
	*testUpstream
	t        *testing.T
	server   *Server
	listener *memoryListener

	stall atomic.Int64 // how long each write waits first, a time.Duration
	ran   atomic.Int64 // commands
	reset atomic.Bool  // all connections are broken

	mu   sync.Mutex
	free time.Time // when the nodes have served all groups so far
}

// withPacedAgent runs a test, and checks that its clients leave all budgets empty.
func withPacedAgent(t *testing.T, test func(a *pacedAgent)) {
	synctest.Test(t, func(t *testing.T) {
		a := &pacedAgent{testUpstream: newTestUpstream(newMemoryStore()), t: t, listener: newMemoryListener()}
		users, _ := fsm.ParseUsers([]string{"user app on nopass ~* &* +@all"})
		a.known.Store(users)
		a.server = NewAgent(DefaultConfig(), a, slog.New(slog.DiscardHandler))
		defer a.server.Close()
		go a.server.Serve(resettingListener{a.listener, &a.reset})
		test(a)
		a.server.Close()
		all := a.server.admission
		if turns, ahead := all.bulk.permits.Load()+all.interactive.permits.Load(), a.server.backlogs.Used(); turns != 0 || ahead != 0 {
			t.Errorf("%d permits and %d bytes of input are left", turns, ahead)
		}
		all.large.TryTake(largeBudget - 1)
		if !all.large.TryTake(1) {
			t.Error("a large command is left")
		}
	})
}

type resettingListener struct {
	net.Listener
	reset *atomic.Bool
}

func (l resettingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return resettingConn{nc, l.reset}, err
}

type resettingConn struct {
	net.Conn
	reset *atomic.Bool
}

func (c resettingConn) Broken() bool { return c.reset.Load() }

// sleepUnlessLate takes a request for sent, so the end of its client's input does not end it.
func sleepUnlessLate(ctx context.Context, d time.Duration) error {
	done := time.After(d) // wall time: a pacedAgent is used only in bubbles
	if ctx.Err() == nil {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
		}
	}
	if context.Cause(ctx) != io.EOF {
		return errLate
	}
	<-done
	return nil
}

func (a *pacedAgent) Write(ctx context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	if err := sleepUnlessLate(ctx, time.Duration(a.stall.Load())); err != nil {
		return nil, err
	}
	if !group[0].Multi {
		return a.Read(ctx, callsOf(group), 0)
	}
	replies, err := a.Read(ctx, group[0].Calls, 0)
	var b fsm.Builder
	b.Array(len(replies))
	return []fsm.Reply{append(b.Reply(), slices.Concat(replies...)...)}, err
}

func (a *pacedAgent) LearnRights(context.Context) error { return nil }

func (a *pacedAgent) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	return a.Read(ctx, calls, 0)
}

var longReply = fsm.BulkString(strings.Repeat("v", 30_000))

// Read answers with OK, or with longReply for the key "long".
func (a *pacedAgent) Read(ctx context.Context, calls []fsm.Call, _ int) (replies []fsm.Reply, err error) {
	bytes := 0
	for _, call := range calls {
		reply := fsm.OK
		if string(call.Args[1]) == "long" {
			reply = longReply
		}
		replies = append(replies, reply)
		bytes += commandCost + len(call.Args[len(call.Args)-1]) + len(reply)
	}
	a.mu.Lock()
	wait := max(time.Until(a.free), 0) + time.Duration(bytes)*time.Second/10e6
	a.free = time.Now().Add(wait)
	a.mu.Unlock()
	a.ran.Add(int64(len(calls)))
	return replies, sleepUnlessLate(ctx, wait)
}

func (a *pacedAgent) dial() *testClient { return a.listener.dial(a.t) }

// flood has so many clients repeat their input until the test ends.
func (a *pacedAgent) flood(clients int, input string, reads bool) {
	chunk := []byte(strings.Repeat(input, 1+freeBuffer/len(input)))
	for range clients {
		near, far := net.Pipe()
		a.listener.conns <- far
		if reads {
			go io.Copy(io.Discard, near)
		}
		go func() {
			for err := error(nil); err == nil; {
				_, err = near.Write(chunk)
			}
		}()
	}
}

// wantWithin sends a command so many times at once, and checks the beginning of each reply and the time of the last.
func (c *testClient) wantWithin(most time.Duration, want string, times int, args ...string) {
	c.t.Helper()
	begun := time.Now()
	go io.WriteString(c, strings.Repeat(command(args...), times))
	for range times {
		if got := c.reply(); !strings.HasPrefix(got, want) {
			c.t.Errorf("%.20q: got %.80q, want %q", args, got, want)
			return
		}
	}
	if took := time.Since(begun); took > most { // wall time: only for bubbles
		c.t.Errorf("%.20q took %v, want at most %v", args, took, most)
	}
}
