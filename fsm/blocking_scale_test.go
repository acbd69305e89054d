package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// waiting is a machine with clients that wait.
type waiting struct {
	t    *testing.T
	m    *Machine
	seq  uint64
	next int
}

func newWaiting(t *testing.T) *waiting {
	w := &waiting{t: t, m: New(), seq: 1}
	w.m.Apply(1, AppendRegistration(nil, 1, "node", 1, 0))
	return w
}

// limitedWaiting is the same in a cluster with little memory.
func limitedWaiting(t *testing.T) *waiting {
	w := newWaiting(t)
	w.m.version, w.m.settings = LatestVersion, settings{{"maxmemory", "33554432"}}
	w.m.applySettings()
	return w
}

// apply applies an entry, and returns the replies to its requests.
func (w *waiting) apply(at Millis, requests ...Request) (replies []string) {
	w.t.Helper()
	var encoded []byte
	section := Section{Incarnation: 1, LowWater: w.seq - 1, Count: len(requests)}
	for _, r := range requests {
		encoded = AppendRequest(encoded, w.seq, r)
		w.seq++
	}
	section.Requests = encoded
	begun := time.Now()
	for _, result := range w.m.Apply(w.m.Index()+1, AppendEntry(nil, at, 1, []Section{section})) {
		replies = append(replies, string(result.Reply))
	}
	if took := time.Since(begun); took > 10*time.Second {
		need.TooSlow(w.t, "all clients of all nodes waited %v", took)
	}
	return replies
}

func (w *waiting) await(args ...string) Request {
	w.next++
	return line(append([]string{"AWAIT", fmt.Sprint(w.next)}, args...)...)
}

func line(args ...string) Request {
	call := Call{}
	for _, arg := range args {
		call.Args = append(call.Args, []byte(arg))
	}
	return Request{Calls: []Call{call}}
}

// Very many clients may wait. What ends their waiting takes a time that grows with their number, not with its square.
func TestManyWaiters(t *testing.T) {
	clients := need.Count(5000, 50_000)
	for _, test := range []struct {
		what string
		key  func(i int) string
	}{
		{"one key", func(int) string { return "k" }},
		{"many keys", func(i int) string { return fmt.Sprint("k", i) }},
	} {
		t.Run(test.what, func(t *testing.T) {
			w := newWaiting(t)
			fill := func(seconds string) {
				t.Helper()
				var all []Request
				for i := range clients {
					all = append(all, w.await("BLPOP", test.key(i), seconds))
				}
				for i, reply := range w.apply(1000, all...) {
					if reply != string(Waiting) {
						t.Fatalf("client %d: %q", i, reply)
					}
				}
			}
			left := func(want int) {
				t.Helper()
				if got := w.m.Waiters()[1]; got != want {
					t.Errorf("%d clients wait, want %d", got, want)
				}
			}
			fill("0")
			var wrong []Request
			for range 1000 {
				wrong = append(wrong, line("SET", test.key(0), "not a list"))
			}
			w.apply(1000, append(wrong, line("DEL", test.key(0)))...)
			left(clients)
			pushes := Request{Multi: true}
			for i := range clients {
				pushes.Calls = append(pushes.Calls, line("RPUSH", test.key(i), "x").Calls...)
			}
			w.apply(1000, pushes)
			left(0)
			fill("10")
			w.apply(11_000)
			left(0)
			fill("0")
			w.m.Apply(w.m.Index()+1, AppendDeparture(nil, 11_000, "node"))
			left(0)
		})
	}
}

// With a limit of memory, what clients wait for and what they have got takes a small part of it.
func TestWaitersWithinMaxmemory(t *testing.T) {
	w := limitedWaiting(t)
	long := strings.Repeat("x", 1<<16)
	refused := 0
	for i := range 100 {
		if reply := w.apply(1000, w.await("BLPOP", fmt.Sprint(i, long), "0"))[0]; reply == string(ErrorReply(ErrTooManyWaiters)) {
			refused++
		}
	}
	if got := w.m.waiters.quota.Total(); refused == 0 || refused == 100 || got > 4<<20 {
		t.Errorf("those who wait take %d bytes, and %d were refused", got, refused)
	}
	w = limitedWaiting(t)
	for range 100 {
		w.apply(1000, w.await("BLPOP", "k", "0"))
		w.apply(1000, line("RPUSH", "k", long))
	}
	if got := w.m.waiters.served.bytes(); got > 4<<20+2*len(long) || got < 1<<20 {
		t.Errorf("the answers that are kept take %d bytes", got)
	}
	var file bytes.Buffer
	w.m.Snapshot().WriteTo(&file)
	restored := New()
	if err := restored.Restore(&file); err != nil {
		t.Fatal(err)
	}
	if a, b := restored.waiters, w.m.waiters; a.quota.Total() != b.quota.Total() || a.served.bytes() != b.served.bytes() {
		t.Errorf("after a snapshot they take %d and %d bytes, before %d and %d", a.quota.Total(), a.served.bytes(), b.quota.Total(), b.served.bytes())
	}
}

