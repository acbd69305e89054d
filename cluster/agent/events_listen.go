package agent

import (
	"sync"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

// maxMisses is how often in a row the agent tries to resume before it gives the missed messages up.
const maxMisses = 3

// retention is how long nodes keep messages: see recent in package resp.
const retention = 10 * time.Second

// listener keeps a user's subscriptions at the present node. When its connection is lost, the next one first gets what was missed:
// see recent in package resp.
type listener struct {
	*User
	misses int

	mu         sync.Mutex
	received   positions // nil until a node has confirmed the subscriptions
	heard      time.Time // when a connection that had all messages last got something
	node       *node     // of that connection
	complete   bool      // the present connection has all messages so far
	unanswered int       // messages on the present connection
}

// listen runs while the user has subscriptions.
func (u *User) listen() {
	l := &listener{User: u}
	for pause := backoff(0); u.ctx.Err() == nil; {
		if retired := u.events.retire(); retired {
			return
		}
		c, err := u.connect(u.ctx)
		if err == nil {
			err = l.listenAt(c)
		}
		for err == errMoved {
			c = c.successor
			err = l.listenAt(c)
		}
		switch {
		case err == errStreamOver:
			l.received = nil
		case err == errMaxClients, errcode.Has(err, "CLUSTERDOWN"):
			ctxtime.Sleep(u.ctx, dialPause)
		case isBroken(err) && (c.pulses || l.complete || c.node.used.Err() != nil):
			pause.wait(u.ctx, c.node)
		case isBroken(err) && l.misses < maxMisses:
			// A node before protocol 2 closes the connection over a long message, and again when it repeats that.
			l.misses++
			pause.wait(u.ctx, c.node)
		case errcode.Has(err, "MISSED") && (c.pulses || c.node != l.node) && time.Since(l.heard) < retention && l.misses < maxMisses:
			l.misses++
			c.node.report(errLacksMessages)
			ctxtime.Sleep(c.node.used, silence)
		default:
			l.giveUp(err)
		}
	}
}

// giveUp disconnects all subscribers, because messages are lost or the user may not listen any more.
func (l *listener) giveUp(why error) {
	l.received, l.misses = nil, 0
	if !errcode.Has(why, "MISSED") && !isBroken(why) { // otherwise the next connection starts afresh
		l.events.take(false)
		l.events.settle(why)
		for _, to := range l.events.toChanges() {
			l.agent.config.Listener.Ended(l.User, to)
		}
	}
	l.agent.config.Listener.Missed(l.User)
	l.agent.limitedLog.Warn("disconnecting subscribers", "user", l.name, "reason", why)
	ctxtime.Sleep(l.ctx, checkInterval)
}

func (l *listener) listenAt(c *conn) error {
	l.complete, l.unanswered = false, 0
	first, last := true, false
	tell := func(ping bool) error {
		if l.events.isIdle() {
			return errStreamOver
		}
		if last && l.isAnswered() { // the positions are fresh, so the next node has little to repeat
			return errMoved
		}
		last = c.successor != nil
		if ping {
			for _, to := range l.events.refusals() { // a client may have been confirmed while the others were ended
				l.agent.config.Listener.Ended(l.User, to)
			}
		}
		for _, message := range l.update(first, ping) {
			if err := c.tell(agentproto.NameListen, message); err != nil {
				return err
			}
		}
		first = false
		return nil
	}
	return l.stream(c, l.events.wake, tell, func(message []byte) error { return l.hear(c.node, message) })
}

func (l *listener) isAnswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unanswered == 0
}

// update returns the messages with all that the node does not know yet: see agentListen in package resp. Changes that come while
// some are unanswered share the next ones. A ping is a message without changes.
func (l *listener) update(first, ping bool) (messages [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unanswered > 0 {
		return nil
	}
	changes := l.events.take(first)
	m := agentproto.Listen{Resumes: first && l.received != nil}
	if m.Resumes {
		m.Away, m.Received = time.Since(l.heard), l.received.complete()
	}
	size := 0
	for to, clients := range changes {
		if size > 0 && !m.Resumes && size+len(to.Name) > l.agent.batchBytes() { // the node replays for one message only
			messages = append(messages, m.Encode())
			m.Updates, size = nil, 0
		}
		update := agentproto.Update{Subscription: agentproto.Subscription(to), Clients: clients}
		m.Updates = append(m.Updates, update)
		size += update.Size()
	}
	if size > 0 || first || ping {
		messages = append(messages, m.Encode())
	}
	l.unanswered = len(messages)
	return messages
}

// hear takes a message from the node.
func (l *listener) hear(from *node, message []byte) error {
	listener := l.agent.config.Listener
	event, err := agentproto.DecodeEvent(message)
	if err != nil {
		return err
	}
	switch to := Subscription(event.To); event.Kind {
	case agentproto.EventMessage, agentproto.EventLoss:
		switch isNew := l.note(event.At.Source, event.At.Number, to); {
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
	case agentproto.EventPositions:
		if l.missedChanges(from) { // before the clients go on that wait for this answer
			listener.Message(l.User, Subscription{Kind: agentproto.ToChanges}, nil)
		}
		l.confirm(from, event.Positions)
	}
	return nil
}

// missedChanges reports whether the answer that has come is the one that completes a change of the connection: a node does not say
// which keys have changed until then. After a move, the last node does not vouch for the writes at the next: see invalidateCopies.
func (l *listener) missedChanges(from *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	completesChange := l.unanswered <= 1 && !l.complete && l.node != nil
	return (completesChange || from.hasMoved()) && len(l.events.toChanges()) > 0
}

// confirm takes the answer to a message of update.
func (l *listener) confirm(from *node, sent []status.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.received == nil {
		l.received = positions{}
	}
	l.received.merge(sent)
	l.unanswered--
	if l.unanswered > 0 {
		return
	}
	l.complete = true
	l.heard, l.node = time.Now(), from
	l.misses = 0
	l.events.settle(nil)
	notify(l.events.wake)
}

// note counts a message as received, and reports whether it has not come before.
func (l *listener) note(source string, number uint64, to Subscription) (isNew bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.complete {
		l.heard = time.Now()
	}
	return l.received.note(source, number, to)
}
