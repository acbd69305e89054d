package agent

import (
	"context"
	"maps"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Listener gets the messages of channels. Its methods must not block.
type Listener interface {
	// Message passes on what a node sends to clients of a user that have subscribed to a name.
	Message(to *User, subscription Subscription, message fsm.Reply)

	// Missed says that messages to the clients of a user were lost.
	Missed(to *User)
}

// Subscription is a channel or a pattern. The kinds are those of package resp.
type Subscription struct {
	Kind uint64
	Name string
}

// events are the subscriptions of a user's clients. They have a connection of their own. When its node dies, the
// next node first sends what was missed: see recent in package resp.
type events struct {
	wake chan struct{}

	mu       sync.Mutex
	wanted   map[Subscription]int // for how many clients
	told     map[Subscription]int // what the node knows
	received map[string]*received // by source; nil before the first subscription
	fresh    bool                 // the present node has not confirmed anything yet
	complete bool                 // the present node has sent all messages so far
	lost     time.Time            // when the last such node was last heard
	changed  uint64               // counts the changes to wanted
	sent     []uint64             // for each message without an answer: the changes that it included
	known    uint64               // the changes that a node has confirmed
	news     chan struct{}        // closed when known changes
}

// received says which messages of a source have come.
type received struct {
	last uint64 // number of the last message
	// The last message may come once for each subscription that fits. These have come; nil means all.
	partly map[Subscription]struct{}
}

// Subscribe adds clients to a subscription, or removes some. If it adds some, it returns when a node has confirmed
// the subscription.
func (u *User) Subscribe(ctx context.Context, to Subscription, clients int) error {
	e := &u.events
	e.mu.Lock()
	if e.wanted == nil {
		e.wanted, e.news, e.wake = map[Subscription]int{}, make(chan struct{}), make(chan struct{}, 1)
		u.agent.wg.Go(u.listen)
	}
	if e.wanted[to] += clients; e.wanted[to] <= 0 {
		delete(e.wanted, to)
	}
	e.changed++
	change := e.changed
	e.mu.Unlock()
	notify(e.wake)
	if clients < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	for {
		e.mu.Lock()
		known, news := e.known, e.news
		e.mu.Unlock()
		if known >= change {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return errNoNode
		case <-u.ctx.Done():
			return outbox.ErrClosed
		}
	}
}

// changesKind is the subscription to the changes of a key, or of all keys if it has no name. What is missed is not
// repeated.
const changesKind = 3

// maxMisses is how many nodes in a row may say that they do not have all messages.
const maxMisses = 3

// listen keeps the subscriptions at the present node.
func (u *User) listen() {
	ctx, misses := u.ctx, 0
	for ctx.Err() == nil {
		c, err := u.connect(ctx)
		if err == nil {
			err = u.listenAt(c)
			u.events.lose(c)
			u.agent.drop(c, err)
		}
		if hasCode(err, "MISSED") && misses < maxMisses {
			misses++ // another node may have all messages
			if c != nil {
				u.agent.nodes.avoid(c.node, err)
			}
			continue
		}
		misses = 0
		if isAnswer(err) && ctx.Err() == nil { // messages are lost, or the user may not listen any more
			u.events.forget()
			u.agent.config.Listener.Missed(u)
			u.agent.limitedLog.Warn("disconnecting subscribers", "user", u.name, "reason", err)
			sleep(ctx, checkInterval)
		}
	}
}

// lose notes when messages may have begun to miss.
func (e *events) lose(c *conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.complete {
		e.complete, e.lost = false, time.Unix(0, c.node.heard.Load())
	}
}

func (e *events) forget() {
	e.mu.Lock()
	e.received = nil
	e.mu.Unlock()
}

// listenAt tells a node about the subscriptions, and passes on its messages until the connection fails.
func (u *User) listenAt(c *conn) error {
	e := &u.events
	e.mu.Lock()
	e.told, e.sent = map[Subscription]int{}, nil
	e.fresh = true
	e.mu.Unlock()
	failed := make(chan error, 1)
	go func() {
		for {
			message, err := c.receive()
			if err == nil {
				err = u.heard(message)
			}
			if err != nil {
				failed <- err
				return
			}
		}
	}()
	defer c.Close()
	for first := true; ; first = false {
		if message := e.update(first); message != nil {
			if err := c.send("AGENT", []byte("LISTEN"), message); err != nil {
				return err
			}
		}
		select {
		case <-e.wake:
		case err := <-failed:
			return err
		case <-u.ctx.Done():
			return nil // this says nothing about the node
		}
	}
}

// update returns the message with all that the node does not know yet: see agentListen in package resp. It returns
// nil if there is nothing.
func (e *events) update(first bool) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	var changes []Subscription
	for to, clients := range e.wanted {
		if e.told[to] != clients {
			changes = append(changes, to)
		}
	}
	for to := range e.told {
		if e.wanted[to] == 0 {
			changes = append(changes, to)
		}
	}
	if len(changes) == 0 && !first && len(e.sent) == 0 && e.known == e.changed {
		return nil
	}
	var m wire.Encoder
	resumes := first && e.received != nil
	m.Bool(resumes)
	if resumes {
		m.Uint(uint64(time.Since(e.lost).Milliseconds()))
		m.Uint(uint64(len(e.received)))
		for source, r := range e.received {
			m.String(source)
			if r.partly != nil {
				m.Uint(r.last - 1)
			} else {
				m.Uint(r.last)
			}
		}
	}
	m.Uint(uint64(len(changes)))
	for _, to := range changes {
		m.Uint(to.Kind)
		m.String(to.Name)
		m.Uint(uint64(e.wanted[to]))
	}
	e.told = maps.Clone(e.wanted)
	e.sent = append(e.sent, e.changed)
	return m.Buf
}

