package propose

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// entry is a log entry from the time when the proposer gives it to raft until its batches are answered.
type entry struct {
	batches  []batch // none in a control entry
	requests int     // in all batches together
	senders  int     // connections of this node, and batches of others
	began    time.Time
	future   raft.ApplyFuture // nil if raft has not started
	applied  chan struct{}    // closed when the future has its outcome; nil if the proposer waits for that at once
}

// proposeEntry returns when the next entry may follow, which with a window of 1 is after this one has been applied.
func (p *Proposer) proposeEntry(batches []batch, senders int) {
	data, requests := p.encodeEntry(batches)
	e := &entry{batches: batches, requests: requests, senders: senders}
	p.inFlight = append(p.inFlight, e)
	p.publishReads()
	p.giveToRaft(e, data)
	limit := p.Distance.Plan().Entries()
	p.spacer.Note(limit)
	room := roomBehind(batches, limit.Window)
	if room > 0 && e.future != nil {
		e.applied = make(chan struct{})
		go func() {
			e.future.Error()
			close(e.applied)
		}()
	} else {
		room = 0
	}
	p.awaitEntries(room)
}

// roomBehind is outbox.Batch.Room for an entry.
func roomBehind(batches []batch, window int) int {
	room := window - 1
	for _, b := range batches {
		writes := outbox.Batch{Section: b.Section, ReplyBytes: b.ReplyBytes}
		room = min(room, writes.Room(window))
	}
	return room
}

// oldestApplied returns a channel that is closed when the oldest entry in flight has its outcome, or nil without one.
func (p *Proposer) oldestApplied() <-chan struct{} {
	if len(p.inFlight) == 0 {
		return nil
	}
	return p.inFlight[0].applied
}

// awaitEntries waits for the oldest entries in flight and answers their batches, until at most so many are left.
func (p *Proposer) awaitEntries(left int) {
	for len(p.inFlight) > left {
		e := p.inFlight[0]
		if e.applied != nil {
			<-e.applied // a future must not be used by two goroutines at once
		}
		index, results, err := p.outcome(e)
		p.inFlight = slices.Delete(p.inFlight, 0, 1)
		p.publishReads()
		if err == nil {
			p.delay.Answered(e.senders+p.waiting(1), e.began)
			p.answer(e.batches, index, results)
			continue
		}
		p.delay = outbox.Delay{}
		for _, b := range e.batches {
			p.Routes.Add(routes.Entry, b.Section.Count, 0)
			b.answer(outbox.Answer{}, base.ErrNotLeader)
		}
	}
}

// answer gives each batch its part of an entry's results.
func (p *Proposer) answer(batches []batch, index uint64, results []fsm.Result) {
	for _, b := range batches {
		answer := AnswerOf(index, results[:b.Section.Count])
		p.Routes.Add(routes.Entry, b.Section.Count, Answered(answer))
		p.noteTurn(b, answer.Fates)
		results = results[b.Section.Count:]
		answer.Reads = repliesToReads(b.Reads)
		b.answer(answer, nil)
	}
}

// AnswerOf returns the answer to a batch whose requests have these results in the entry at index.
func AnswerOf(index uint64, results []fsm.Result) outbox.Answer {
	answer := outbox.Answer{Replies: make([]fsm.Reply, len(results)), Fates: make(fsm.Fates, len(results)), Index: index}
	for i, result := range results {
		answer.Replies[i] = result.Reply
		answer.Fates[i] = result.Fate
	}
	return answer
}

// Answered counts the requests of an answer that were not deferred.
func Answered(answer outbox.Answer) (count int) {
	for i := range answer.Replies {
		if answer.Fates.At(i) != fsm.FateDeferred {
			count++
		}
	}
	return count
}

// Commit replicates an encoded entry with so many requests, and returns its outcome.
func (p *Proposer) Commit(data []byte, requests int) (index uint64, results []fsm.Result, err error) {
	e := &entry{requests: requests}
	p.giveToRaft(e, data)
	return p.outcome(e)
}

func (p *Proposer) giveToRaft(e *entry, data []byte) {
	e.began = time.Now()
	p.proposedBytes.Add(int64(len(data)))
	if r := p.Group.Raft(); r != nil {
		e.future = r.Apply(fsm.Stamp(data, max(fsm.StampOf(data), p.Machine.Version())), 0)
	}
}

// outcome waits until an entry has been applied, and returns its index and the results of its requests. After an error the entry may
// still be applied. It is safe to send its requests again, because they have ids.
func (p *Proposer) outcome(e *entry) (index uint64, results []fsm.Result, err error) {
	future := e.future
	if future == nil {
		return 0, nil, base.ErrNotLeader
	}
	if err := future.Error(); err != nil {
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			// Leadership is being handed over. What waits goes to the new leader in a moment.
			_, changed := p.Leader.Current()
			p.Leader.WaitChange(p.Ctx, changed, 5*time.Millisecond)
		}
		return 0, nil, err
	}
	p.commits.Add(time.Since(e.began))
	results, applied := future.Response().([]fsm.Result)
	if !applied || len(results) != e.requests {
		// The entry was applied just after this node had learned that it leads no longer. Such a
		// node keeps no results. The next leader has them in its state, under the ids. Or the entry was
		// not applied, because this node's disk has failed.
		return 0, nil, base.ErrNotLeader
	}
	return future.Index(), results, nil
}

// encodeEntry returns an entry with these requests, and how many they are.
func (p *Proposer) encodeEntry(batches []batch) (data []byte, count int) {
	sections := append(make([]fsm.Section, 0, 1+len(batches)), fsm.Marks(p.Versions.Current())...)
	for _, b := range batches {
		sections = append(sections, b.Section)
	}
	size := 64
	for _, s := range sections {
		size += len(s.Requests) + 64
		count += s.Count
	}
	return fsm.AppendEntry(make([]byte, 0, size), p.Clocks.Now(), rand.Uint64(), sections), count
}