// Very many clients may watch, and they take a limited part of the memory. A change of a key does not look at all of them
// again and again.
func TestManyWatchers(t *testing.T) {
	const clients = 50_000
	w := newWaiting(t)
	var watch, change []Request
	for i := range clients {
		watch = append(watch, line("WATCH", fmt.Sprint(i), "k"))
		change = append(change, line("SET", "k", "v"))
	}
	for i, reply := range w.apply(1000, watch...) {
		if reply != string(OK) {
			t.Fatalf("client %d: %q", i, reply)
		}
	}
	w.apply(1000, change...)
	if reply := w.apply(1000, Request{Calls: line("GET", "k").Calls, Watch: 7})[0]; reply != string(NilArray) {
		t.Errorf("the transaction of a client that watches returns %q", reply)
	}
	w.apply(1000, watch...)
	w.m.Apply(w.m.Index()+1, AppendDeparture(nil, 1000, "node"))
	if got := w.m.watches.quota.Total(); got != 0 || len(w.m.watches.byID)+len(w.m.watches.byKey) > 0 {
		t.Errorf("without clients, they take %d bytes", got)
	}

	w = limitedWaiting(t)
	long, refused := strings.Repeat("x", 1<<16), 0
	for i := range 100 {
		if w.apply(1000, line("WATCH", fmt.Sprint(i), fmt.Sprint(i, long)))[0] != string(OK) {
			refused++
		}
	}
	if got := w.m.watches.quota.Total(); refused == 0 || refused == 100 || got > 4<<20 {
		t.Errorf("those who watch take %d bytes, and %d were refused", got, refused)
	}
}

// One user may let any number of clients wait or watch, through any number of agents. There is still room for those of others.
func TestQuotasOfUsers(t *testing.T) {
	w := limitedWaiting(t)
	agents := []string{"greedy 1", "greedy 2", "modest"}
	for i, name := range agents {
		w.m.Apply(w.m.Index()+1, AppendRegistration(nil, 1, name, []uint64{7, 7, 8}[i], 0))
	}
	run := func(name string, requests []Request) (done int) {
		session := w.m.dedup.byNode(name)
		section := Section{Incarnation: session.id, LowWater: w.seq, Count: len(requests)}
		for _, r := range requests {
			w.seq++
			section.Requests = AppendRequest(section.Requests, w.seq, r)
		}
		for _, result := range w.m.Apply(w.m.Index()+1, AppendEntry(nil, 1000, 1, []Section{section})) {
			if !result.Reply.IsError() {
				done++
			}
		}
		return done
	}
	for _, test := range []struct {
		what    string
		request func(i int) Request
	}{
		{"wait", func(i int) Request { return line("AWAIT", fmt.Sprint(i), "BLPOP", "k", "0") }},
		{"watch", func(i int) Request { return line("WATCH", fmt.Sprint(i), "k") }},
	} {
		var many []Request
		for i := range 20_000 {
			many = append(many, test.request(i))
		}
		if first, second := run(agents[0], many), run(agents[1], many); first == len(many) || second != 0 {
			t.Errorf("%d and %d clients of a greedy user %s", first, second, test.what)
		}
		if got := run(agents[2], many[:100]); got != 100 {
			t.Errorf("%d clients of another user %s", got, test.what)
		}
		var file bytes.Buffer
		w.m.Snapshot().WriteTo(&file)
		if err := w.m.Restore(&file); err != nil {
			t.Fatal(err)
		}
		if got := run(agents[1], many[:1]); got != 0 {
			t.Errorf("after a snapshot, %d more clients of the greedy user %s", got, test.what)
		}
	}
}
