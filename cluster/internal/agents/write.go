package agents

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// WriteForAgent is like Write for requests that have the ids of an agent. It sends them to each new leader
// until one has answered. If that takes too long, the error says whether they may have run.
//
// It may answer only the first requests. But if the agent has sent them before, more of them may have run already. Then
// all of them run, in several entries if they would hold the nodes for long.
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
	sent := false // a leader may have got some of the requests
	bytes := 0    // of the replies
	needed := 1   // replies
	if group.Again {
		needed = max(len(group.Requests), 1)
	}
	for len(replies) < needed {
		count, refusal, err := a.Writer.Screen(ctx, group.Requests[len(replies):], true) // keeps what is too new for the cluster out of the log
		if err != nil && sent {
			return nil, outbox.ErrUncertain
		}
		if err != nil {
			return nil, err
		}
		if count == 0 && group.Again { // an earlier copy may still run, once the version has risen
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
			if bytes > maxAgentReplies {
				reply = fsm.LeftOut(reply)
			}
			replies = append(replies, reply)
			bytes += len(reply)
		}
		if next.Fate(batch.Count-1) == fsm.FateDeferred {
			break // the agent sends the rest again, under new numbers
		}
	}
	return replies, nil
}

const (
	maxAgentReads   = 1024     // of an agent's requests, that run together
	maxAgentReplies = 32 << 20 // bytes of the replies to an agent's requests, after which long ones are left out
)

// nextForAgent returns the next requests of a group that may share an entry, at least one. A slow read has one of its own:
// agents do not send any in this way, unless what their user may do has just changed.
func (a *Service) nextForAgent(group *fsm.AgentGroup, from, limit int) outbox.Batch {
	usual := min(len(group.Requests)-from, maxAgentReads)
	s := fsm.Section{Incarnation: group.Incarnation, LowWater: group.LowWater, Requests: make([]byte, 0, 96*usual)}
	ends := make([]int, 0, usual) // of the encoded requests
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

// numberedBatch is a batch of an agent, ready for the leader.
type numberedBatch struct {
	outbox.Batch
	numbers []uint64 // of its requests
	order   *order   // of its agent
}

// submit has a leader propose a batch. It gives up when changed is closed: then another node leads.
func (a *Service) submit(ctx context.Context, leader string, changed <-chan struct{}, batch numberedBatch) (outbox.Answer, error) {
	type outcome struct {
		answer outbox.Answer
		err    error
	}
	done := make(chan outcome, 1)
	a.Writer.Submit(leader, batch.Batch, batch.numbers, func(answer outbox.Answer, err error) { done <- outcome{answer, err} })
	batch.order.notePassed(batch.numbers)
	select {
	case o := <-done:
		return o.answer, o.err
	case <-changed:
	case <-ctx.Done():
	}
	return outbox.Answer{}, base.ErrNotLeader
}

// writeBatch has the leader run requests of an agent. sent says whether a leader may have got some of the same group.
func (a *Service) writeBatch(ctx context.Context, batch numberedBatch, sent *bool) (outbox.Answer, error) {
	for {
		leader, changed := a.Leader.Current()
		answer, err := a.submit(ctx, leader, changed, batch)
		switch {
		case err == nil && len(answer.Replies) == batch.Count:
			if answer.Fate(0) == fsm.FateReplaced && !*sent {
				return outbox.Answer{}, ErrForgotten
			}
			*sent = true
			a.agentsIndex.Raise(answer.Index)
			return answer, nil
		case base.IsUnstorable(err) && !*sent:
			return outbox.Answer{}, err
		case err != outbox.ErrNoLeader:
			*sent = true // a leader may have got them
		}
		if a.Leader.WaitChange(ctx, changed, 2*time.Millisecond) != nil {
			if *sent {
				return outbox.Answer{}, outbox.ErrUncertain
			}
			return outbox.Answer{}, outbox.ErrNoLeader
		}
	}
}
