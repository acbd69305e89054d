package migrate

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/fsm"
	"holdfast/internal/keytext"
)

// subscription identifies a Pub/Sub channel or pattern, or a subscription to changes of keys, as used by CLIENT
// TRACKING and by blocked stream readers. kind is a subscription kind of package resp.
type subscription struct {
	kind uint64
	name string
}

// verbPrefixes holds the letter that precedes "subscribe", "unsubscribe" and "message" in the Redis protocol for
// channels (none), patterns and shard channels, indexed by subscription.kind. Subscriptions to changes of keys have a
// higher kind, and no such commands.
var verbPrefixes = []string{"", "p", "s"}

func (s subscription) isChanges() bool { return s.kind >= uint64(len(verbPrefixes)) }

// pubsub holds an agent's subscriptions at the source. Before a switch or rollback, each client is subscribed at both
// the source and the cluster, and each message is published at only one of them. Changing sides therefore neither loses
// nor duplicates a message.
type pubsub struct {
	mu      sync.Mutex
	clients map[subscription]map[upstream]int
	conn    *conn
	sent    map[subscription]bool // subscriptions sent on conn; the value is true once the source has confirmed
	waiting []chan fsm.Reply      // one channel per unanswered command, in order; closed if the connection breaks
	closed  bool
}

var errNoTracking = fsm.NewError("ERR", "CLIENT TRACKING is refused while the old Redis of a migration is authoritative, or is about to be")

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	r, s := u.relay, subscription{kind, name}
	// Count the subscription even if subscribing at the cluster fails, because package resp unsubscribes after a
	// failure too.
	err := u.Upstream.Subscribe(ctx, kind, name, clients)
	r.pubsub.count(s, u, clients)
	if err == nil && clients > 0 && r.known.Load() == nil {
		_, err = r.fetchRecord(ctx, "")
	}
	switch {
	case err != nil || clients < 0 || r.record().Phase == status.Switched:
		return err
	case s.isChanges() && name == "":
		return errNoTracking
	case s.isChanges(): // a blocked stream reader needs no subscription, because its next read goes to the source
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	denial, err := r.subscribe(ctx, s)
	if denial != nil || err != nil {
		r.fetchRecord(ctx, "") // refresh the migration's phase: an idle agent may not know yet that the cluster is authoritative
	}
	switch {
	case r.isSwitched(): // The cluster serves the subscription. Before a rollback, followSubscriptions subscribes at the source again.
		return nil
	case err != nil:
		return fsm.NewError("CLUSTERDOWN", fmt.Sprintf("subscribe at %v: %v", r.config.Source, err))
	case denial != nil:
		return fsm.NewError(respconn.Refusal(denial))
	}
	return nil
}

// count adds the given number, which may be negative, to the count of user u's clients that have the subscription s. It
// unsubscribes at the source when no client of any user is left.
func (p *pubsub) count(s subscription, u upstream, clients int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	if p.clients[s] == nil {
		p.clients[s] = map[upstream]int{}
	}
	p.clients[s][u] += clients
	if p.clients[s][u] <= 0 {
		delete(p.clients[s], u)
	}
	if len(p.clients[s]) == 0 {
		delete(p.clients, s)
		if _, sent := p.sent[s]; sent {
			delete(p.sent, s)
			p.send(verbPrefixes[s.kind]+"unsubscribe", s.name)
		}
	}
}

// followSubscriptions subscribes at the source to everything that the agent's clients subscribe to and the source has
// not confirmed, such as subscriptions made while only the cluster was in use.
//
// Two kinds of subscription cannot be repeated there. For a subscription to changes of keys, clients with CLIENT
// TRACKING are disconnected, and blocked stream readers read again. For a channel that the source denies, the
// subscribers are disconnected if the source is authoritative. If the cluster is, the denial is returned as an error
// instead, which keeps a rollback from starting.
func (r *Relay) followSubscriptions(ctx context.Context) error {
	var denied error
	for s, users := range r.pubsub.unconfirmed() {
		if !s.isChanges() {
			denial, err := r.subscribe(ctx, s)
			if err != nil {
				return err
			}
			if denial == nil {
				continue
			}
			problem := fmt.Errorf("the source denies the subscription to %q: %w", keytext.Words(s.name), errorOf(denial))
			if r.isSwitched() {
				denied = problem
				continue
			}
			r.limitedLog.Warn("disconnecting subscribers", "error", problem)
		}
		for _, u := range users {
			r.config.Server().CutOffFrom(u, s.kind, s.name)
		}
	}
	return denied
}

// unconfirmed returns the subscriptions that the source has not confirmed, each with the users whose clients hold it.
func (p *pubsub) unconfirmed() map[subscription][]upstream {
	p.mu.Lock()
	defer p.mu.Unlock()
	missing := map[subscription][]upstream{}
	for s, users := range p.clients {
		if !p.sent[s] {
			missing[s] = slices.Collect(maps.Keys(users))
		}
	}
	return missing
}