// The kinds of messages from a node: see agentListen in package resp.
const (
	gotMessage byte = iota + 1
	gotPositions
)

// heard takes a message from the node.
func (u *User) heard(message []byte) error {
	e := &u.events
	d := wire.Decoder{Buf: message}
	switch d.Byte() {
	case gotMessage:
		source, number := d.String(), d.Uint()
		to, reply := Subscription{d.Uint(), d.String()}, d.Bytes()
		if d.Err == nil && e.isNew(source, number, to) {
			u.agent.config.Listener.Message(u, to, reply)
		}
	case gotPositions:
		e.mu.Lock()
		if e.fresh && e.tellsChanges() { // the node does not say what has changed until now
			defer u.agent.config.Listener.Message(u, Subscription{Kind: changesKind}, nil)
		}
		e.fresh = false
		defer e.mu.Unlock()
		e.complete = true
		if e.received == nil {
			e.received = map[string]*received{}
		}
		for range d.Count() {
			source, last := d.String(), d.Uint()
			if r := e.received[source]; r == nil || r.last <= last {
				e.received[source] = &received{last: last}
			}
		}
		if len(e.sent) > 0 {
			e.known, e.sent = e.sent[0], e.sent[1:]
			close(e.news)
			e.news = make(chan struct{})
		}
	default:
		d.Fail()
	}
	return d.Err
}

func (e *events) tellsChanges() bool {
	for to := range e.told {
		if to.Kind == changesKind {
			return true
		}
	}
	return false
}

// isNew notes a message, and reports whether it has not come before.
func (e *events) isNew(source string, number uint64, to Subscription) bool {
	if source == "" {
		return true // from a node of an older version
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.received == nil {
		return true // the node has sent no positions, so it repeats no messages either
	}
	r := e.received[source]
	if r == nil {
		r = &received{}
		e.received[source] = r
	}
	switch {
	case number > r.last:
		if r.partly == nil {
			r.partly = map[Subscription]struct{}{}
		}
		clear(r.partly)
		r.last = number
	case number < r.last || r.partly == nil:
		return false
	}
	if _, came := r.partly[to]; came {
		return false
	}
	r.partly[to] = struct{}{}
	return true
}
