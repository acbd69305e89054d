package storage

import (
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"
)

// The cache answers as the log below it does, has the newest entry, and keeps to its limits.
func TestCachedLog(t *testing.T) {
	dice, data := rand.New(rand.NewPCG(1, 1)), make([]byte, maxCachedBytes/2)
	below := raft.NewInmemStore()
	c := newCachedLog(below)
	last := uint64(1000)
	for term := range uint64(3000) {
		length := dice.IntN(100)
		switch dice.IntN(300) {
		case 0: // another leader replaces entries
			from := last - dice.Uint64N(5)
			c.DeleteRange(from, last)
			last = from - 1
		case 1: // a snapshot is taken
			c.DeleteRange(1, last-1)
			if c.find(last) == nil {
				t.Fatal("the newest entry is not in memory after a snapshot")
			}
		case 2: // the log continues elsewhere
			last += 10
		case 3: // a restart
			if c = newCachedLog(below); c.find(last) == nil {
				t.Fatal("the newest entry is not in memory after a restart")
			}
		case 4, 5, 6:
			length = len(data)
		}
		for range 1 + dice.IntN(3) {
			last++
			c.StoreLog(&raft.Log{Index: last, Term: term, Data: data[:length]})
		}
		held, bytes := 0, 0
		for index := last - maxCachedEntries - 5; index < last+5; index++ {
			var got, want raft.Log
			if c.GetLog(index, &got) != below.GetLog(index, &want) || got.Index != want.Index || got.Term != want.Term {
				t.Fatalf("got entry %d of term %d, want %d of term %d", got.Index, got.Term, want.Index, want.Term)
			}
			if c.find(index) != nil {
				held, bytes = held+1, bytes+len(got.Data)
			}
		}
		if bytes != c.bytes || held == 0 || held > maxCachedEntries || held > minCachedEntries && bytes > maxCachedBytes {
			t.Fatalf("%d entries of %d bytes are in memory, counted as %d bytes", held, bytes, c.bytes)
		}
	}
}
