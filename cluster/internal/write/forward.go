package write

import (
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
)

// forwarder sends the requests in a follower's outbox to the leader, in batches. Normally one batch is in flight at a
// time, and the next takes all requests that have arrived meanwhile. Package overlap decides when several batches may
// be in flight.
type forwarder struct {
	*Deps

	batchSender *batchSender
	wake        base.Signal

	memory []byte // buffer that is reused for the encoded requests of each batch

	mu              sync.Mutex
	generation      uint64 // incremented by reset, so that late answers do not change inFlight
	inFlight        int    // number of unanswered batches of the current generation
	allowedInFlight int    // the next batch is sent only while inFlight is at most this: see outbox.Batch.Room
	delay           outbox.Delay
}

// reset stops counting the in-flight batches, so that the next one can be sent at once. It is called when the leader
// changes or requests have timed out. Answers that still arrive are delivered to the outbox.
func (f *forwarder) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.generation++
	f.inFlight, f.delay = 0, outbox.Delay{}
}

func (f *forwarder) run() {
	for {
		select {
		case <-f.wake:
			f.send()
		case <-f.Ctx.Done():
			return
		}
	}
}

func (f *forwarder) send() {
	f.mu.Lock()
	generation, full, last := f.generation, f.inFlight > f.allowedInFlight, f.delay
	f.mu.Unlock()
	leader, _ := f.Leader.Current()
	if leader == "" || leader == f.NodeID || full {
		return
	}
	l := f.Peers.Link(leader)
	if l == nil {
		return // the forwarder is woken again when a link comes up
	}
	limit := f.Distance.Plan().Batches()
	last.WaitAtMost(limit.Linger, f.Outbox.WakeAt, f.wake)
	b := f.take(generation, limit.Window)
	if b.ID == 0 {
		return
	}
	start := time.Now()
	f.batchSender.send(l, b, b.Numbers(), func(answer outbox.Answer, err error) { f.answered(b, generation, start, answer, err) })
}

// take returns the next batch from the outbox, and counts it as in flight. It returns a batch with ID 0 if there is
// nothing to send, or if the forwarder has been reset since the given generation.
func (f *forwarder) take(generation uint64, window int) outbox.Batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation != generation {
		f.Outbox.WakeAt(1)
		f.wake.Send()
		return outbox.Batch{}
	}
	b := f.Outbox.Take(f.MaxEntryBytes, &f.memory)
	if b.ID != 0 {
		f.inFlight++
		f.allowedInFlight = b.Room(window)
	}
	return b
}

// noteEnded counts a batch as no longer in flight, unless the forwarder has been reset since the generation in which it
// was sent.
func (f *forwarder) noteEnded(generation uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation == generation {
		f.inFlight--
	}
}

// answered handles the leader's answer to batch b: it delivers the replies to the outbox, or schedules a resend after
// an error. start is when the batch was sent.
func (f *forwarder) answered(b outbox.Batch, generation uint64, start time.Time, answer outbox.Answer, err error) {
	if err == nil {
		f.Replica.NoteAnswered(answer.Index)
		waiting := f.Outbox.WakeAt(1)
		f.Outbox.Answered(b, answer)
		f.mu.Lock()
		f.delay.Answered(b.Senders()+waiting, start)
		f.mu.Unlock()
		f.noteEnded(generation)
		f.wake.Send()
		return
	}
	if base.IsUnstorable(err) {
		f.Outbox.NotRun(b.ID, err)
	}
	// The batch may have been applied, but resending is safe because its requests keep their ids. A node refuses
	// batches if it has just lost leadership or does not know yet that it has won an election, so pause briefly for
	// that news to arrive.
	time.AfterFunc(2*time.Millisecond, func() { f.Outbox.Resend(b.ID) })
	f.noteEnded(generation)
}
