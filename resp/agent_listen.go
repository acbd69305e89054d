package resp

import (
	"math"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/quota"
	"holdfast/fsm/wire"
)

// What a connection gets after AGENT LISTEN, each as one string that begins with its kind:
//
//	message:    position | kind of subscription | name | what a client gets that has subscribed to the name | [authors of changes]
//	positions:  the last message of each source that has sent one since the last positions, after every AGENT LISTEN
//
// An agent of protocol 2 also gets these, where an older one is disconnected with all its clients:
//
//	loss:       as message, with nothing for the client. The subscription has exceeded the output limit
//	refusal:    kind of subscription | name | error. It gets no more messages
const (
	agentGotMessage byte = iota + 1
	agentGotPositions
	agentGotLoss
	agentGotRefusal
)

type subscription struct {
	kind subscriptionKind
	name string
}

func agentMessage(kind byte, at status.Position, to subscription, reply fsm.Reply, authors []byte) fsm.Reply {
	e := wire.Encoder{Buf: []byte{kind}}
	e.String(at.Source)
	e.Uint(at.Number)
	e.Uint(uint64(to.kind))
	e.String(to.name)
	e.Bytes(reply)
	if authors != nil {
		e.Bytes(authors)
	}
	return fsm.Bulk(e.Buf)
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
	m := agentMessage(agentGotMessage, at, to, reply, authors)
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
		q.queueLocked(agentMessage(agentGotLoss, at, to, nil, nil))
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
	e := wire.Encoder{Buf: []byte{agentGotRefusal}}
	e.Uint(uint64(to.kind))
	e.String(to.name)
	e.Bytes(errorReply(why))
	s.tellAgent(e.Buf)
}

var errMissed = fsm.NewError("MISSED", "this node has not retained all messages since that position")

// agentListen begins or changes the subscriptions of an agent. The message is
//
//	resumes u8 | [milliseconds without a node | count | { source | number }] | count | { kind | name | clients }
//
// 0 clients end a subscription. If the agent comes from another node, it first gets what it has missed. If it repeats its
// subscription to all changes, it first gets those of the writes that this node has answered.
func agentListen(c *conn, message *wire.Decoder) ([]byte, error) {
	done, err := c.agent.reserveDecoded(memoryOfListen(*message))
	if err != nil {
		return nil, err
	}
	defer done()
	from := readResumption(message)
	changes := readSubscriptions(message)
	if message.Err != nil {
		return nil, errAgentMessage
	}
	for i := range changes {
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
	return nil, c.server.hub.listen(s, changes, from, c.agent.protocol2)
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

// elementMemory is about what a source or a change takes when it is decoded.
const elementMemory = 128

// memoryOfListen returns about how much memory the message of AGENT LISTEN takes when it is decoded.
func memoryOfListen(d wire.Decoder) int {
	sources := 0
	if resumes := d.Bool(); resumes {
		d.Uint()
		sources = d.Count()
	}
	for range sources {
		d.Bytes()
		d.Uint()
	}
	return elementMemory * (sources + d.Count())
}

// readResumption returns nil if the agent does not resume.
func readResumption(d *wire.Decoder) *resumption {
	if resumes := d.Bool(); !resumes {
		return nil
	}
	milliseconds := min(d.Uint(), math.MaxInt32) // more could overflow, and no node has such old messages
	from := &resumption{away: time.Duration(milliseconds) * time.Millisecond, known: map[string]uint64{}}
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		source := d.String()
		from.known[source] = d.Uint()
	}
	return from
}

func readSubscriptions(d *wire.Decoder) (changes []agentSubscription) {
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		kind, name, clients := d.Uint(), d.String(), d.Uint()
		if kind > uint64(toChanges) || clients > math.MaxInt32 || len(changes) == maxSubscriptions {
			d.Fail()
		}
		changes = append(changes, agentSubscription{subscription: subscription{subscriptionKind(kind), name}, clients: int(clients)})
	}
	return changes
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
	var list wire.Encoder
	count := uint64(0)
	for name, source := range r.sources {
		if source.changed > *told {
			list.String(name)
			list.Uint(source.last)
			count++
		}
	}
	*told = r.changes
	e := wire.Encoder{Buf: []byte{agentGotPositions}}
	e.Uint(count)
	return append(e.Buf, list.Buf...)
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
