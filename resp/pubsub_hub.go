package resp

import (
	"context"
	"fmt"
	"sync"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// hub has the subscriptions of all clients of this node or agent, and delivers messages to them.
type hub struct {
	trackChanges func(on bool) // turns the notifications of changed keys on or off: see Node.TrackChanges

	mu       sync.RWMutex
	byConn   map[*socket]*subscriber
	channels subscribers
	patterns subscribers
	shards   subscribers // channels of SSUBSCRIBE, whose names are separate from those of ordinary channels
	changes  subscribers
	filters  *changeFilters
	recent   replayBuffer
	taken    userQuota // memory that each user's subscriptions take
}

// subscribers maps each channel or pattern to its subscribers, and each subscriber to the number of clients that it
// stands for: 1, unless it is an agent.
type subscribers map[string]map[*subscriber]int

func newHub(trackChanges func(on bool)) *hub {
	return &hub{
		trackChanges: trackChanges,
		byConn:       map[*socket]*subscriber{},
		channels:     subscribers{},
		patterns:     subscribers{},
		shards:       subscribers{},
		changes:      subscribers{},
		filters:      newChangeFilters(),
		recent:       newReplayBuffer(),
	}
}

// subscriptionKind is the kind of a subscription, and an index of subscriber.names.
type subscriptionKind int

const (
	toChannel subscriptionKind = agentproto.ToChannel
	toPattern subscriptionKind = agentproto.ToPattern
	toShard   subscriptionKind = agentproto.ToShard
	toChanges subscriptionKind = agentproto.ToChanges // the changes of one key, or of all keys if the name is ""
)

func (h *hub) byName(kind subscriptionKind) subscribers {
	return [...]subscribers{h.channels, h.patterns, h.shards, h.changes}[kind]
}

// verb returns the first element of the push that confirms a subscription or its end: "subscribe", "punsubscribe" and
// so on.
func (k subscriptionKind) verb(unsubscribe bool) string {
	prefix := [...]string{"", "p", "s", ""}[k]
	if unsubscribe {
		return prefix + "unsubscribe"
	}
	return prefix + "subscribe"
}

// add adds a subscription and queues its confirmation. It does both under the hub's lock, so that the confirmation
// comes before the first message.
func (h *hub) add(s *subscriber, kind subscriptionKind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.addLocked(s, kind, name, 1)
	s.push(confirmation(kind.verb(false), fsm.BulkString(name), s.count(kind)))
}

// subscriptionSize is the memory that a subscription takes in addition to its name, in bytes.
const subscriptionSize = 250

// reserve charges the user's quota for a subscription, unless the subscriber has it already. removeLocked refunds the
// memory.
func (h *hub) reserve(s *subscriber, kind subscriptionKind, name string) error {
	if _, there := s.names[kind][name]; there {
		return nil
	}
	if !h.taken.take(s.user, subscriptionSize+int64(len(name)), 2*s.env.limits().InflightBytes) {
		return errTooManySubscriptions
	}
	return nil
}

// reserveAll charges the user's quota for all the subscriptions or for none. It returns the names that the subscriber
// does not have yet.
func (h *hub) reserveAll(s *subscriber, kind subscriptionKind, names [][]byte) (added []string, err error) {
	seen := map[string]bool{}
	for _, arg := range names {
		name := string(arg)
		if _, there := s.names[kind][name]; there || seen[name] {
			continue
		}
		if err := h.reserve(s, kind, name); err != nil {
			h.unreserve(s, added)
			return nil, err
		}
		added = append(added, name)
		seen[name] = true
	}
	return added, nil
}

// unreserve gives back the memory of subscriptions that were not added after all.
func (h *hub) unreserve(s *subscriber, names []string) {
	for _, name := range names {
		h.taken.give(s.user, subscriptionSize+int64(len(name)))
	}
}

func (h *hub) addLocked(s *subscriber, kind subscriptionKind, name string, clients int) {
	h.byConn[s.sock] = s
	s.names[kind][name] = struct{}{}
	if !s.hearsPublishers() {
		return
	}
	members := h.byName(kind)[name]
	if members == nil {
		members = map[*subscriber]int{}
		h.byName(kind)[name] = members
	}
	members[s] = clients
}

// remove ends a subscription and confirms it, even if there was none.
func (h *hub) remove(s *subscriber, kind subscriptionKind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.removeLocked(s, kind, name)
	s.push(confirmation(kind.verb(true), fsm.BulkString(name), s.count(kind)))
}

func (h *hub) removeLocked(s *subscriber, kind subscriptionKind, name string) {
	if _, there := s.names[kind][name]; !there {
		return
	}
	if upstream, ok := s.store.(Upstream); ok && s.hearsPublishers() {
		upstream.Subscribe(context.Background(), uint64(kind), name, -1)
	}
	delete(s.names[kind], name)
	h.taken.give(s.user, subscriptionSize+int64(len(name)))
	members := h.byName(kind)[name]
	delete(members, s)
	if len(members) == 0 {
		delete(h.byName(kind), name)
	}
}

// removeAll ends all subscriptions without a confirmation.
func (h *hub) removeAll(s *subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.byConn, s.sock)
	h.filters.end(s)
	for kind := range s.names {
		for name := range s.names[kind] {
			h.removeLocked(s, subscriptionKind(kind), name)
		}
	}
}

