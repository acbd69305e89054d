package cluster

import (
	"context"
	"hash/fnv"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Agents have incarnations like nodes, and send requests under their own ids (package agent). So the next
// node can go on where one has died. They are not members: they come and go, and what is kept of them in
// the keyspace goes when they have not written for agentLifetime.
const (
	agentPrefix   = "agent:" // before the name of an agent, where nodes have their ids
	agentLifetime = time.Minute
)

var (
	// ErrForgotten: the requests did not run, because the keyspace does not know the agent.
	ErrForgotten = outbox.NewError("FORGOTTEN", "this agent is no longer registered with the cluster; the command did not run")

	errTooManyAgents = outbox.NewError("CLUSTERDOWN", "this user has too many agents; the command did not run")
)

// RegisterAgent enters the incarnation of a user's agent in the log. If the agent has one already, it keeps it: it may
// have asked several nodes, because the first did not answer in time.
func (n *Node) RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	nonce := agentNonce(user)
	for {
		if _, known := n.machine.Registered(agentPrefix + name); !known && !n.machine.MayRegister(nonce) {
			return 0, errTooManyAgents
		}
		_, changed := n.leader.current()
		incarnation, err = n.registerAs(agentPrefix+name, nonce)
		if err == nil {
			return incarnation, nil
		}
		if n.leader.waitChange(ctx, changed, registerRetry) != nil {
			return 0, ErrNoLeader
		}
	}
}

// agentNonce returns the nonce of all agents of a user. No two agents have the same name, so it need not tell them apart. The
// keyspace gives the agents of a user a share of its places and its memory.
func agentNonce(user string) uint64 {
	h := fnv.New64a()
	io.WriteString(h, user)
	return h.Sum64()
}

func (n *Node) countAgents() (agents int) {
	for name := range n.machine.RegisteredNodes() {
		if strings.HasPrefix(name, agentPrefix) && !strings.HasPrefix(name, agentPrefix+ticketPrefix) {
			agents++
		}
	}
	return agents
}

// ForgetAgent removes an agent's incarnation.
func (n *Node) ForgetAgent(ctx context.Context, name string) error {
	var e wire.Encoder
	e.String(agentPrefix + name)
	return n.tellLeader(ctx, rpcForgetAgent, e.Buf)
}

func (n *Node) handleForgetAgent(fields *wire.Decoder) respondFunc {
	name := fields.String()
	return func() ([]byte, error) {
		if !strings.HasPrefix(name, agentPrefix) {
			return nil, wire.ErrMalformed
		}
		err := n.removeAgent(name)
		if err != nil && err != ErrDiskFull {
			err = errNotLeader // tellLeader asks again
		}
		return nil, err
	}
}

// removeAgent is ForgetAgent at the leader. It catches up first, because a new leader may not have applied the registration.
func (n *Node) removeAgent(name string) error {
	ctx, cancel := context.WithTimeout(n.ctx, n.config.CommitTimeout)
	defer cancel()
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if _, known := n.machine.Registered(name); !known {
		return nil
	}
	return n.proposer.depart(name)
}

