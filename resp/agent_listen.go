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

// sharedQueue divides the queue of an agent's connection among its subscriptions. Each may have the hard limit of one client,
// and all together twice that.
type sharedQueue struct {
	quota.Table[subscription]
	lost map[subscription]bool // these have a loss in the queue
}

func (q *sharedQueue) reset() { *q = sharedQueue{} }

// pushToAgent queues a message for the clients of one subscription. Without a reply, the message is lost.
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

// tellAgent queues what is no message. An agent of protocol 2 waits for each answer, so there is little of that.
func (q *pushQueue) tellAgent(message []byte) {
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

// refuseLocked stops the messages of one subscription of an agent. The name stays until the agent gives it up, because only the
// connection's own goroutine changes the names.
func (h *hub) refuseLocked(s *subscriber, to subscription, why error) {
	members := h.byName(to.kind)[to.name]
	delete(members, s)
	if len(members) == 0 {
		delete(h.byName(to.kind), to.name)
	}
	s.tellAgent(agentproto.Event{Kind: agentproto.EventRefusal, To: to.forAgent(), Payload: errorReply(why)}.Encode())
}

var errMissed = fsm.NewError("MISSED", "this node has not retained all messages since that position")

// agentListen begins or changes the subscriptions of an agent.
// If the agent comes from another node, it first gets what it has missed. If it repeats its
// subscription to all changes, it first gets those of the writes that this node has answered.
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
		if changes[i].refusal != nil && !c.agent.protocol2 { // an agent before protocol 2 knows no refusals
			return nil, changes[i].refusal
		}
	}
	s := c.subscriber()
	if c.server.hub.repeatsChanges(s, changes) {
		if err := c.server.role.awaitChanges(c.ctx, nil); err != nil {
			c.server.tellAgents(nil, nil, true)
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

// resumption is how far an agent has come at another node.
type resumption struct {
	away  time.Duration     // how long it has been without a node
	known map[string]uint64 // by source, the number of the last message that it has
}

// agentSubscription is a change of one subscription.
type agentSubscription struct {
	subscription
	clients int
	refusal error // why the agent's user may not have it
}

// resumptionOf returns nil if the agent does not resume.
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

// checkSubscription checks the user's right to a subscription that gains clients. As in Redis, one that exists needs only its
// channel: see enforceACL.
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

// maxReplay is how often messages may be compared with patterns for an agent that comes from another node. All
// other messages wait meanwhile.
const maxReplay = 5_000_000

// listen changes the subscriptions of an agent. from is nil unless the agent wants what it has missed.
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
	s.tellAgent(h.recent.positionsSince(&s.told))
	return nil
}

// missedBy returns the messages to repeat for an agent. It fails if some are gone, or if that would take too long.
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

// changeLocked applies one change. It returns a refusal only for an agent before protocol 2, and sends it to a later one.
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

// positionsSince encodes the sources that have changed after a count of changes, which it brings up to date.
func (r *recent) positionsSince(told *uint64) []byte {
	event := agentproto.Event{Kind: agentproto.EventPositions}
	for name, source := range r.sources {
		if source.changed > *told {
			event.Positions = append(event.Positions, status.Position{Source: name, Number: source.last})
		}
	}
	*told = r.changes
	return event.Encode()
}

// replay sends a message to one agent, for each of its subscriptions that fits. For patterns it takes steps: see maxMatching.
func (h *hub) replay(s *subscriber, m *recentMessage, steps *int) {
	send := func(kind subscriptionKind, name string) {
		if h.byName(kind)[name][s] > 0 { // s.names also has those that refuseLocked has stopped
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
