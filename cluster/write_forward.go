package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// sender sends what is in the outbox to the leader, if that is another node. One batch is on its
// way at a time. The next batch takes everything that has arrived meanwhile. More batches at a time
// measured slower.
type sender struct {
	n     *Node
	wake  signal
	epoch atomic.Uint64 // raised by reset
	busy  atomic.Uint64 // the epoch in which the batch on its way was sent; 0 without one

	memory, message []byte // reused for the requests of each batch, and for what is sent

	mu    sync.Mutex
	delay outbox.Delay
}

func newSender(n *Node) *sender {
	s := &sender{n: n, wake: newSignal()}
	s.epoch.Store(1)
	return s
}

// reset stops waiting for the batch on its way, because another node leads or its requests have
// been given up. If its answer comes after all, it still counts.
func (s *sender) reset() {
	s.epoch.Add(1)
	s.mu.Lock()
	s.delay = outbox.Delay{}
	s.mu.Unlock()
}

func (s *sender) run() {
	for {
		select {
		case <-s.wake:
			s.send()
		case <-s.n.closing:
			return
		}
	}
}

func (s *sender) send() {
	epoch := s.epoch.Load()
	leader, _ := s.n.leader.current()
	if leader == "" || leader == s.n.identity.NodeID || s.busy.Load() == epoch {
		return
	}
	l := s.n.peers.link(leader)
	if l == nil {
		return // linkUp wakes the sender
	}
	s.mu.Lock()
	last := s.delay
	s.mu.Unlock()
	last.Wait(s.n.outbox.WakeAt, s.wake)
	if s.epoch.Load() != epoch {
		s.n.outbox.WakeAt(1)
		s.wake.send()
		return
	}
	b := s.n.outbox.Take(s.n.config.MaxEntryBytes, &s.memory)
	if b.ID == 0 {
		return
	}
	s.busy.Store(epoch)
	start := time.Now()
	e := wire.Encoder{Buf: slices.Grow(s.message[:0], len(b.Requests)+64)}
	appendBatch(&e, b)
	if s.message = nil; cap(e.Buf) <= maxSpareBytes {
		s.message = e.Buf
	}
	l.send(rpcPropose, e.Buf, func(answer []byte, err error) { s.answered(b, epoch, start, answer, err) })
}

// answered takes the leader's answer to a batch that was sent at start.
func (s *sender) answered(b outbox.Batch, epoch uint64, start time.Time, answer []byte, err error) {
	fields := wire.Decoder{Buf: answer}
	replies := readProposed(&fields, len(b.Reads))
	if err == nil {
		err = fields.Err
	}
	if err == nil {
		s.n.answeredIndex.Store(replies.Index)
		waiting := s.n.outbox.WakeAt(1)
		s.n.outbox.Answered(b, replies)
		s.mu.Lock()
		s.delay.Answered(b.Groups()+waiting, start)
		s.mu.Unlock()
		s.busy.CompareAndSwap(epoch, 0)
		s.wake.send()
		return
	}
	if err == ErrDiskFull {
		s.n.outbox.NotRun(b.ID, ErrDiskFull)
	}
	// The batch may have been applied. It is safe to send it again, because its requests keep their
	// ids. A node that has just lost leadership, or does not know yet that it has won an election,
	// refuses a batch. So give the news a moment to arrive.
	time.AfterFunc(2*time.Millisecond, func() { s.n.outbox.Resend(b.ID) })
	s.busy.CompareAndSwap(epoch, 0)
}
