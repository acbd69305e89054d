package write

import (
	"cmp"
	"slices"
	"sync"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/propose"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/routes"
)

// relay takes a follower's batches to the leader, its own and those of its agents. A batch has its answer from the leader or from
// this node's own results, whichever comes first: see package offer.
type relay struct {
	routes *routes.Counter

	mu      sync.Mutex
	waiting map[requestID]*relayed // by their first request, until the leader answers or the link breaks
}

type requestID struct{ incarnation, seq uint64 }

// relayed is a batch on its way.
type relayed struct {
	numbers []uint64 // of its requests
	once    sync.Once
	done    func(outbox.Answer, error)
}

// send has done called once, which must not block.
func (r *relay) send(leader *bus.Link, b outbox.Batch, numbers []uint64, done func(outbox.Answer, error)) {
	id, sent := requestID{b.Incarnation, numbers[0]}, &relayed{numbers: numbers, done: done}
	r.mu.Lock()
	r.waiting[id] = sent
	r.mu.Unlock()
	e := messages.Get().(*wire.Encoder)
	e.Buf = e.Buf[:0]
	propose.AppendBatch(e, b)
	leader.Send(rpc.Propose, e.Buf, func(message []byte, err error) {
		r.forget(id, sent)
		sent.once.Do(func() {
			d := wire.Decoder{Buf: message}
			answer := propose.ReadAnswer(&d)
			r.routes.Add(routes.ForwardedWrite, len(numbers), propose.Answered(answer))
			done(answer, cmp.Or(err, d.Err))
		})
	})
	if cap(e.Buf) <= bus.MaxSpareBytes {
		messages.Put(e)
	}
}

var messages = sync.Pool{New: func() any { return new(wire.Encoder) }}

// forget removes a batch, unless it has been sent again since.
func (r *relay) forget(id requestID, sent *relayed) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[id] == sent {
		delete(r.waiting, id)
	}
}

// applied answers the batches whose requests are all among the results of an entry.
func (r *relay) applied(index uint64, results []fsm.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; i < len(results) && len(r.waiting) > 0; i++ {
		id := requestID{results[i].Incarnation, results[i].Seq}
		sent := r.waiting[id]
		if sent == nil {
			continue
		}
		own := results[i:min(i+len(sent.numbers), len(results))]
		isResultOf := func(result fsm.Result, seq uint64) bool {
			return result.Incarnation == id.incarnation && result.Seq == seq
		}
		if slices.EqualFunc(own, sent.numbers, isResultOf) { // an earlier copy may have had other requests behind the first
			delete(r.waiting, id)
			sent.once.Do(func() {
				answer := propose.AnswerOf(index, own)
				r.routes.Add(routes.OfferedWrite, len(own), propose.Answered(answer))
				sent.done(answer, nil)
			})
		}
	}
}