// subscriberOf returns a connection's subscriber, or nil if the connection has no subscription or is an agent's.
func (h *hub) subscriberOf(sock *socket) *subscriber {
	h.mu.RLock()
	defer h.mu.RUnlock()
	s := h.byConn[sock]
	if s == nil || s.agent || s.count(toChannel)+s.count(toShard) == 0 {
		return nil
	}
	return s
}

// counts returns how many channels, patterns and shard channels have subscribers.
func (h *hub) counts() (channels, patterns, shards int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.channels), len(h.patterns), len(h.shards)
}

func confirmation(verb string, name fsm.Reply, count int) fsm.Reply {
	var b fsm.Builder
	b.Push(3)
	b.BulkString(verb)
	b.Append(name)
	b.Int(int64(count))
	return b.Reply()
}

// maxMatching limits the steps spent on matching a channel name against all patterns. During the matching nobody else
// can publish, and if the message is a keyspace event, the node applies no log entries. Usual names need a few steps
// for each pattern, but a name of 100,000 bytes could need billions.
const maxMatching = 50_000_000

// usualMatching is how many matching steps a message gets for each pattern, even if other patterns, or earlier
// messages of the same log entry, have used up maxMatching.
const usualMatching = 256

// publish sends a message to the subscribers on this node. It returns how many clients get it, and never waits for a
// client.
func (h *hub) publish(m recentMessage) (receivers int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.publishLocked(m, new(maxMatching))
}

// publishLocked is publish for one of several messages that share a budget of matching steps, which it reduces. The
// caller holds mu.
func (h *hub) publishLocked(m recentMessage, steps *int) (receivers int) {
	isNew := h.recent.add(m)
	m.repeated = !isNew
	if m.shard {
		return m.sendTo(h.shards[m.channel], toShard, m.channel)
	}
	receivers = m.sendTo(h.channels[m.channel], toChannel, m.channel)
	channel := []byte(m.channel)
	*steps = min(max(*steps, usualMatching*len(h.patterns)), maxMatching)
	for pattern, members := range h.patterns {
		*steps = max(*steps, usualMatching)
		switch matches := fsm.MatchWithin([]byte(pattern), channel, steps); {
		case matches:
			receivers += m.sendTo(members, toPattern, pattern)
		case *steps <= 0:
			m.loseFor(members, pattern)
		}
	}
	return receivers
}

// sendTo sends a message to the subscribers of one channel or pattern, and returns how many clients they stand for.
func (m *recentMessage) sendTo(members map[*subscriber]int, kind subscriptionKind, name string) (receivers int) {
	var reply fsm.Reply
	for s, clients := range members {
		receivers += clients
		if m.repeated || s.hidesEvent(m) {
			continue
		}
		if s.isClosed() {
			continue // skip a closed subscriber: it may have very many patterns, each of which would cost a copy of the message
		}
		if reply == nil && !m.shed {
			reply = m.reply(kind, name)
		}
		if !s.agent {
			s.push(reply)
			continue
		}
		s.pushToAgent(subscription{kind, name}, m.eventFor(s, reply))
	}
	return receivers
}

// eventFor returns the event that takes a message to an agent. A nil reply makes it a loss.
func (m *recentMessage) eventFor(agent *subscriber, reply fsm.Reply) agentproto.Event {
	event := agentproto.Event{At: m.at, Payload: reply}
	if agent.byNode && m.via != m.at {
		event.Via = m.via
	}
	return event
}

// reply returns the push message for a client that has subscribed to the channel or pattern name.
func (m *recentMessage) reply(kind subscriptionKind, name string) fsm.Reply {
	switch kind {
	case toPattern:
		return message("pmessage", name, []byte(m.channel), m.payload)
	case toShard:
		return message("smessage", name, m.payload)
	}
	return message("message", name, m.payload)
}

func message(kind, name string, parts ...[]byte) fsm.Reply {
	var b fsm.Builder
	b.Push(2 + len(parts))
	b.BulkString(kind)
	b.BulkString(name)
	for _, part := range parts {
		b.Bulk(part)
	}
	return b.Reply()
}

// Events sends a log entry's keyspace events, and the messages that its scripts have published, to the subscribers on
// this node. Other nodes apply the same log and do the same, so nothing is sent to them. It never waits for a client.
func (s *Server) Events(index uint64, events []fsm.Event) {
	s.hub.mu.Lock() // lock once for all events, because each Lock may have to wait for a client's slow PUBLISH
	defer s.hub.mu.Unlock()
	sent, steps := 0, maxMatching
	publish := func(shard bool, channel string, payload []byte) {
		sent++
		s.hub.publishLocked(recentMessage{at: logPosition(index, sent), shard: shard, channel: channel, payload: payload}, &steps)
	}
	for _, e := range events {
		if e.Message {
			publish(e.Shard, e.Channel, e.Payload)
		}
		if e.Where&fsm.KeyspaceEvents != 0 {
			publish(false, fmt.Sprintf("__keyspace@%d__:%s", e.DB, e.Key), []byte(e.Name))
		}
		if e.Where&fsm.KeyeventEvents != 0 {
			publish(false, fmt.Sprintf("__keyevent@%d__:%s", e.DB, e.Name), []byte(e.Key))
		}
	}
}
