package resp

import (
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/quota"
	"holdfast/internal/agentproto"
)

type subscription struct {
	kind subscriptionKind
	name string
}

func (s subscription) forAgent() agentproto.Subscription {
	return agentproto.Subscription{Kind: uint64(s.kind), Name: s.name}
}

// sharedQueue divides the output queue of an agent's connection among its subscriptions. Each subscription may fill the
// hard output buffer limit of one client, and all together may fill twice that limit.
type sharedQueue struct {
	quota.Table[subscription]
	lost map[subscription]bool // subscriptions with an EventLoss in the queue, whose further messages are dropped
}

func (q *sharedQueue) reset() { *q = sharedQueue{} }

// pushToAgent queues a message for the agent's clients of one subscription. If reply is nil or exceeds the
// subscription's share of the queue, an agent of protocol 2 or later gets an EventLoss instead.
func (q *pushQueue) pushToAgent(at status.Position, to subscription, reply fsm.Reply, authors []byte) {
	m := fsm.Bulk(agentproto.Event{Kind: agentproto.EventMessage, At: at, To: to.forAgent(), Payload: reply, Authors: authors}.Encode())
	shared := q.shared
	if shared == nil {
		q.push(m)
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	switch size := int64(len(m)); {
	case shared.lost[to]:
	case reply != nil && shared.Fits(to, size, 2*q.hardLimit()):
		shared.Add(to, size)
		q.queueLocked(m)
	default:
		if shared.lost == nil {
			shared.lost = map[subscription]bool{}
		}
		shared.lost[to] = true
		q.queueLocked(fsm.Bulk(agentproto.Event{Kind: agentproto.EventLoss, At: at, To: to.forAgent()}.Encode()))
	}
}

// pushControl queues a confirmation or a refusal of subscriptions for an agent, and may exceed the queue's limit for
// pub/sub messages. Few such events accumulate, because an agent of protocol 2 or later waits for each confirmation.
func (q *pushQueue) pushControl(message []byte) {
	q.mu.Lock()
	fits := q.shared != nil && int64(len(q.pending)) < 3*q.hardLimit()
	if fits {
		q.queueLocked(fsm.Bulk(message))
	}
	q.mu.Unlock()
	if !fits {
		q.push(fsm.Bulk(message))
	}
}

func (q *pushQueue) queueLocked(m fsm.Reply) {
	if !q.closed {
		q.pending = append(q.pending, m...)
		q.changed.Broadcast()
	}
}

// refuseLocked stops the messages of one subscription of an agent, and sends an EventRefusal. The subscription stays in
// s.names until the agent removes it, because only the connection's own goroutine may change s.names. The caller must
// hold h.mu.
func (h *hub) refuseLocked(s *subscriber, to subscription, why error) {
	members := h.byName(to.kind)[to.name]
	delete(members, s)
	if len(members) == 0 {
		delete(h.byName(to.kind), to.name)
	}
	s.pushControl(agentproto.Event{Kind: agentproto.EventRefusal, To: to.forAgent(), Payload: errorReply(why)}.Encode())
}

var errMissed = fsm.NewError("MISSED", "this node has not retained all messages since that position")

// agentListen answers AGENT LISTEN, which changes an agent's subscriptions: see agentproto.Listen. An agent that
// resumes after a reconnection first gets the messages that it has missed, and then the confirmation. An agent that
// repeats its subscription to all key changes gets, before the confirmation, the changes of all writes that this node
// has answered.
func agentListen(c *conn, message []byte) ([]byte, error) {
	done, err := c.agent.reserveDecoded(agentproto.ListenMemory(message))
	if err != nil {
		return nil, err
	}
	defer done()
	m, err := agentproto.DecodeListen(message, maxSubscriptions)
	if err != nil {
		return nil, errAgentMessage
	}
	changes := make([]agentSubscription, len(m.Updates))
	for i, update := range m.Updates {
		changes[i] = agentSubscription{subscription: subscription{subscriptionKind(update.Kind), update.Name}, clients: update.Clients}
		changes[i].refusal = c.checkSubscription(changes[i])
		if changes[i].refusal != nil && !c.agent.protocol2 { // protocol 1 has no EventRefusal, so the whole request fails
			return nil, changes[i].refusal
		}
	}
	s := c.subscriber()
	if c.server.hub.repeatsChanges(s, changes) {
		if err := c.server.role.awaitChanges(c.ctx, nil); err != nil {
			c.server.notifyAgents(nil, nil, true)
		}
	}
	subscriptions := len(changes)
	for _, names := range s.names {
		subscriptions += len(names)
	}
	if subscriptions > maxSubscriptions {
		return nil, errTooManySubscriptions
	}
	return nil, c.server.hub.listen(s, changes, resumptionOf(m), c.agent.protocol2)
}

// resumption says which messages an agent had received when its previous stream ended.
type resumption struct {
	away  time.Duration     // time since the agent last knew that it had missed no message
	known map[string]uint64 // for each source (publisher), the number of the last message that the agent has received
}

// agentSubscription is one update in AGENT LISTEN, with the result of its permission check.
type agentSubscription struct {
	subscription
	clients int
	refusal error // why the agent's user may not have the subscription; nil if it may
}

// resumptionOf returns the positions from which a LISTEN resumes, or nil if it does not resume.
func resumptionOf(m agentproto.Listen) *resumption {
	if !m.Resumes {
		return nil
	}
	from := &resumption{away: m.Away, known: map[string]uint64{}}
	for _, at := range m.Received {
		from.known[at.Source] = at.Number
	}
	return from
}

// checkSubscription checks the ACL user's permission for an agent's subscription if the update adds clients to it.
// Otherwise it returns nil because, as in Redis, an existing subscription needs only the permission for its channel:
// see enforceACL.
func (c *conn) checkSubscription(change agentSubscription) error {
	if change.clients <= c.server.hub.clientsOf(c.subs.sub, change.subscription) {
		return nil
	}
	name, line := change.kind.verb(false), [][]byte{nil, []byte(change.name)}
	switch {
	case change.kind == toChanges && change.name == "":
		name = "client|tracking"
	case change.kind == toChanges:
		name, line = "xread", [][]byte{nil, []byte("STREAMS"), []byte(change.name), []byte("0")}
	}
	row := c.server.table.byFullName([]byte(name))
	line[0] = []byte(row.Name)
	return c.checkACL(row, line)
}

func (h *hub) clientsOf(s *subscriber, to subscription) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.byName(to.kind)[to.name][s]
}

