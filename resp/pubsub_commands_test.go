package resp

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// countingStore notes how many messages each broadcast has. Each message takes some time.
type countingStore struct {
	*memoryStore
	each   time.Duration
	counts chan int
}

func (s *countingStore) BroadcastEach(_ context.Context, _ status.Position, messages [][]byte) ([][][]byte, error) {
	time.Sleep(s.each * time.Duration(len(messages))) // wall time: each is 0 outside virtual time
	s.counts <- len(messages)
	return make([][][]byte, len(messages)), nil
}

func (s *countingStore) broadcasts() (counts []int) {
	for len(s.counts) > 0 {
		counts = append(counts, <-s.counts)
	}
	return counts
}

// Consecutive messages of a pipeline share broadcasts.
func TestMessagesTravelTogether(t *testing.T) {
	store := &countingStore{memoryStore: newMemoryStore(), counts: make(chan int, 1000)}
	_, address := serve(t, DefaultConfig(), store)
	client := dial(t, address)
	const messages = 200
	client.send(strings.Repeat("PUBLISH c m\r\n", messages))
	for range messages {
		if got := client.reply(); got != ":0\r\n" {
			t.Fatalf("got %q", got)
		}
	}
	if counts := store.broadcasts(); len(counts) > messages/4 {
		t.Errorf("broadcasts of %v messages", counts)
	}
}

// The longer a node needs for a message, the fewer share a broadcast.
func TestSlowMessagesTravelApart(t *testing.T) {
	for each, want := range map[time.Duration][]int{
		0:                  {1, 2, 4, 8, 16, 32, 64, 64},
		quickBroadcast / 3: {1, 2, 4, 1, 2, 4, 1, 2},
		quickBroadcast * 2: {1, 1, 1, 1, 1, 1, 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &countingStore{each: each, counts: make(chan int, len(want))}
			c := &conn{server: &Server{role: &nodeRole{Node: store}}, publishWindow: 1}
			calls := slices.Repeat([]fsm.Call{{Args: [][]byte{[]byte("PUBLISH"), nil, nil}}}, 1000)
			for range want {
				c.publish(t.Context(), calls)
			}
			if got := store.broadcasts(); !slices.Equal(got, want) {
				t.Errorf("%v for each message: broadcasts of %v, want %v", each, got, want)
			}
		})
	}
}
