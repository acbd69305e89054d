package backlog

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"holdfast/test/kit/need"
)

// A queue returns what it was given, is charged for exactly that, and allocates little more.
func TestQueueAgreesWithBuffer(t *testing.T) {
	source := rand.NewChaCha8([32]byte{byte(need.Seed(t))})
	dice := rand.New(source)
	var pool Pool
	pool.SetLimit(1 << 20)
	q := Queue{Account: &Account{Pool: &pool}}
	var want bytes.Buffer
	for range 3000 {
		if front := q.Front(); len(front) > 0 && dice.IntN(3) > 0 {
			n := min(len(front), 1+dice.IntN(2*len(front)))
			if !bytes.Equal(front[:n], want.Next(n)) {
				t.Fatal("the front of the queue has the wrong bytes")
			}
			q.Discard(n)
		} else {
			p := make([]byte, dice.IntN(1<<dice.IntN(18)))
			source.Read(p)
			q.Append(p)
			want.Write(p)
		}
		allocated := 0
		for _, chunk := range q.chunks {
			allocated += cap(chunk)
		}
		if q.Len() != want.Len() || pool.Used() != want.Len() || allocated > want.Len()+maxChunk {
			t.Fatalf("%d bytes are queued, %d charged and %d allocated, want %d", q.Len(), pool.Used(), allocated, want.Len())
		}
	}
	if !bytes.Equal(q.Bytes(), want.Bytes()) {
		t.Error("the rest of the queue has the wrong bytes")
	}
	q.Clear()
	if q.Len() != 0 || pool.Used() != 0 {
		t.Errorf("after Clear, %d bytes are queued and %d charged", q.Len(), pool.Used())
	}
}
