package agent

import (
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
	"holdfast/internal/jitter"
)

// maxMisses is how many consecutive times the agent retries to have missed pub/sub messages replayed, before it
// disconnects the subscribers.
const maxMisses = 3

// retention is how long nodes retain messages for replay: see replayBuffer in package resp.
const retention = 10 * time.Second

// staleTime is how long a stream may be silent before client-side caches are invalidated.
const staleTime = 4 * pingInterval

var errAwayTooLong = fsm.NewError("MISSED", "no node has been in reach for as long as nodes retain messages")

// listener keeps a user's subscriptions at the node in use, on one stream that survives failovers and moves.
//
// Messages that are published while the agent has no stream would be lost, and simply repeating recent ones would
// deliver some twice. Therefore each message carries a position: its source, which is a node, an agent or the log, and
// a number that rises within the source. Every node gets a source's messages in order, and retains them for a few
// seconds. The listener records the positions that it has received, and presents them in the first LISTEN on a new
// connection. The node then replays the later messages before any new one.
//
// Positions for all publishers would grow with the fleet. From cluster version 7 on, the listener therefore exchanges
// only those of the few nodes that broadcast the messages, and number them a second time (see progress). It remembers a
// publisher only if it has recently received one of its messages, in order to drop duplicates.
//
// These invariants give each subscriber every message once and in its source's order, or else disconnect the
// subscriber:
//
//  1. Subscribe returns only after a node has confirmed the subscription. Otherwise a client could miss a message that
//     was published after its SUBSCRIBE was answered.
//  2. The LISTEN that resumes carries all subscriptions in one message, because the node replays only for those that it
//     knows then.
//  3. A message arrives once for each matching subscription, so a connection can break between its copies. The listener
//     resumes before such a message, and drops the copies that it has had (see positions). Otherwise a pattern's
//     subscribers would miss the message, or a channel's would get it twice.
//  4. A failover loses no message silently. If a node has started too late or no longer retains some of the messages, or
//     replaying them would take too long, it answers MISSED, and the agent disconnects all of the user's subscribers. It
//     first fails over only if another node could do better, as when this one has just started (see mayReplayElsewhere).
//     If a node drops messages of one subscription at its output limit, only that subscription's clients are disconnected.
//     A node that has missed messages itself ends the stream, and then answers MISSED. If the agent reaches no node within
//     retention, it disconnects the subscribers without waiting for that answer.
//  5. Changes of keys have no positions and are not replayed, so both the end of a stream and a new one invalidate all
//     keys. Otherwise CLIENT TRACKING would leave stale values in client-side caches. The node reports only the keys in
//     the user's changeFilter, which the listener sends again on each new stream.
//
// The listener pings the node every pingInterval, and each confirmation advances the positions, so that little remains
// to replay.
//
// TestMessagesOutliveNodes and TestSubscriberAvoidsNewNode in test/e2e, and TestEventsInChangingFleet and
// TestMovesUnderLoad in test/sim, guard this. See docs/internals/replication.md#agents.
type listener struct {
	*User
	misses  int             // number of attempts to replay the current gap that have failed
	lacking map[string]bool // ids of the nodes that have answered MISSED for the current gap

	mu         sync.Mutex
	received   progress
	completeAt time.Time     // last time at which no message was known to be missing, from a message or a confirmation
	node       *node         // the node that last confirmed the subscriptions
	complete   bool          // the node has confirmed the subscriptions on this connection, so no message is missing
	unanswered int           // number of LISTEN requests on the current connection that await their confirmation
	silence    time.Duration // pingInterval for each ping that has been due since the node's last event
	pinged     bool          // a ping has been due since the filter's updates were last taken
}

// listen runs a listener while the user has subscriptions, and reconnects whenever its stream breaks.
func (u *User) listen() {
	l := &listener{User: u, lacking: map[string]bool{}}
	whileFull := jitter.Backoff{Min: dialPause, Max: 2 * time.Second} // far below retention, or a replay would come too late
	afterGivingUp := jitter.Backoff{Min: checkInterval, Max: time.Second}
	for pause := backoff(0); u.ctx.Err() == nil; {
		if retired := u.events.retire(); retired {
			return
		}
		l.complete = false
		c, err := l.reconnect()
		if err == nil {
			err = l.listenAt(c)
		}
		for err == errMoved {
			c = c.successor
			err = l.listenAt(c)
		}
		if l.complete {
			whileFull.Reset()
			afterGivingUp.Reset()
		}
		l.invalidateCaches() // at once, because no node may be in reach for long
		switch {
		case err == errStreamOver:
			l.received = progress{}
		case err == errAwayTooLong, l.received.isConfirmed() && time.Since(l.completeAt) >= retention:
			l.giveUp(errAwayTooLong)
		case err == errMaxClients, errcode.Has(err, "CLUSTERDOWN"):
			u.backOff(&whileFull, time.Now())
		case isBroken(err) && (c.keepalives || l.complete || c.node.used.Err() != nil):
			pause.wait(u.ctx, c.node)
		case isBroken(err) && l.misses < maxMisses:
			// A node of agent protocol 1 closes the connection when a message exceeds its output limit, and does so
			// again when it replays that message. The retries are therefore bounded.
			l.misses++
			pause.wait(u.ctx, c.node)
		case errcode.Has(err, "MISSED") && l.mayReplayElsewhere(c, err):
			l.misses++
			l.lacking[c.welcome.NodeID] = true
			c.node.report(errLacksMessages)
			ctxtime.Sleep(c.node.used, silenceTimeout)
		default:
			l.giveUp(err)
			u.backOff(&afterGivingUp, time.Now())
		}
	}
}

