package resp

import (
	"slices"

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

// pushToAgent queues an EventMessage for the agent's clients of one subscription, and sets the event's Kind and To. If
// the payload is nil or exceeds the subscription's share of the queue, an agent of protocol 2 or later gets an EventLoss
// instead.
func (q *pushQueue) pushToAgent(to subscription, event agentproto.Event) {
	event.Kind, event.To = agentproto.EventMessage, to.forAgent()
	shared := q.shared
	if shared != nil && event.Payload == nil {
		event.Kind = agentproto.EventLoss
	}
	m := fsm.Bulk(event.Encode())
	if shared == nil {
		q.push(m)
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	switch size := int64(len(m)); {
	case shared.lost[to]:
	case shared.Fits(to, size, 2*q.hardLimit()):
		shared.Add(to, size)
		q.queueLocked(m)
	default:
		if shared.lost == nil {
			shared.lost = map[subscription]bool{}
		}
		shared.lost[to] = true
		// This loss also stands for the messages behind it. It has no position, or the agent could take it for that of a
		// message that it has had from another node.
		q.queueLocked(fsm.Bulk(agentproto.Event{Kind: agentproto.EventLoss, To: event.To}.Encode()))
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
			s.pushToAgent(everyKey, changesEvent(agentproto.KeyChanges{All: true}))
		}
	}
	subscriptions := len(changes)
	for _, names := range s.names {
		subscriptions += len(names)
	}
	if subscriptions > maxSubscriptions {
		return nil, errTooManySubscriptions
	}
	mayTrack := len(m.Filter) == 0 || c.checkSubscription(agentSubscription{subscription: everyKey, clients: 1}) == nil
	request := listenRequest{m, changes, mayTrack, c.agent.protocol2, !c.server.knowsPast()}
	index, err := c.server.catchUpForAgent(s, request)
	if err != nil {
		return nil, err
	}
	c.server.hub.noteApplied(index)
	return nil, c.server.hub.listen(s, request)
}

// listenRequest is an AGENT LISTEN, with the results of its permission checks.
type listenRequest struct {
	agentproto.Listen
	changes   []agentSubscription // Listen.Updates
	mayTrack  bool                // the user may add entries to the filter of changed keys
	protocol2 bool                // the agent speaks protocol 2 or later
	lacksPast bool                // the opposite of Server.knowsPast
}

// agentSubscription is one update in AGENT LISTEN, with the result of its permission check.
type agentSubscription struct {
	subscription
	clients int
	refusal error // why the agent's user may not have the subscription; nil if it may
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
	if c.login.user.Check(&row.Command, line) == nil { // a subscription names no database, so the rules for those do not apply
		return nil
	}
	return c.checkACL(row, line)
}

func (h *hub) clientsOf(s *subscriber, to subscription) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.byName(to.kind)[to.name][s]
}

func (h *hub) repeatsChanges(s *subscriber, changes []agentSubscription) bool {
	isEveryKey := func(change agentSubscription) bool { return change.subscription == everyKey }
	return slices.ContainsFunc(changes, isEveryKey) && h.clientsOf(s, everyKey) > 0
}

// listen applies the updates of an agent's LISTEN, replays the messages that the agent has missed if it resumes, and
// confirms with the current positions. It holds the hub's lock throughout, so no new message overtakes the replay.
func (h *hub) listen(s *subscriber, m listenRequest) (err error) {
	from := resumptionOf(m.Listen)
	h.mu.Lock()
	defer h.mu.Unlock()
	s.agent = true
	if s.shared == nil && m.protocol2 {
		s.mu.Lock()
		s.shared = &sharedQueue{}
		s.mu.Unlock()
	}
	if s.byNode != m.ByNode {
		s.byNode, s.told = m.ByNode, 0
	}
	var firstMissed uint64
	if from != nil {
		from.lacksPast = m.lacksPast
		firstMissed, err = h.recent.firstMissed(from)
	}
	if err != nil {
		return err
	}
	defer func() { h.filters.classify(s, h.changes[""][s] > 0, m.Filtered) }()
	for _, change := range m.changes {
		if err := h.changeLocked(s, change); err != nil {
			return err
		}
	}
	h.filters.update(s, m.Filter, m.mayTrack)
	if from != nil {
		err = h.replayMissed(s, from, firstMissed)
	}
	if err != nil {
		// A new message could overtake the error, and would move the agent's position past the gap.
		for _, change := range m.changes {
			h.removeLocked(s, change.kind, change.name)
		}
		return err
	}
	h.confirmLocked(s)
	return nil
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

// confirmLocked confirms an agent's LISTEN with the positions that have advanced since the previous confirmation. The
// caller must hold h.mu.
func (h *hub) confirmLocked(s *subscriber) {
	sources := h.recent.table(s.byNode)
	event := agentproto.Event{Kind: agentproto.EventPositions, Positions: sources.changedSince(s.told)}
	if s.byNode {
		event.Kind = agentproto.EventNodePositions
	}
	s.told = sources.changes
	s.pushControl(event.Encode())
}
