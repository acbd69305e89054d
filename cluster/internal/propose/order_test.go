package propose

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// applyInOrder applies an entry with one request of each sender, and returns the senders whose request was deferred.
func applyInOrder(o *senderOrder, index uint64, senders []uint64, loadOf func(sender uint64) int) (deferred map[uint64]bool) {
	var batches []pendingBatch
	for _, sender := range senders {
		batches = append(batches, pendingBatch{Batch: outbox.Batch{Section: fsm.Section{Incarnation: sender, Count: 1}}})
	}
	o.sort(batches)
	results, total, deferred := make([]fsm.Result, len(batches)), 0, map[uint64]bool{}
	for i, b := range batches {
		if total >= fsm.FullLoad {
			deferred[b.Incarnation] = true
			continue
		}
		results[i].Load = loadOf(b.Incarnation)
		total += results[i].Load
	}
	o.noteApplied(index, batches, results)
	return deferred
}

// Whichever entries a sender misses, and in whatever order batches arrive, each other sender defers it at most once.
func TestSenderOrder(t *testing.T) {
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	for range need.Count(50, 1000) {
		var o senderOrder
		count := 2 + dice.IntN(20)
		loads, absences, deferrals := make([]int, count), make([]int, count), make([]int, count)
		for i := range count {
			loads[i], absences[i] = 2*fsm.FullLoad>>dice.IntN(6), 1+dice.IntN(5)
		}
		for index := range uint64(300) {
			var present []uint64
			for _, i := range dice.Perm(count) {
				if dice.IntN(absences[i]) == 0 {
					present = append(present, uint64(i))
				}
			}
			deferred := applyInOrder(&o, index+1, present, func(sender uint64) int { return 1 + dice.IntN(loads[sender]) })
			for _, sender := range present {
				deferrals[sender]++
				if !deferred[sender] {
					deferrals[sender] = 0
				}
				if deferrals[sender] >= count {
					t.Fatalf("HOLDFAST_SEED=%d: one of %d senders was deferred %d times in a row", seed, count, deferrals[sender])
				}
			}
		}
	}
}

// The order has no state without full entries, and forgets the senders of earlier ones.
func TestSenderOrderIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o senderOrder
		quick := func(uint64) int { return fsm.FullLoad / 3 }
		applyInOrder(&o, 1, []uint64{1, 2}, quick)
		if o.moved != nil {
			t.Errorf("after a quick entry, the order is %v", o.moved)
		}
		for sender := range uint64(5000) {
			applyInOrder(&o, 2+sender, []uint64{sender}, func(uint64) int { return fsm.FullLoad })
			time.Sleep(orderMemory / 100)
		}
		if len(o.moved) != 101 {
			t.Errorf("the order has %d senders, want those of the last %v", len(o.moved), orderMemory)
		}
		time.Sleep(orderMemory)
		applyInOrder(&o, 6000, []uint64{1, 2}, quick)
		if o.moved != nil {
			t.Errorf("long after the last full entry, the order has %d senders", len(o.moved))
		}
	})
}