func (h *hub) repeatsChanges(s *subscriber, changes []agentSubscription) bool {
	all := subscription{kind: toChanges}
	return h.clientsOf(s, all) > 0 && slices.ContainsFunc(changes, func(change agentSubscription) bool { return change.subscription == all })
}

// maxReplay limits the product of the number of missed messages and the number of patterns when an agent resumes its
// subscriptions, because all publishing waits during a replay.
const maxReplay = 5_000_000

// listen applies the updates of an agent's subscriptions, replays the messages that the agent has missed if a
// resumption is given, and confirms with the current positions. It holds the hub's lock throughout, so no new message
// overtakes the replay.
func (h *hub) listen(s *subscriber, changes []agentSubscription, from *resumption, protocol2 bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.agent = true
	if s.shared == nil && protocol2 {
		s.mu.Lock()
		s.shared = &sharedQueue{}
		s.mu.Unlock()
	}
	missed, err := h.missedBy(s, changes, from)
	if err != nil {
		return err
	}
	for _, change := range changes {
		if err := h.changeLocked(s, change); err != nil {
			return err
		}
	}
	steps := 4 * maxMatching
	for _, m := range missed {
		if m.shed && s.shared == nil {
			return errMissed
		}
		h.replay(s, &m, &steps)
		if steps <= 0 {
			return errMissed
		}
	}
	s.pushControl(h.recent.positionsSince(&s.told))
	return nil
}

// missedBy returns the messages to replay for an agent. It fails with MISSED if some are no longer retained, or if the
// replay would exceed maxReplay.
func (h *hub) missedBy(s *subscriber, changes []agentSubscription, from *resumption) ([]recentMessage, error) {
	if from == nil {
		return nil, nil
	}
	missed, complete := h.recent.missed(from.known, from.away)
	patterns := len(s.names[toPattern])
	for _, change := range changes {
		if change.kind == toPattern {
			patterns++
		}
	}
	if !complete || len(missed)*patterns > maxReplay {
		return nil, errMissed
	}
	return missed, nil
}

// changeLocked applies one update of an agent's subscriptions. It returns a refusal as an error for an agent of
// protocol 1, and pushes it as an event to a later one. The caller must hold h.mu.
func (h *hub) changeLocked(s *subscriber, change agentSubscription) error {
	if change.clients == 0 {
		h.removeLocked(s, change.kind, change.name)
		return nil
	}
	refusal := change.refusal
	if refusal == nil {
		refusal = h.reserve(s, change.kind, change.name)
	}
	switch {
	case refusal == nil:
		h.addLocked(s, change.kind, change.name, change.clients)
		if change.kind == toChanges {
			h.trackChanges(true)
		}
	case s.shared == nil:
		return refusal
	default:
		h.refuseLocked(s, change.subscription, refusal)
	}
	return nil
}

// positionsSince returns an encoded EventPositions for the sources (publishers) that have published since the agent's
// last such event. *told is the value that the counter r.changes had then, and is updated.
func (r *replayBuffer) positionsSince(told *uint64) []byte {
	event := agentproto.Event{Kind: agentproto.EventPositions}
	for name, source := range r.sources {
		if source.changed > *told {
			event.Positions = append(event.Positions, status.Position{Source: name, Number: source.last})
		}
	}
	*told = r.changes
	return event.Encode()
}

// replay sends a retained message to one agent, once for each matching subscription. Pattern matching deducts its work
// from *steps: see maxMatching.
func (h *hub) replay(s *subscriber, m *recentMessage, steps *int) {
	send := func(kind subscriptionKind, name string) {
		// Look the subscription up in the hub, because the subscriber's own list (s.names) still has those that
		// refuseLocked has stopped.
		if h.byName(kind)[name][s] > 0 {
			m.sendTo(map[*subscriber]int{s: 1}, kind, name)
		}
	}
	if m.shard {
		send(toShard, m.channel)
		return
	}
	send(toChannel, m.channel)
	channel := []byte(m.channel)
	for pattern := range s.names[toPattern] {
		if fsm.MatchWithin([]byte(pattern), channel, steps) {
			send(toPattern, pattern)
		}
	}
}
