package agents

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/workload"
)

// WriteForAgent replicates a batch of an agent's requests under the agent's own ids, bypassing this node's outbox, and
// returns their replies. It resends them to each new leader until one answers. After the commit timeout, the error says
// whether they may have run. limit bounds, in bytes, the requests and the expected replies that it submits to the
// leader at a time.
//
// It may run and answer only the first requests. But if the agent has sent them before (group.Again), more of them may
// already have run. It then runs all of them up to the first deferral, in several entries if one would occupy the nodes
// for too long.
func (a *Service) WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) (replies []fsm.Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.CommitTimeout)
	defer cancel()
	if err := a.CheckAgent(ctx, group.Agent, group.Incarnation); err != nil {
		return nil, err
	}
	order := a.recentAgents.add(group.Incarnation, time.Now())
	order.awaitPredecessors(&group)
	chained := slices.ContainsFunc(group.Requests, func(r fsm.Request) bool { return r.Behind != 0 })
	if !group.Again && !chained {
		reads := group.Requests[:min(len(group.Requests), maxAgentReads)]
		replies, err = a.Writer.AnswerWithoutLog(ctx, reads, limit)
		if err != nil || len(replies) > 0 {
			return replies, err
		}
	}
	sent := false // whether a leader may have received some of the requests
	bytes := 0    // total size of the replies so far
	needed := 1   // minimum number of replies to return
	if group.Again {
		needed = max(len(group.Requests), 1)
	}
	for len(replies) < needed {
		// Keep commands that are too new for the cluster version out of the log.
		count, refusal, err := a.Writer.ScreenVersion(ctx, group.Requests[len(replies):], true)
		if err != nil && sent {
			return nil, outbox.ErrUncertain
		}
		if err != nil {
			return nil, err
		}
		if count == 0 && group.Again {
			// A resent request that is too new for the cluster version gets UNCERTAIN, since its earlier copy may still
			// run once the version has risen.
			refusal = fsm.ErrorReply(outbox.NewError("UNCERTAIN", "the resent command was refused: "+base.ReplyError(refusal).Error()))
		}
		if count == 0 {
			group.Requests[len(replies)].Fate.Set(fsm.FateAnswered)
			replies = append(replies, refusal)
			continue
		}
		allowed := group
		allowed.Requests = group.Requests[:len(replies)+count]
		batch := a.nextForAgent(&allowed, len(replies), limit)
		if err := outbox.CheckSize(len(batch.Requests)); err != nil {
			group.Requests[len(replies)].Fate.Set(fsm.FateAnswered)
			replies = append(replies, fsm.ErrorReply(err))
			continue
		}
		next, err := a.writeBatch(ctx, numberedBatch{batch, group.Numbers[len(replies):][:batch.Count], order}, &sent)
		if err != nil {
			return nil, err
		}
		replies = slices.Grow(replies, batch.Count)
		for i, reply := range next.Replies {
			group.Requests[len(replies)].Fate.Set(next.Fate(i))
			workload.Charge(ctx, next.Work[i])
			if bytes > maxAgentReplies && next.Fate(i) != fsm.FatePopped { // the keyspace bounds the popped replies of an agent
				reply = fsm.LeftOut(reply)
			}
			replies = append(replies, reply)
			bytes += len(reply)
		}
		if next.Fate(batch.Count-1) == fsm.FateDeferred {
			break // the agent resubmits the deferred requests under new sequence numbers
		}
	}
	return replies, nil
}

const (
	maxAgentReads   = 1024     // maximum number of an agent's requests that run together as one read
	maxAgentReplies = 32 << 20 // reply bytes of an agent's batch, beyond which long replies are replaced by UNCERTAIN
)

// nextForAgent encodes the next batch for the leader: the requests from group.Requests[from] on, as many as may share a
// log entry, and at least one. A slow read gets a batch of its own; agents send such a read among their writes only if
// their user's permissions have just changed.
func (a *Service) nextForAgent(group *fsm.AgentGroup, from, limit int) outbox.Batch {
	usual := min(len(group.Requests)-from, maxAgentReads)
	s := fsm.Section{Incarnation: group.Incarnation, LowWater: group.LowWater, Requests: make([]byte, 0, 96*usual)}
	ends := make([]int, 0, usual) // end offset of each encoded request in s.Requests
	for i, r := range group.Requests[from:] {
		slow := r.Read && r.Behind == 0 && fsm.IsSlowRead(r.Calls[0].Args)
		encoded := fsm.AppendRequest(s.Requests, group.Numbers[from+i], r)
		if i > 0 && (slow || len(encoded) > limit) {
			break
		}
		s.Requests = encoded
		ends = append(ends, len(encoded))
		if slow {
			break
		}
	}
	length, replyBytes := a.Machine.GroupLength(group.Requests[from:][:len(ends)], limit, !a.Replica.Behind(a.Machine.Index()))
	s.Count, s.Requests = length, s.Requests[:ends[length-1]]
	return outbox.Batch{Section: s, ReplyBytes: replyBytes}
}

// numberedBatch is an encoded batch of an agent, with what is needed to submit it to the leader.
type numberedBatch struct {
	outbox.Batch
	numbers []uint64 // sequence numbers of the batch's requests
	order   *order   // keeps the batches of the sending agent in order
}

// submit passes an agent's batch once to the leader with the given node id, and waits for the answer. It gives up with
// base.ErrNotLeader when ctx ends or changed is closed, which signals a change of leader.
func (a *Service) submit(ctx context.Context, leader string, changed <-chan struct{}, batch numberedBatch) (outbox.Answer, error) {
	type result struct {
		answer outbox.Answer
		err    error
	}
	done := make(chan result, 1)
	a.Writer.Submit(leader, batch.Batch, batch.numbers, func(answer outbox.Answer, err error) { done <- result{answer, err} })
	batch.order.noteSubmitted(batch.numbers)
	select {
	case o := <-done:
		return o.answer, o.err
	case <-changed:
	case <-ctx.Done():
	}
	return outbox.Answer{}, base.ErrNotLeader
}

// writeBatch submits an agent's batch to each successive leader until one answers or ctx ends. *sent is both input and
// output, and tracks whether a leader may have received any request of the agent's message; if so, a failure is
// outbox.ErrUncertain.
func (a *Service) writeBatch(ctx context.Context, batch numberedBatch, sent *bool) (outbox.Answer, error) {
	pause := route.Backoff(2 * time.Millisecond)
	for {
		leader, changed := a.Leader.Current()
		answer, err := a.submit(ctx, leader, changed, batch)
		switch {
		case err == nil && len(answer.Replies) == batch.Count:
			if answer.Fate(0) == fsm.FateReplaced && !*sent {
				return outbox.Answer{}, ErrForgotten
			}
			*sent = true
			a.answeredIndex.Raise(answer.Index)
			return answer, nil
		case base.IsUnstorable(err) && !*sent:
			return outbox.Answer{}, err
		case err != outbox.ErrNoLeader:
			*sent = true // a leader may have received the batch despite the error
		}
		if a.Leader.WaitRetry(ctx, changed, &pause) != nil {
			if *sent {
				return outbox.Answer{}, outbox.ErrUncertain
			}
			return outbox.Answer{}, outbox.ErrNoLeader
		}
	}
}
