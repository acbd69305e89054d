package outbox

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// The low-water mark rises over requests that were answered or given up, and never over open ones.
// The keyspace keeps the replies above the mark, and runs no request below it.
func TestLowWater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(time.Second, 1<<20, func() {})
		o.Register(7)
		outcomes := make(chan string, 10)
		write := func() {
			go func() {
				_, err := o.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{call("INCR k")}}}, 0)
				outcomes <- fmt.Sprint(err)
			}()
			synctest.Wait()
		}
		var memory []byte
		take := func(lowWater uint64, requests int) Batch {
			t.Helper()
			f := o.Take(1<<20, &memory)
			if f.LowWater != lowWater || f.Count != requests {
				t.Errorf("a frame of %d requests with low water %d, want %d with %d", f.Count, f.LowWater, requests, lowWater)
			}
			return f
		}
		write()
		write()
		f := take(0, 2)
		o.Answered(f, Answer{Replies: []fsm.Reply{nil, fsm.Int(2)}}) // the first is still open
		write()
		take(0, 1)
		time.Sleep(2 * time.Second)
		o.Expire(time.Now()) // and is given up
		write()
		take(3, 1)
		for _, want := range []string{"<nil>", ErrUncertain.Error(), ErrUncertain.Error()} {
			if got := <-outcomes; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		o.Abort()
		if got := <-outcomes; got != ErrUncertain.Error() {
			t.Errorf("got %s", got)
		}
	})
}

// If the answer comes at the moment at which a client gives up, the client gets the answer.
func TestAnsweredWhileGivenUp(t *testing.T) {
	for range 100 { // either may come first
		ctx, cancel := context.WithCancel(context.Background())
		var o *Outbox
		o = New(time.Second, 1<<20, func() {
			if f := o.Take(1<<20, new([]byte)); f.Count == 1 {
				o.Answered(f, Answer{Replies: []fsm.Reply{fsm.Int(1)}})
				cancel()
			}
		})
		o.Register(7)
		replies, err := o.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call("INCR k")}}}, 0)
		if err != nil || len(replies) != 1 || string(replies[0]) != string(fsm.Int(1)) {
			t.Fatalf("got %q, %v", replies, err)
		}
	}
}

// Requests whose clients have gone do not keep others waiting.
func TestGoneClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(time.Second, 1<<20, func() {})
		o.Register(7)
		write := func(ctx context.Context, line string) {
			go o.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call(line)}}}, 0)
			synctest.Wait()
		}
		gone, leave := context.WithCancel(t.Context())
		write(gone, "SET long "+strings.Repeat("x", 1000))
		write(t.Context(), "INCR k")
		leave()
		synctest.Wait()
		if b := o.Take(1000, new([]byte)); b.Count != 1 || b.numbers[0].first != 2 {
			t.Errorf("a batch of %d requests: %v", b.Count, b.numbers)
		}
		o.Abort()
	})
}

func call(line string) fsm.Call { return fsm.Call{Args: bytes.Fields([]byte(line))} }

// Requests that the keyspace defers are sent again: before those that came later if none of their group has run.
// Of a group that has run in part, the connection gets the first replies.
func TestDeferredRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(time.Second, 1<<20, func() {})
		o.Register(7)
		deferred := fsm.ErrorReply(fsm.ErrPutOff)
		outcomes := make(chan string, 10)
		write := func(lines ...string) {
			var requests []fsm.Request
			for _, line := range lines {
				requests = append(requests, fsm.Request{Calls: []fsm.Call{call(line)}})
			}
			go func() {
				replies, err := o.Write(t.Context(), requests, 0)
				outcomes <- fmt.Sprintf("%s: %q %v", lines[0], replies, err)
			}()
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		answer := func(replies ...fsm.Reply) {
			o.Answered(o.Take(1<<20, new([]byte)), Answer{Replies: replies})
			synctest.Wait()
		}
		write("INCR a", "INCR a", "INCR a")
		write("INCR b", "INCR b")
		write("INCR c")
		answer(fsm.Int(1), deferred, deferred, deferred, deferred, deferred)
		write("INCR d")
		answer(fsm.Int(2), fsm.Int(3), fsm.Int(4), fsm.Int(5))
		got := []string{<-outcomes, <-outcomes, <-outcomes, <-outcomes}
		slices.Sort(got)
		for i, want := range []string{`INCR a: [":1\r\n"] <nil>`, `INCR b: [":2\r\n" ":3\r\n"] <nil>`, `INCR c: [":4\r\n"] <nil>`, `INCR d: [":5\r\n"] <nil>`} {
			if got[i] != want {
				t.Errorf("got %s, want %s", got[i], want)
			}
		}
	})
}

// A batch that is in flight keeps the writes of a client that has gone, while other groups use their memory. And nothing
// is left of such clients.
func TestMemoryOfGoneClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(time.Second, 1<<20, func() {})
		o.Register(7)
		var batches []Batch
		for i := range 10 {
			ctx, leave := context.WithCancel(t.Context())
			go func() {
				for _, want := range []error{ErrUncertain, ErrNoLeader} {
					if _, err := o.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call(fmt.Sprint("INCR k", i))}}}, 0); err != want {
						t.Errorf("got %v, want %v", err, want)
					}
				}
			}()
			synctest.Wait()
			batches = append(batches, o.Take(1000, new([]byte)))
			leave()
			synctest.Wait()
		}
		for i, b := range batches {
			if !bytes.HasSuffix(b.Requests, fmt.Append(nil, "k", i)) {
				t.Errorf("batch %d is %q", i, b.Requests)
			}
		}
		if len(o.watched)+len(o.groups) > 0 {
			t.Errorf("%d contexts and %d groups are left", len(o.watched), len(o.groups))
		}
	})
}