// send writes a command to the subscriber connection, and returns a channel that receives the reply, or is closed if
// the connection is missing or breaks. The caller must hold p.mu.
func (p *pubsub) send(words ...string) <-chan fsm.Reply {
	replied := make(chan fsm.Reply, 1)
	if p.conn == nil {
		close(replied)
		return replied
	}
	p.waiting = append(p.waiting, replied)
	p.conn.AddWords(words...)
	p.conn.nc.SetWriteDeadline(time.Now().Add(dialTimeout))
	if err := p.conn.Flush(); err != nil {
		p.conn.Close()
	}
	return replied
}

// subscribe makes a subscription at the source, unless its last client has left. If the source denies it, the error
// reply is returned as denial.
func (r *Relay) subscribe(ctx context.Context, s subscription) (denial fsm.Reply, err error) {
	if err := r.connectSubscriber(ctx); err != nil {
		return nil, err
	}
	p := &r.pubsub
	p.mu.Lock()
	if p.clients[s] == nil {
		p.mu.Unlock()
		return nil, nil
	}
	c := p.conn
	replied := p.send(verbPrefixes[s.kind]+"subscribe", s.name)
	if _, sent := p.sent[s]; c != nil && !sent {
		p.sent[s] = false
	}
	p.mu.Unlock()
	select {
	case reply, ok := <-replied:
		switch err := errorOf(reply); {
		case !ok:
			return nil, errConnectionBroke
		case keycopy.IsDenied(err):
			return reply, nil
		case err != nil:
			return nil, err
		}
		p.confirm(c, s)
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// confirm records that the source has acknowledged a subscription on c, unless the subscription or that connection has
// ended meanwhile.
func (p *pubsub) confirm(c *conn, s subscription) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, sent := p.sent[s]; sent && p.conn == c {
		p.sent[s] = true
	}
}

// connectSubscriber opens the connection for subscriptions, if there is none. It dials without holding pubsub.mu,
// because pubsub.count must not wait for the source.
func (r *Relay) connectSubscriber(ctx context.Context) error {
	p := &r.pubsub
	p.mu.Lock()
	connected := p.conn != nil
	p.mu.Unlock()
	if connected {
		return nil
	}
	c, err := r.config.Source.dial(ctx, 2)
	if err != nil {
		return err
	}
	c.nc.SetDeadline(time.Time{})
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != nil || p.closed {
		c.Close()
		return nil
	}
	p.conn, p.sent = c, map[subscription]bool{}
	r.running.Go(func() { r.receive(c) })
	return nil
}

// receive reads the subscriber connection until it breaks, and delivers the source's messages to the agent's clients.
// If the connection breaks while the source is authoritative, it disconnects the subscribed clients, as a direct
// connection to the source would have broken too.
func (r *Relay) receive(c *conn) {
	p := &r.pubsub
	for {
		reply, err := c.Receive()
		if err != nil {
			break
		}
		s, isMessage := subscriptionOf(reply)
		var users []upstream
		p.mu.Lock()
		switch {
		case isMessage && isKeyEvent(reply) && r.isSwitched() && r.record().IsWayBack(): // drop events caused by a rollback's copy
		case isMessage:
			users = slices.Collect(maps.Keys(p.clients[s]))
			reply[0] = '>'
		case len(p.waiting) > 0:
			p.waiting[0] <- reply
			p.waiting = p.waiting[1:]
		}
		p.mu.Unlock()
		for _, u := range users {
			r.config.Server().Deliver(u, s.kind, s.name, reply)
		}
	}
	c.Close()
	users := map[upstream]int{}
	p.mu.Lock()
	for _, replied := range p.waiting {
		close(replied)
	}
	for _, some := range p.clients {
		maps.Copy(users, some)
	}
	p.conn, p.sent, p.waiting = nil, nil, nil
	p.mu.Unlock()
	for u := range users {
		if !r.isSwitched() {
			r.config.Server().CutOff(u)
		}
	}
}

func subscriptionOf(reply fsm.Reply) (s subscription, isMessage bool) {
	if parts := respconn.Elements(reply); len(parts) >= 3 {
		for kind, prefix := range verbPrefixes {
			if respconn.Text(parts[0]) == prefix+"message" {
				return subscription{uint64(kind), respconn.Text(parts[1])}, true
			}
		}
	}
	return s, false
}

func (p *pubsub) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != nil {
		p.conn.Close()
	}
}

func (p *pubsub) close() {
	p.mu.Lock()
	p.closed, p.clients = true, nil
	p.mu.Unlock()
	p.disconnect()
}

// Hides reports whether a Pub/Sub message from the cluster must be withheld from clients. That applies to keyspace
// events while the source is authoritative, because they come from the migration's copying of keys into the cluster.
func (r *Relay) Hides(kind uint64, message fsm.Reply) bool {
	return !r.isSwitched() && kind < uint64(len(verbPrefixes)) && isKeyEvent(message)
}

func isKeyEvent(message fsm.Reply) bool {
	parts := respconn.Elements(message)
	if len(parts) < 3 {
		return false
	}
	channel := []byte(respconn.Text(parts[len(parts)-2]))
	return bytes.HasPrefix(channel, []byte("__keyspace@")) || bytes.HasPrefix(channel, []byte("__keyevent@"))
}
