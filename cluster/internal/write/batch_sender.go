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

// batchSender forwards a follower's batches, its own and those of its agents, to the leader. It answers each batch from
// the leader's response or from the follower's own results of applying the entry, whichever comes first. The follower
// can be first after a commit offer: see package offer.
type batchSender struct {
	routes *routes.Counter

	mu      sync.Mutex
	waiting map[requestID]*inflightBatch // batches by the id of their first request, until answered or the link breaks
}

type requestID struct{ incarnation, seq uint64 }

// inflightBatch is a batch that has been forwarded to the leader and awaits its answer.
type inflightBatch struct {
	numbers []uint64 // sequence numbers of the batch's requests, in order
	once    sync.Once
	done    func(outbox.Answer, error)
}

// send forwards batch b, whose requests have the given sequence numbers, over the link to the leader. done is called
// once with the answer or an error, and must not block.
func (r *batchSender) send(leader *bus.Link, b outbox.Batch, numbers []uint64, done func(outbox.Answer, error)) {
	id, sent := requestID{b.Incarnation, numbers[0]}, &inflightBatch{numbers: numbers, done: done}
	r.mu.Lock()
	r.waiting[id] = sent
	r.mu.Unlock()
	e := bus.TakeEncoder()
	propose.AppendBatch(e, b)
	leader.Send(rpc.Propose, e.Buf, func(message []byte, err error) {
		r.forget(id, sent)
		sent.once.Do(func() {
			d := wire.Decoder{Buf: message}
			answer := propose.ReadAnswer(&d)
			r.routes.Add(routes.ForwardedWrite, len(numbers), propose.CountAnswered(answer))
			done(answer, cmp.Or(err, d.Err))
		})
	})
	bus.ReturnEncoder(e)
}

// forget stops tracking an in-flight batch, unless a resent copy has replaced it under the same id.
func (r *batchSender) forget(id requestID, sent *inflightBatch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[id] == sent {
		delete(r.waiting, id)
	}
}

// applied completes each in-flight batch whose requests all appear, consecutively, in the results of the entry that
// this node has applied at index.
func (r *batchSender) applied(index uint64, results []fsm.Result) {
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
		if slices.EqualFunc(own, sent.numbers, isResultOf) {
			// The ids of all the batch's requests have to match, because an earlier copy of the batch may have had the
			// same first request but different later ones.
			delete(r.waiting, id)
			sent.once.Do(func() {
				answer := propose.AnswerOf(index, own)
				r.routes.Add(routes.OfferedWrite, len(own), propose.CountAnswered(answer))
				sent.done(answer, nil)
			})
		}
	}
}
