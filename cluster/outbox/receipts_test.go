package outbox

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// loggedOutbox is an outbox whose batches become log entries of one state machine, each within a millisecond.
type loggedOutbox struct {
	*Outbox
	t *testing.T

	mu      sync.Mutex
	m       *conversation.Machine
	entries int
	slow    bool // each entry takes 300 ms
	prefix  bool // an entry has only the first request of its batch, as at an agent whose replies are long
}

const testTimeout = 10 * time.Second

// newLoggedOutbox returns an outbox beside the machine's own sender, which confirms nothing unless it writes again.
func newLoggedOutbox(t *testing.T) *loggedOutbox {
	wake := make(chan struct{}, 1)
	l := &loggedOutbox{t: t, m: conversation.NewMachine()}
	l.Outbox = New(testTimeout, 1<<30, func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	})
	l.m.Run(0, []string{"CONFIG", "SET", "maxmemory", "33554432"})
	l.m.Apply(l.m.Index()+1, fsm.AppendRegistration(nil, l.m.Clock, "n2", 2, 0))
	l.Register(l.m.Index())
	go func() {
		for {
			select {
			case <-wake:
			case <-t.Context().Done():
				return
			}
			for b := l.Take(1<<20, new([]byte)); b.ID != 0; b = l.Take(1<<20, new([]byte)) {
				time.Sleep(time.Millisecond)
				if l.slow {
					time.Sleep(299 * time.Millisecond)
				}
				l.Expire(time.Now())
				l.apply(b)
			}
		}
	}()
	return l
}

func (l *loggedOutbox) apply(b Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries++
	section := b.Section
	if l.prefix {
		first := fsm.Request{Calls: []fsm.Call{call("LPOP q")}}
		section.Count, section.Requests = 1, fsm.AppendRequest(nil, b.Numbers()[0], first)
	}
	var answer Answer
	for _, r := range l.m.Apply(l.m.Index()+1, fsm.Stamp(fsm.AppendEntry(nil, l.m.Clock, 1, []fsm.Section{section}), fsm.LatestVersion)) {
		answer.Replies, answer.Fates = append(answer.Replies, r.Reply), append(answer.Fates, r.Fate)
	}
	l.Answered(b, answer)
}

func (l *loggedOutbox) do(line string) (fsm.Reply, error) {
	replies, err := l.Write(l.t.Context(), []fsm.Request{{Calls: []fsm.Call{call(line)}}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// state returns the number of entries so far, and whether the machine keeps a popped reply or an answer.
func (l *loggedOutbox) state() (entries int, keeps bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var file strings.Builder
	l.m.Snapshot().WriteTo(&file)
	return l.entries, strings.Contains(file.String(), "holdfast-popped") || strings.Contains(file.String(), "holdfast-waiters")
}

// An idle sender confirms its replies with one more entry, at once if they are long. A busy one needs hardly any.
func TestReceipts(t *testing.T) {
	for _, test := range []struct {
		bytes, pops int
		within      time.Duration
	}{{10, 1, receiptDelay}, {urgentReceiptBytes, 1, urgentReceiptDelay}, {10, 200, receiptDelay}} {
		synctest.Test(t, func(t *testing.T) {
			l := newLoggedOutbox(t)
			for range test.pops {
				l.m.Run(0, []string{"RPUSH", "q", strings.Repeat("x", test.bytes)})
			}
			for range test.pops {
				l.do("LPOP q")
			}
			_, kept := l.state()
			time.Sleep(test.within + 2*time.Millisecond)
			_, stillKept := l.state()
			time.Sleep(time.Minute)
			if entries, _ := l.state(); !kept || stillKept || entries != test.pops+1 {
				t.Errorf("%+v: kept: %v, and afterwards: %v; %d entries", test, kept, stillKept, entries)
			}
		})
	}
}

func TestReceiptForBlockedClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoggedOutbox(t)
		for number := range uint64(5) {
			l.do(fmt.Sprintf("AWAIT %d BLPOP q 0", number+1))
			l.do("RPUSH q x")
			l.Received(number+1, fsm.Bulk([]byte("x")))
		}
		before, kept := l.state()
		time.Sleep(time.Minute)
		if entries, stillKept := l.state(); !kept || stillKept || entries != before+1 {
			t.Errorf("kept: %v, and afterwards: %v; %d more entries", kept, stillKept, entries-before)
		}
	})
}

// While another sender holds all room, a pop pauses and in the end says that it did not run. Other writes pass it.
func TestPopWithoutRoomDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoggedOutbox(t)
		l.m.Run(0, []string{"RPUSH", "q", strings.Repeat("x", 5<<20), strings.Repeat("x", 1<<20)})
		l.m.Run(0, []string{"LPOP", "q"})
		failed := make(chan error)
		go func() {
			_, err := l.do("LPOP q")
			failed <- err
		}()
		const writes = 100
		for range writes {
			time.Sleep(7 * time.Millisecond)
			begun := time.Now()
			if _, err := l.do("SET session v"); err != nil || time.Since(begun) > 5*time.Millisecond {
				t.Fatalf("a write took %v: %v", time.Since(begun), err)
			}
		}
		err := <-failed
		entries, _ := l.state()
		if left := l.m.Run(0, []string{"LLEN", "q"}); err != ErrNoRoom || string(left) != ":1\r\n" || entries > writes+100 {
			t.Errorf("got %v after %d entries, and %q elements are left", err, entries, left)
		}
	})
}

// A burst takes longer to deliver than the timeout. No pop times out while it is in flight, which would lose its element.
func TestLongBurstLosesNoElement(t *testing.T) {
	for _, prefix := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const jobs = 75
			l := newLoggedOutbox(t)
			l.slow, l.prefix = true, prefix
			l.receipts.sending = true // only pops enter the log
			for range jobs {
				l.m.Run(0, []string{"RPUSH", "q", strings.Repeat("x", 400_000)})
			}
			var workers sync.WaitGroup
			for range jobs {
				workers.Go(func() {
					reply, err := l.do("LPOP q")
					for err == ErrNoRoom {
						reply, err = l.do("LPOP q")
					}
					if len(reply) < 400_000 {
						t.Errorf("got %q, %v", reply, err)
					}
				})
			}
			workers.Wait()
		})
	}
}
