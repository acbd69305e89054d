package resp

import (
	"context"
	"slices"
	"strings"
	"testing"

	"holdfast/cluster/status"
)

// countingStore tells how many messages each broadcast has.
type countingStore struct {
	*memoryStore
	counts chan int
}

func (s countingStore) BroadcastEach(_ context.Context, _ status.Position, messages [][]byte) [][][]byte {
	s.counts <- len(messages)
	return make([][][]byte, len(messages))
}

// Consecutive messages of a pipeline share a broadcast, up to a limit. A command of the keyspace separates them.
func TestMessagesTravelTogether(t *testing.T) {
	store := countingStore{newMemoryStore(), make(chan int, 1000)}
	_, address := serve(t, DefaultConfig(), store)
	client := dial(t, address)
	const publish = "PUBLISH c m\r\n"
	client.send(publish + "PING\r\n" + publish + "INCR k\r\n" + strings.Repeat(publish, maxTogether+3))
	for _, want := range append([]string{":0\r\n", "+PONG\r\n", ":0\r\n", ":1\r\n"}, slices.Repeat([]string{":0\r\n"}, maxTogether+3)...) {
		if got := client.reply(); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	var counts []int
	for len(store.counts) > 0 {
		counts = append(counts, <-store.counts)
	}
	if want := []int{2, maxTogether, 3}; !slices.Equal(counts, want) {
		t.Errorf("broadcasts of %v messages, want %v", counts, want)
	}
}
