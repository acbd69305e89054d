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
)

// subscription is a channel or a pattern. The kinds are those of package resp.
type subscription struct {
	kind uint64
	name string
}

// verbPrefixes has, by kind, what precedes SUBSCRIBE, UNSUBSCRIBE and "message". The next kind is the changes of keys.
var verbPrefixes = []string{"", "p", "s"}

func (s subscription) isChanges() bool { return s.kind >= uint64(len(verbPrefixes)) }

// pubsub has an agent's subscriptions at the source. Before a change of sides a client subscribes on both, and a message is
// published on only one, so the change neither loses nor repeats any.
type pubsub struct {
	mu      sync.Mutex
	clients map[subscription]map[upstream]int
	conn    *conn
	sent    map[subscription]bool // on conn; true once the source has confirmed it
	waiting []chan fsm.Reply      // one for each command without a reply; closed if the connection breaks
	closed  bool
}

var errNoTracking = fsm.NewError("ERR", "CLIENT TRACKING is refused while the old Redis of a migration is authoritative, or is about to be")

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	r, s := u.relay, subscription{kind, name}
	err := u.Upstream.Subscribe(ctx, kind, name, clients) // also if it fails, resp undoes it
	r.pubsub.count(s, u, clients)
	if err == nil && clients > 0 && r.known.Load() == nil {
		_, err = r.ask(ctx, "")
	}
	switch {
	case err != nil || clients < 0 || r.record().Phase == status.Switched:
		return err
	case s.isChanges() && name == "":
		return errNoTracking
	case s.isChanges(): // of a stream, which the client's next read finds at the source
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	denial, err := r.subscribe(ctx, s)
	if denial != nil || err != nil {
		r.ask(ctx, "") // an idle agent may not know yet that the source has stopped mattering
	}
	switch {
	case r.isSwitched(): // the cluster serves it, and followSubscriptions tries again
		return nil
	case err != nil:
		return fsm.NewError("CLUSTERDOWN", fmt.Sprintf("subscribe at %v: %v", r.config.Source, err))
	case denial != nil:
		return fsm.NewError(respconn.Refusal(denial))
	}
	return nil
}

// count adds clients to a subscription, and ends it at the source if none are left.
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

// followSubscriptions makes those at the source that clients have made while only the cluster mattered. It cuts off the clients that would
// miss messages there: those whose channel the source denies, and those that follow the changes of keys. Trackers are disconnected, and
// readers of streams read again. While the cluster is the truth a denial is an error instead, which keeps the way back from beginning.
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
			problem := fmt.Errorf("the source denies the subscription to %s: %w", shorten(s.name), errorOf(denial))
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

// unconfirmed returns the subscriptions that the source is not known to have, with their users.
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

// send needs the lock.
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

// subscribe makes a subscription at the source, unless its last client has left. It returns the source's reply if that is a denial.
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

// confirm notes that the source has a subscription, unless that or its connection has ended meanwhile.
func (p *pubsub) confirm(c *conn, s subscription) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, sent := p.sent[s]; sent && p.conn == c {
		p.sent[s] = true
	}
}

// connectSubscriber opens the connection for subscriptions if there is none. It dials without the lock, because count must not wait for
// the source.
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

// receive passes on the source's messages. If the connection breaks while the source is the truth, it disconnects the subscribers, as the
// source would have.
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
		case isMessage && isKeyEvent(reply) && r.isSwitched() && r.record().IsWayBack(): // about a copy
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

func (p *pubsub) hangUp() {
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
	p.hangUp()
}

// Hides reports whether clients must not get a message of the cluster: while the source is the truth, its keyspace events are about copies.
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