// reconnect opens the connection for a new stream. If there are messages to replay, it gives up when nodes drop them.
func (l *listener) reconnect() (*conn, error) {
	if !l.received.isConfirmed() {
		return l.connect(l.ctx)
	}
	return l.connectWithin(l.ctx, retention-time.Since(l.completeAt))
}

// invalidateCaches makes the user's clients with CLIENT TRACKING drop all their cached keys.
func (u *User) invalidateCaches() {
	if len(u.events.toChanges()) > 0 {
		u.agent.config.Listener.Message(u, Subscription{Kind: agentproto.ToChanges}, nil)
	}
}

// mayReplayElsewhere reports whether a failover could get the messages for which the node of c has answered MISSED. It
// could not if the node says that no other can replay it, or if every other member has answered MISSED too.
func (l *listener) mayReplayElsewhere(c *conn, missed error) bool {
	if missed.Error() == agentproto.MissedEverywhere || l.misses >= maxMisses {
		return false
	}
	untried := len(c.welcome.Addresses) - len(l.lacking)
	if !l.lacking[c.welcome.NodeID] {
		untried--
	}
	return untried > 0 && (c.keepalives || c.node != l.node)
}

// giveUp disconnects all of the user's subscribers, because messages are lost or the user has lost the permission to
// listen.
func (l *listener) giveUp(why error) {
	l.received, l.misses = progress{}, 0
	clear(l.lacking)
	if !errcode.Has(why, "MISSED") && !isBroken(why) {
		// The node has refused to let the user listen, so fail the pending Subscribe calls. If only messages were lost,
		// they stay pending for the next connection.
		l.events.take(false)
		l.events.settle(why)
		for _, to := range l.events.toChanges() {
			l.agent.config.Listener.Ended(l.User, to)
		}
	}
	l.agent.config.Listener.Missed(l.User)
	l.agent.limitedLog.Warn("disconnecting subscribers", "user", l.name, "reason", why)
}

func (l *listener) listenAt(c *conn) error {
	l.complete, l.unanswered, l.silence = false, 0, 0
	if l.events.filter.hasKeys() {
		// The new stream will invalidate all copies anyway. Doing so now saves sending their keys to the node.
		l.agent.config.Listener.Message(l.User, Subscription{Kind: agentproto.ToChanges}, nil)
	}
	first, last := true, false
	send := func(ping bool) error {
		if l.events.isIdle() {
			return errStreamOver
		}
		if last && l.isAnswered() {
			// Continue at the node to which the agent has moved. The old node has just confirmed which messages were
			// received, so few need a replay.
			return errMoved
		}
		last = c.successor != nil
		if ping {
			if err := l.checkSilence(); err != nil {
				return err
			}
			for _, to := range l.events.refusals() {
				// Disconnect the clients of a subscription that the node has refused once more, because a new client
				// may have subscribed just as the earlier clients were disconnected.
				l.agent.config.Listener.Ended(l.User, to)
			}
		}
		for _, message := range l.update(first, ping) {
			if err := c.send(agentproto.NameListen, message); err != nil {
				return err
			}
		}
		first = false
		return nil
	}
	return l.stream(c, l.events.wake, send, func(message []byte) error { return l.handleEvent(c.node, message) })
}

// checkSilence is called when a ping is due. An agent keeps a silent node as long as no other answers, but its clients must
// not take that silence to mean that nothing happens. checkSilence therefore invalidates their caches after staleTime, and
// ends the stream after retention. It counts pings instead of reading the clock, because the agent may have been frozen.
func (l *listener) checkSilence() error {
	l.mu.Lock()
	l.silence += pingInterval
	silence, isConfirmed := l.silence, l.received.isConfirmed()
	l.mu.Unlock()
	switch {
	case silence == staleTime:
		l.invalidateCaches()
	case silence > retention && isConfirmed:
		return errAwayTooLong
	}
	return nil
}

func (l *listener) isAnswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unanswered == 0
}