// WriteForAgent is like Write for requests that have the ids of an agent. It sends them to each new leader
// until one has answered. If that takes too long, the error says whether they may have run.
//
// It may answer only the first requests. But if the agent has sent them before, more of them may have run already. Then
// all of them run, in several entries if they would hold the nodes for long.
func (n *Node) WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) (replies []fsm.Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.CommitTimeout)
	defer cancel()
	if err := n.CheckAgent(ctx, group.Agent, group.Incarnation); err != nil {
		return nil, err
	}
	n.recentAgents.add(group.Incarnation, time.Now())
	if !group.Again {
		reads := group.Requests[:min(len(group.Requests), maxAgentReads)]
		replies, err = n.answerWithoutLog(ctx, reads, limit)
		if err != nil || len(replies) > 0 {
			return replies, err
		}
	}
	sent := false // a leader may have got some of the requests
	bytes := 0    // of the replies
	for len(replies) == 0 || group.Again && len(replies) < len(group.Requests) {
		count, refusal := n.screen(ctx, group.Requests[len(replies):], true) // keeps what is too new for the cluster out of the log
		if count == 0 {
			group.Requests[len(replies)].Fate.Set(fsm.FateAnswered)
			replies = append(replies, refusal)
			continue
		}
		allowed := group
		allowed.Requests = group.Requests[:len(replies)+count]
		batch := n.nextForAgent(&allowed, len(replies), limit)
		if err := outbox.CheckSize(len(batch.Requests)); err != nil {
			group.Requests[len(replies)].Fate.Set(fsm.FateAnswered)
			replies = append(replies, fsm.ErrorReply(err))
			continue
		}
		next, err := n.writeBatch(ctx, batch, &sent)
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
func (n *Node) nextForAgent(group *fsm.AgentGroup, from, limit int) outbox.Batch {
	usual := min(len(group.Requests)-from, maxAgentReads)
	s := fsm.Section{Incarnation: group.Incarnation, LowWater: group.LowWater, Requests: make([]byte, 0, 96*usual)}
	ends := make([]int, 0, usual) // of the encoded requests
	for i, r := range group.Requests[from:] {
		slow := r.Read && fsm.IsSlowRead(r.Calls[0].Args)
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
	length, replyBytes := n.machine.GroupLength(group.Requests[from:][:len(ends)], limit, !n.behind(n.machine.Index()))
	s.Count, s.Requests = length, s.Requests[:ends[length-1]]
	return outbox.Batch{Section: s, ReplyBytes: replyBytes}
}

// writeBatch has the leader run requests of an agent. sent says whether a leader may have got some of the same group.
func (n *Node) writeBatch(ctx context.Context, batch outbox.Batch, sent *bool) (outbox.Answer, error) {
	for {
		leader, changed := n.leader.current()
		answer, err := n.proposeForAgent(ctx, leader, changed, batch)
		switch {
		case err == nil && len(answer.Replies) == batch.Count:
			if answer.Fate(0) == fsm.FateReplaced && !*sent {
				return outbox.Answer{}, ErrForgotten
			}
			*sent = true
			n.agentsIndex.raise(answer.Index)
			return answer, nil
		case err == ErrDiskFull && !*sent:
			return outbox.Answer{}, err
		case err != ErrNoLeader:
			*sent = true // a leader may have got them
		}
		if n.leader.waitChange(ctx, changed, 2*time.Millisecond) != nil {
			if *sent {
				return outbox.Answer{}, ErrUncertain
			}
			return outbox.Answer{}, ErrNoLeader
		}
	}
}

// CheckAgent checks that an incarnation belongs to the agent with a name.
func (n *Node) CheckAgent(ctx context.Context, name string, incarnation uint64) error {
	if n.machine.Index() < incarnation && n.awaitRegistration(ctx, incarnation) != nil {
		return ErrNoLeader
	}
	if n.machine.RegisteredAs(incarnation) != agentPrefix+name {
		return ErrForgotten
	}
	return nil
}

// awaitRegistration waits until this node has applied the entry of a registration, which usually is about to come. If the log was
// restored or rolled back, it never comes, and the leader's index shows that.
func (n *Node) awaitRegistration(ctx context.Context, index uint64) error {
	soon, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if n.progress.wait(soon, n.machine, index, 0) == nil {
		return nil
	}
	return n.catchUp(ctx)
}

// proposeForAgent has the leader propose the requests. It gives up when changed is closed: then another node
// leads.
func (n *Node) proposeForAgent(ctx context.Context, leader string, changed <-chan struct{}, batch outbox.Batch) (outbox.Answer, error) {
	type outcome struct {
		answer outbox.Answer
		err    error
	}
	done := make(chan outcome, 1)
	if leader == n.identity.NodeID {
		n.proposer.forward(forwarded{section: batch.Section, replyBytes: batch.ReplyBytes,
			answer: func(answer outbox.Answer, err error) { done <- outcome{answer, err} }})
	} else {
		l := n.peers.link(leader)
		if l == nil {
			return outbox.Answer{}, ErrNoLeader
		}
		var e wire.Encoder
		appendBatch(&e, batch)
		l.send(rpcPropose, e.Buf, func(answer []byte, err error) {
			d := wire.Decoder{Buf: answer}
			proposed := readProposed(&d, 0)
			if err == nil {
				err = d.Err
			}
			done <- outcome{proposed, err}
		})
	}
	select {
	case o := <-done:
		return o.answer, o.err
	case <-changed:
	case <-ctx.Done():
	}
	return outbox.Answer{}, errNotLeader
}

// agentUse is what the leader knows of the agents: when each incarnation has last written. It is not part of
// the state. So a new leader gives every agent a whole lifetime.
type agentUse struct {
	mu   sync.Mutex
	last map[uint64]time.Time
}

func (u *agentUse) wrote(batches []forwarded) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last == nil {
		u.last = map[uint64]time.Time{}
	}
	for _, batch := range batches {
		u.last[batch.section.Incarnation] = time.Now()
	}
}

// reset is for a node that does not lead. It misses the agents' writes, and would take them for idle when it leads again.
func (u *agentUse) reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	clear(u.last)
}

// waited notes the agents whose clients wait. They do not write meanwhile.
func (u *agentUse) waited(waiters map[uint64]int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for incarnation := range waiters {
		if u.last != nil {
			u.last[incarnation] = time.Now()
		}
	}
}

// forgetOne removes an agent that has not written for its lifetime. It removes one at a time, because writes
// have to wait meanwhile.
func (u *agentUse) forgetOne(n *Node, registered map[string]uint64) {
	u.waited(n.machine.Waiters())
	name := u.idle(registered, time.Now())
	if name != "" {
		n.proposer.depart(name) // if it fails, the next round tries again
	}
}

// idle returns an agent that has not written for its lifetime, or "".
func (u *agentUse) idle(registered map[string]uint64, now time.Time) (idle string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := make(map[uint64]time.Time, len(registered))
	for name, incarnation := range registered {
		if !strings.HasPrefix(name, agentPrefix) {
			continue
		}
		last[incarnation] = u.last[incarnation]
		if last[incarnation].IsZero() {
			last[incarnation] = now
		}
		if now.Sub(last[incarnation]) > agentLifetime {
			idle = name
		}
	}
	u.last = last
	return idle
}
