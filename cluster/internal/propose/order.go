package propose

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"holdfast/fsm"
)

// senderOrder orders the batches of an entry, so that slow requests cannot starve a node or an agent.
//
// Once an entry is full (fsm.FullLoad), the state machine defers its remaining requests, and a sender resubmits them a
// round trip later. By then a nearer sender has submitted its next slow request, so the order of arrival would always
// favour that one. The order instead depends on who has filled earlier entries, which no delay of a message changes:
//
//  1. After a full entry, each sender that has used at least an equal share of it moves to the end of the order.
//  2. All other senders keep their places. Those that have never moved come first, in the order of their arrival.
//
// If the first request of a batch is deferred because its entry is full, the batches ahead of it have filled that entry.
// At least one of their senders has then used an equal share, and moves behind the deferred sender. It stays there until
// that sender has been served. Each other sender can thus cause at most one deferral of a sender's oldest request.
//
// TestSenderOrder, and TestSendersTakeTurns in test/sim, guard this.
type senderOrder struct {
	moved    map[uint64]move // by incarnation; nil unless an entry was full within orderMemory
	lastFull time.Time
}

// move records when a sender last moved to the end of the order.
type move struct {
	index uint64 // of the full entry
	at    time.Time
}

// orderMemory is how long the order remembers a move. It is far above the default commit timeout, so forgetting a move
// does not affect a waiting request. The order thus has at most one element for each sender of the last minute.
const orderMemory = time.Minute

// sort orders the batches of the next entry. Those of one sender keep their order.
func (o *senderOrder) sort(batches []pendingBatch) {
	if o.moved != nil && time.Since(o.lastFull) > orderMemory {
		o.moved = nil
	}
	if o.moved == nil {
		return
	}
	slices.SortStableFunc(batches, func(a, b pendingBatch) int {
		return cmp.Compare(o.moved[a.Incarnation].index, o.moved[b.Incarnation].index)
	})
}

// noteApplied updates the order from the batches and the results of the entry at index.
func (o *senderOrder) noteApplied(index uint64, batches []pendingBatch, results []fsm.Result) {
	if loadOf(results) < fsm.FullLoad {
		return
	}
	o.lastFull = time.Now()
	if o.moved == nil {
		o.moved = map[uint64]move{}
	}
	maps.DeleteFunc(o.moved, func(_ uint64, m move) bool { return o.lastFull.Sub(m.at) > orderMemory })
	for _, b := range batches {
		if loadOf(results[:b.Count]) >= fsm.FullLoad/len(batches) {
			o.moved[b.Incarnation] = move{index, o.lastFull}
		}
		results = results[b.Count:]
	}
}

func loadOf(results []fsm.Result) (load int) {
	for i := range results {
		load += results[i].Load
	}
	return load
}