// update returns the LISTEN messages with the changes of subscriptions and of the filter that the node does not know yet,
// or with all of them if first is set.
// It returns no message while earlier ones are unconfirmed, so that changes accumulate.
// With ping, it returns a message even without changes.
func (l *listener) update(first, ping bool) (messages [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pinged = l.pinged || ping
	if l.unanswered > 0 {
		return nil
	}
	changes := l.events.take(first)
	filtered, filter := l.events.filter.take(first, l.pinged) // after the subscriptions, whose confirmation must cover their prefixes
	l.pinged = false
	if len(changes) == 0 && len(filter) == 0 && !first && !ping {
		return nil
	}
	m := agentproto.Listen{Filtered: filtered}
	m.ByNode = l.received.nodes != nil || l.agent.limits.Load().version >= fsm.VersionFleets
	if first && l.received.isConfirmed() {
		m.Away = time.Since(l.completeAt)
		l.received.resume(&m)
	}
	size := 0
	flush := func() {
		messages = append(messages, m.Encode())
		m, size = agentproto.Listen{ByNode: m.ByNode, Filtered: filtered}, 0
	}
	for to, clients := range changes {
		// The subscriptions of a LISTEN that resumes are never split, because the node replays missed messages only once.
		if size > 0 && !m.Resumes && size+len(to.Name) > l.agent.batchBytes() {
			flush()
		}
		update := agentproto.Update{Subscription: agentproto.Subscription(to), Clients: clients}
		m.Updates = append(m.Updates, update)
		size += update.Size()
	}
	for _, update := range filter {
		if len(m.Filter) == agentproto.MaxFilterUpdates || size > 0 && size+update.Size() > l.agent.batchBytes() {
			flush()
		}
		m.Filter = append(m.Filter, update)
		size += update.Size()
	}
	flush()
	l.unanswered = len(messages)
	return messages
}

// handleEvent decodes an event that a node has pushed, and passes it to the Listener unless it is a duplicate.
func (l *listener) handleEvent(from *node, message []byte) error {
	listener := l.agent.config.Listener
	event, err := agentproto.DecodeEvent(message)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.silence = 0
	l.mu.Unlock()
	switch to := Subscription(event.To); event.Kind {
	case agentproto.EventMessage, agentproto.EventLoss:
		switch isNew := l.note(&event); {
		case !isNew:
		case event.Kind == agentproto.EventMessage:
			listener.Message(l.User, to, event.Body())
		case to.Kind == agentproto.ToChanges:
			listener.Message(l.User, Subscription{Kind: agentproto.ToChanges}, nil)
		default:
			l.agent.limitedLog.Warn("disconnecting the subscribers of one channel: its messages exceed the node's client-output-buffer-limit",
				"user", l.name)
			listener.Ended(l.User, to)
		}
	case agentproto.EventRefusal:
		if len(event.Payload) > 0 {
			l.events.refuse(to, decodeError(event.Payload))
			listener.Ended(l.User, to)
		}
	case agentproto.EventGap:
		l.mu.Lock()
		l.received.noteGap(event.Gap, time.Now())
		l.mu.Unlock()
	case agentproto.EventLastChanges:
		l.events.filter.noteEvictions(event.LastChanges)
		listener.Message(l.User, Subscription{Kind: agentproto.ToLastChanges}, message)
	case agentproto.EventPositions, agentproto.EventNodePositions:
		if l.missedChanges(from) { // invalidate client-side caches before confirm releases the waiting callers of Subscribe
			listener.Message(l.User, Subscription{Kind: agentproto.ToChanges}, nil)
		}
		l.confirm(from, &event)
	}
	return nil
}

// missedChanges reports whether a confirmation that has just arrived must invalidate all keys in client-side caches.
// That is so if the confirmation completes a reconnection, because nodes do not replay changes of keys. It is also so
// if the confirmation comes from a node that the agent has moved away from, which may not have reported the writes that
// the new node has answered: see invalidateClientCaches.
func (l *listener) missedChanges(from *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	completesChange := l.unanswered <= 1 && !l.complete && l.node != nil
	return (completesChange || from.hasMoved()) && len(l.events.toChanges()) > 0
}

// confirm handles a node's confirmation of one LISTEN. Once all are confirmed, it releases the waiting callers of
// Subscribe.
func (l *listener) confirm(from *node, event *agentproto.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.received.confirm(event, time.Now())
	l.unanswered--
	if l.unanswered > 0 {
		return
	}
	l.complete = true
	l.completeAt, l.node = time.Now(), from
	l.misses = 0
	clear(l.lacking)
	l.events.filter.confirm()
	l.events.settle(nil)
	notify(l.events.wake)
}

// note records a message as received, and reports whether it is new and not a duplicate.
func (l *listener) note(message *agentproto.Event) (isNew bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.complete {
		l.completeAt = now
	}
	return l.received.note(message, now)
}
