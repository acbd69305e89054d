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
	"holdfast/internal/workload"
)

// inflightEntry tracks a log entry from when the proposer hands it to raft until its batches are answered.
type inflightEntry struct {
	batches  []pendingBatch // the batches in the entry; none in a control entry
	requests int            // total number of requests in the entry
	senders  int            // number of local connections plus batches of other nodes and agents, for outbox.Delay
	scripts  bool           // whether the entry has scripts, and later entries may be proposed before it is applied
	began    time.Time
	future   raft.ApplyFuture // raft's result for the entry; nil if raft has not started
	applied  chan struct{}    // closed when future has completed; nil if the proposer waits for it synchronously
}

// proposeEntry encodes batches as one log entry and hands it to raft. It returns when the next entry may be proposed;
// if only one may be in flight, that is after this one has been applied and answered.
func (p *Proposer) proposeEntry(batches []pendingBatch, senders int) {
	data, requests := p.encodeEntry(batches)
	e := &inflightEntry{batches: batches, requests: requests, senders: senders}
	p.inFlight = append(p.inFlight, e)
	p.publishReads()
	p.giveToRaft(e, data)
	limit := p.Distance.Plan().Entries()
	p.spacer.Note(limit)
	room := p.allowedInFlight(batches, limit.Window)
	if room > 0 && e.future != nil {
		e.scripts = slices.ContainsFunc(batches, func(b pendingBatch) bool { return !b.IsQuick() })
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

// allowedInFlight returns how many entries may still be in flight when the next one is proposed, given the batches of
// the latest entry. It is 0 if any batch is large or may be slow: see outbox.Batch.Room. It is also 0 for a while after
// a backlog of blocked clients, because any push may cause the next one, and the entries behind it would escape holdBack.
func (p *Proposer) allowedInFlight(batches []pendingBatch, window int) int {
	if time.Since(p.servingAt) <= outbox.SlowScriptPeriod {
		return 0
	}
	quickScripts := p.Machine.Version() >= fsm.VersionScriptOverlap && time.Since(p.slowScriptsAt) > outbox.SlowScriptPeriod
	room := window - 1
	for _, b := range batches {
		writes := outbox.Batch{Section: b.Section, ReplyBytes: b.ReplyBytes, QuickScripts: quickScripts}
		room = min(room, writes.Room(window))
	}
	return room
}

// oldestApplied returns a channel that is closed when the oldest in-flight entry has been applied or has failed. It
// returns nil if no entry is in flight.
func (p *Proposer) oldestApplied() <-chan struct{} {
	if len(p.inFlight) == 0 {
		return nil
	}
	return p.inFlight[0].applied
}

// awaitEntries waits for the oldest in-flight entries and answers their batches, until at most left entries remain in
// flight. After slow scripts it waits for all entries, so that the scripts of the next one are not deferred.
func (p *Proposer) awaitEntries(left int) {
	for len(p.inFlight) > left {
		e := p.inFlight[0]
		if e.applied != nil {
			<-e.applied // let the goroutine from proposeEntry finish, since two goroutines must not use a raft future at once
		}
		index, results, err := p.awaitResults(e)
		p.inFlight = slices.Delete(p.inFlight, 0, 1)
		p.publishReads()
		if p.Machine.HasSlowScripts() {
			p.slowScriptsAt = time.Now()
			left = 0
		}
		if p.Machine.IsServing() {
			p.servingAt = time.Now()
			left = 0
		}
		if err == nil {
			p.delay.Answered(e.senders+p.waiting(1), e.began)
			p.order.noteApplied(index, e.batches, results)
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

// answer splits the results of the entry at index among its batches, and calls each batch's callback.
func (p *Proposer) answer(batches []pendingBatch, index uint64, results []fsm.Result) {
	for _, b := range batches {
		answer := AnswerOf(index, results[:b.Section.Count])
		p.Routes.Add(routes.Entry, b.Section.Count, CountAnswered(answer))
		results = results[b.Section.Count:]
		answer.Reads = repliesToReads(b.Reads)
		b.answer(answer, nil)
	}
}

// AnswerOf builds the answer to a batch from the results of its requests in the log entry at index.
func AnswerOf(index uint64, results []fsm.Result) outbox.Answer {
	answer := outbox.Answer{Replies: make([]fsm.Reply, len(results)), Fates: make(fsm.Fates, len(results)), Index: index}
	for i, result := range results {
		answer.Replies[i] = result.Reply
		answer.Fates[i] = result.Fate
		if result.Load < workload.Expensive {
			continue
		}
		if answer.Work == nil {
			answer.Work = map[int]int{}
		}
		answer.Work[i] = result.Load
	}
	return answer
}

// CountAnswered returns how many requests of an answer were not deferred by the state machine.
func CountAnswered(answer outbox.Answer) (count int) {
	for i := range answer.Replies {
		if answer.Fates.At(i) != fsm.FateDeferred {
			count++
		}
	}
	return count
}

// Commit replicates an encoded entry that holds the given number of requests, bypassing the proposer's queues. It waits
// until this node has applied the entry, and returns its log index and results.
func (p *Proposer) Commit(data []byte, requests int) (index uint64, results []fsm.Result, err error) {
	e := &inflightEntry{requests: requests}
	p.giveToRaft(e, data)
	return p.awaitResults(e)
}

func (p *Proposer) giveToRaft(e *inflightEntry, data []byte) {
	e.began = time.Now()
	p.proposedBytes.Add(int64(len(data)))
	if r := p.Group.Raft(); r != nil {
		e.future = r.Apply(fsm.Stamp(data, max(fsm.StampOf(data), p.Machine.Version())), 0)
	}
}

// awaitResults waits until an entry has been applied, and returns its log index and the results of its requests. After
// an error the entry may still be applied. Resending its requests is safe, because they have ids.
func (p *Proposer) awaitResults(e *inflightEntry) (index uint64, results []fsm.Result, err error) {
	future := e.future
	if future == nil {
		return 0, nil, base.ErrNotLeader
	}
	if err := future.Error(); err != nil {
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			// Leadership is being transferred. Pause briefly, since the queued requests will go to the new leader in a
			// moment.
			_, changed := p.Leader.Current()
			p.Leader.WaitChange(p.Ctx, changed, 5*time.Millisecond)
		}
		return 0, nil, err
	}
	p.commits.Add(time.Since(e.began))
	results, applied := future.Response().([]fsm.Result)
	if !applied || len(results) != e.requests {
		// Raft has returned no results. Either the entry was applied just after this node learned that it had lost
		// leadership, in which case the next leader has the results saved under the request ids, or it was not applied
		// because this node's disk has failed.
		return 0, nil, base.ErrNotLeader
	}
	return future.Index(), results, nil
}

// encodeEntry encodes a log entry with one section per batch, the cluster's time and a random seed. count is the total
// number of requests.
func (p *Proposer) encodeEntry(batches []pendingBatch) (data []byte, count int) {
	sections := append(make([]fsm.Section, 0, 1+len(batches)), fsm.Marks(p.Versions.Current())...)
	if slices.ContainsFunc(p.inFlight, func(e *inflightEntry) bool { return e.scripts }) {
		sections = append(sections, fsm.BehindScripts)
	}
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
