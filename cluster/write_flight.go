package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// flight is an entry of requests from the time when the proposer has given it to raft until its batches are answered.
type flight struct {
	proposal
	batches []forwarded
	senders int           // connections of this node, and batches of others
	applied chan struct{} // closed when the proposal has its outcome; nil if the proposer waits for that at once
}

// launch proposes an entry. It returns when the next one may follow, which on a short path is after this one has been applied.
func (p *proposer) launch(batches []forwarded, senders int) {
	entry, count := p.encodeEntry(batches)
	f := &flight{batches: batches, senders: senders}
	p.flights = append(p.flights, f)
	p.publishReads()
	f.proposal = p.apply(entry, count)
	room := roomBehind(batches, p.n.entryOverlap())
	if room > 0 && f.future != nil {
		f.applied = make(chan struct{})
		go func() {
			f.future.Error()
			close(f.applied)
		}()
	} else {
		room = 0
	}
	p.land(room)
}

// roomBehind is outbox.Batch.Room for an entry.
func roomBehind(batches []forwarded, overlap int) int {
	room := overlap - 1
	for _, f := range batches {
		b := outbox.Batch{Section: f.section, ReplyBytes: f.replyBytes}
		room = min(room, b.Room(overlap))
	}
	return room
}

// nextLanding returns a channel that is closed when the oldest flight has its outcome, or nil without a flight.
func (p *proposer) nextLanding() <-chan struct{} {
	if len(p.flights) == 0 {
		return nil
	}
	return p.flights[0].applied
}

// land waits for the oldest flights and answers their batches, until at most so many are left.
func (p *proposer) land(left int) {
	for len(p.flights) > left {
		f := p.flights[0]
		if f.applied != nil {
			<-f.applied // a future must not be used by two goroutines at once
		}
		index, results, err := p.outcome(f.proposal)
		p.flights = slices.Delete(p.flights, 0, 1)
		p.publishReads()
		if err == nil {
			p.delay.Answered(f.senders+p.waiting(1), f.began)
			p.answer(f.batches, index, results)
			continue
		}
		p.delay = outbox.Delay{}
		for _, batch := range f.batches {
			batch.answer(outbox.Answer{}, errNotLeader)
		}
	}
}

// answer gives each batch its part of an entry's results.
func (p *proposer) answer(batches []forwarded, index uint64, results []fsm.Result) {
	for _, f := range batches {
		answer := outbox.Answer{Replies: make([]fsm.Reply, f.section.Count), Fates: make(fsm.Fates, f.section.Count), Index: index}
		for i := range answer.Replies {
			answer.Replies[i] = results[i].Reply
			answer.Fates[i] = results[i].Fate
		}
		p.noteTurn(f, answer.Fates)
		results = results[f.section.Count:]
		// If this answer is lost, the other node runs the reads itself when it applies the entry.
		for _, group := range f.reads {
			answer.Reads = append(answer.Reads, group.Replies)
		}
		f.answer(answer, nil)
	}
}

// publishReads keeps the reads of all flights for the time when their entries are applied.
func (p *proposer) publishReads() {
	var all []*fsm.GroupReads
	for _, f := range p.flights {
		for _, batch := range f.batches {
			all = append(all, batch.reads...)
		}
	}
	p.reads.Store(&all)
}

// readsOnTheirWay returns the reads of other nodes that belong to the entries in flight.
func (p *proposer) readsOnTheirWay() []*fsm.GroupReads {
	if reads := p.reads.Load(); reads != nil {
		return *reads
	}
	return nil
}

// proposal is an entry with count requests that raft has been given.
type proposal struct {
	future raft.ApplyFuture // nil if raft has not started
	count  int
	began  time.Time
}

// commit replicates an entry with count requests, and returns its outcome.
func (p *proposer) commit(entry []byte, count int) (index uint64, results []fsm.Result, err error) {
	return p.outcome(p.apply(entry, count))
}

func (p *proposer) apply(entry []byte, count int) proposal {
	proposed := proposal{count: count, began: time.Now()}
	if r := p.n.raft(); r != nil {
		proposed.future = r.Apply(fsm.Stamp(entry, max(fsm.StampOf(entry), p.n.machine.Version())), 0)
	}
	return proposed
}

// outcome waits until an entry has been applied, and returns its index and the results of its requests. After an error the entry may
// still be applied. It is safe to send its requests again, because they have ids.
func (p *proposer) outcome(proposed proposal) (index uint64, results []fsm.Result, err error) {
	future := proposed.future
	if future == nil {
		return 0, nil, errNotLeader
	}
	if err := future.Error(); err != nil {
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			// Leadership is being handed over. What waits goes to the new leader in a moment.
			_, changed := p.n.leader.current()
			p.n.leader.waitChange(p.n.ctx, changed, 5*time.Millisecond)
		}
		return 0, nil, err
	}
	p.n.commits.Add(time.Since(proposed.began))
	results, applied := future.Response().([]fsm.Result)
	if !applied || len(results) != proposed.count {
		// The entry was applied just after this node had learned that it leads no longer. Such a
		// node keeps no results. The next leader has them in its state, under the ids. Or the entry was
		// not applied, because this node's disk has failed.
		return 0, nil, errNotLeader
	}
	return future.Index(), results, nil
}
