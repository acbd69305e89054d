package write

import (
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
)

// forwarder sends what is in the outbox to the leader, if that is another node. Unless the overlap rule pipelines them, one batch is
// on its way at a time, and the next takes everything that has arrived meanwhile.
type forwarder struct {
	*Deps

	relay *relay
	wake  base.Signal

	memory []byte // reused for the requests of each batch

	mu       sync.Mutex
	epoch    uint64 // raised by reset
	inFlight int    // batches of this epoch that are not answered
	room     int    // how many of them there may be when the next is sent: see outbox.Batch.Room
	delay    outbox.Delay
}

// reset stops waiting for the batches on their way, because another node leads or their requests have
// been given up. If their answers come after all, they still count.
func (f *forwarder) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.epoch++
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
	epoch, full, last := f.epoch, f.inFlight > f.room, f.delay
	f.mu.Unlock()
	leader, _ := f.Leader.Current()
	if leader == "" || leader == f.NodeID || full {
		return
	}
	l := f.Peers.Link(leader)
	if l == nil {
		return // a new link wakes it
	}
	limit := f.Distance.Plan().Batches()
	last.WaitAtMost(limit.Linger, f.Outbox.WakeAt, f.wake)
	b := f.take(epoch, limit.Window)
	if b.ID == 0 {
		return
	}
	start := time.Now()
	f.relay.send(l, b, b.Numbers(), func(answer outbox.Answer, err error) { f.answered(b, epoch, start, answer, err) })
}

// take returns the next batch, and counts it as on its way. It returns none if the forwarder has been reset since the epoch.
func (f *forwarder) take(epoch uint64, window int) outbox.Batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch != epoch {
		f.Outbox.WakeAt(1)
		f.wake.Send()
		return outbox.Batch{}
	}
	b := f.Outbox.Take(f.MaxEntryBytes, &f.memory)
	if b.ID != 0 {
		f.inFlight++
		f.room = b.Room(window)
	}
	return b
}

// noteEnded counts a batch that was sent in an epoch as no longer on its way.
func (f *forwarder) noteEnded(epoch uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch == epoch {
		f.inFlight--
	}
}

// answered takes the answer to a batch that was sent at start.
func (f *forwarder) answered(b outbox.Batch, epoch uint64, start time.Time, answer outbox.Answer, err error) {
	if err == nil {
		f.Replica.NoteAnswered(answer.Index)
		waiting := f.Outbox.WakeAt(1)
		f.Outbox.Answered(b, answer)
		f.mu.Lock()
		f.delay.Answered(b.Senders()+waiting, start)
		f.mu.Unlock()
		f.noteEnded(epoch)
		f.wake.Send()
		return
	}
	if base.IsUnstorable(err) {
		f.Outbox.NotRun(b.ID, err)
	}
	// The batch may have been applied. It is safe to send it again, because its requests keep their
	// ids. A node that has just lost leadership, or does not know yet that it has won an election,
	// refuses a batch. So give the news a moment to arrive.
	time.AfterFunc(2*time.Millisecond, func() { f.Outbox.Resend(b.ID) })
	f.noteEnded(epoch)
}
