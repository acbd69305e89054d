package resp

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// The connection of a subscriber that does not read is closed, and nobody else waits for it. The limit of the flags holds
// whatever CONFIG SET allows.
func TestSlowSubscriber(t *testing.T) {
	for _, test := range []struct {
		flag int64
		set  string
	}{{1 << 20, ""}, {1 << 20, "pubsub 0 0 0"}, {32 << 20, "pubsub 1mb 0 0"}} {
		t.Run(test.set, func(t *testing.T) {
			cfg := DefaultConfig()
			cfg.PubSubHardBytes, cfg.PubSubSoftBytes = test.flag, 1<<20
			s, address := serve(t, cfg, newMemoryStore())
			dial(t, address).want("+OK\r\n", "CONFIG", "SET", outputLimits, test.set)
			isCutOff(t, s, address)
		})
	}
}

func isCutOff(t *testing.T, s *Server, address string) {
	slow, quick, publisher := dial(t, address), dial(t, address), dial(t, address)
	slow.want("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n", "SUBSCRIBE", "a")
	quick.want("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n", "SUBSCRIBE", "a")
	payload := strings.Repeat("x", 100<<10)
	for range 200 {
		if reply := publisher.do("PUBLISH", "a", payload); reply != ":1\r\n" && reply != ":2\r\n" {
			t.Fatalf("PUBLISH: %q", reply)
		}
		if _, err := readReply(quick.r); err != nil {
			t.Fatalf("the quick subscriber: %v", err)
		}
	}
	if cut := s.stats.outputLimit.Load(); cut != 1 {
		t.Errorf("%d subscribers were cut off", cut)
	}
	if got := publisher.do("PUBLISH", "a", "last"); got != ":1\r\n" {
		t.Errorf("after that: %q", got)
	}
}

// Clients subscribe, publish and write at the same time.
func TestSubscribersTogether(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			c := dial(t, address)
			c.do("HELLO", "3")
			for range 200 {
				c.send(command("SUBSCRIBE", "a", "b") + command("PUBLISH", "a", "m") + command("SET", "k", "v") + command("UNSUBSCRIBE"))
				for replies := 0; replies < 6; { // 2 + 1 + 1 + 2, and any number of messages
					reply, err := readReply(c.r)
					if err != nil {
						t.Error(err)
						return
					}
					if !strings.Contains(reply, "\r\nmessage\r\n") {
						replies++
					}
				}
			}
		})
	}
	wg.Wait()
}

// A pattern and a channel with long names, that nearly match, would hold up all messages of the node for hours. The pattern's
// subscriber is disconnected instead, since it may miss the message, and the others get theirs.
func TestLongPattern(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	client, long := dial(t, address), strings.Repeat("a", 1<<20)
	dial(t, address).do("SUBSCRIBE", long+long)
	dial(t, address).do("PSUBSCRIBE", "a*")
	for _, pattern := range []string{"*[" + strings.Repeat("b", 1<<20) + "]", "*" + long + "b"} {
		subscriber := dial(t, address)
		subscriber.do("PSUBSCRIBE", pattern)
		client.want(":0\r\n", "PUBLISH", "", "x")
		client.want(":2\r\n", "PUBLISH", long+long, "x")
		if rest := subscriber.rest(); rest != "" {
			t.Errorf("the subscriber gets %.50q", rest)
		}
	}
	client.want("*0\r\n", "PUBSUB", "CHANNELS", "*"+long+"b")
}

// The events of an entry do not take turns with the slow messages of a client.
func TestEventsBesideSlowMessages(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	long := strings.Repeat("a", 1000)
	dial(t, address).do("PSUBSCRIBE", "*"+long+"b")
	var stop atomic.Bool
	var messages atomic.Int64
	var client sync.WaitGroup
	started := make(chan struct{})
	client.Go(func() {
		for !stop.Load() {
			s.Receive(encodeQuestion(askPublish, []byte(long+long), nil), status.Position{})
			if messages.Add(1) == 1 {
				close(started)
			}
		}
	})
	<-started
	const entries = 20
	between := int64(0)
	for i := range uint64(entries) {
		before := messages.Load()
		s.Events(i+1, slices.Repeat([]fsm.Event{{Message: true, Channel: "news"}}, 20_000))
		between += messages.Load() - before
	}
	stop.Store(true)
	client.Wait()
	if between > 15*entries { // usually two for each entry; fifty if they take turns
		t.Errorf("%d entries have waited for %d messages", entries, between)
	}
}

// A script can publish many messages in one entry. They share the limit, and usual names still reach their subscribers.
func TestSlowPatternsInOneEntry(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	long := strings.Repeat("a", 10_000)
	dial(t, address).do("PSUBSCRIBE", "*"+long+"b")
	subscriber := dial(t, address)
	subscriber.do("PSUBSCRIBE", "news*")
	slow := []fsm.Event{{Message: true, Channel: long + long}}
	begun := time.Now()
	s.Events(1, slow)
	one := time.Since(begun)
	s.Events(2, append(slices.Repeat(slow, 100), fsm.Event{Message: true, Channel: "news"}))
	if all := time.Since(begun) - one; all > 25*one {
		need.TooSlow(t, "one message took %v, a hundred took %v", one, all)
	}
	if got := subscriber.do("PING"); !strings.Contains(got, "pmessage") {
		t.Errorf("got %q before the message", got)
	}
}

// Subscriptions take a limited part of the memory, and give it back.
func TestMemoryOfSubscriptions(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 2<<20, 2<<20, 4<<20
	s, address := serve(t, cfg, newMemoryStore())
	const tooMany = "-ERR too many subscriptions\r\n"
	name := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 1<<20)) }
	first := dial(t, address)
	for i := range 3 {
		for range 2 { // the second time it takes nothing
			if got := first.do("SUBSCRIBE", name(i)); got == tooMany {
				t.Fatalf("subscription %d was refused", i)
			}
		}
	}
	second := dial(t, address)
	second.want(tooMany, "SUBSCRIBE", name(0))
	first.do("UNSUBSCRIBE", name(1))
	if got := second.do("PSUBSCRIBE", name(5)); got == tooMany {
		t.Error("there is no room after one has ended")
	}
	first.Close()
	second.Close()
	wait.Until(t, "all memory to come back", func() bool {
		s.hub.taken.mu.Lock()
		defer s.hub.taken.mu.Unlock()
		return s.hub.taken.Total() == 0
	})
}

// A long message is not copied for each pattern of a subscriber that it has cut off. Nobody could publish meanwhile.
func TestLongMessageForManyPatterns(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	subscriber := dial(t, address)
	for i := range 500 {
		subscriber.do("PSUBSCRIBE", "[a"+strings.Repeat("b", i)+"]")
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.hub.publish(recentMessage{channel: "a", payload: make([]byte, 4<<20)})
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 1<<30 {
		t.Errorf("%d MB were allocated", bytes>>20)
	}
}

// Whoever tells a tracking client of a change holds the lock of tracking, and takes that of the hub. So nobody may hold
// the hub's while waiting for the other one.
func TestOrderOfLocks(t *testing.T) {
	s, _ := serve(t, DefaultConfig(), newMemoryStore())
	s.tracking.mu.Lock()
	defer s.tracking.mu.Unlock()
	go s.stopChanges()
	time.Sleep(50 * time.Millisecond) // wall time: a wait for a mutex cannot be observed, and a pause that is too short only misses a bug
	if !s.hub.mu.TryLock() {
		t.Fatal("the hub is locked")
	}
	s.hub.mu.Unlock()
}
