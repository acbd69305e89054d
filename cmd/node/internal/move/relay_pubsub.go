package move

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
)

// subscription is a channel or a pattern. The kinds are those of package resp.
type subscription struct {
	kind uint64
	name string
}

// verbPrefixes has, by kind, what precedes SUBSCRIBE, UNSUBSCRIBE and "message". The next kind is the changes of keys.
var verbPrefixes = []string{"", "p", "s"}

// pubsub has an agent's subscriptions at the source. Until the switch a client subscribes on both sides, and a message is
// published on only one, so the switch neither loses nor repeats any.
type pubsub struct {
	mu      sync.Mutex
	clients map[subscription]map[upstream]int
	conn    *conn
	waiting []chan fsm.Reply // one for each command without a reply; closed if the connection breaks
	closed  bool
}

var errNoTracking = fsm.NewError("ERR", "CLIENT TRACKING is refused until the move from Redis has switched")

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	r, s := u.relay, subscription{kind, name}
	err := u.Upstream.Subscribe(ctx, kind, name, clients) // also if it fails, resp undoes it
	isChanges := kind >= uint64(len(verbPrefixes))
	if !isChanges {
		r.pubsub.count(s, u, clients)
	}
	if err == nil && clients > 0 && !r.asked.Load() {
		_, err = r.ask(ctx, "")
	}
	switch {
	case err != nil || clients < 0 || r.switched.Load():
		return err
	case isChanges:
		return errNoTracking
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	if err := r.subscribe(ctx, s); err != nil && !r.switched.Load() {
		return fsm.NewError("CLUSTERDOWN", fmt.Sprintf("subscribe at %v: %v", r.config.Source, err))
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
	if p.clients[s][u] += clients; p.clients[s][u] <= 0 {
		delete(p.clients[s], u)
	}
	if len(p.clients[s]) == 0 {
		delete(p.clients, s)
		p.send(verbPrefixes[s.kind]+"unsubscribe", s.name)
	}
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

func (r *Relay) subscribe(ctx context.Context, s subscription) error {
	p := &r.pubsub
	p.mu.Lock()
	if p.conn == nil {
		p.mu.Unlock() // count must not wait for the source
		c, err := dial(ctx, r.config.Source, r.config.TLS, 2)
		if err != nil {
			return err
		}
		c.nc.SetDeadline(time.Time{})
		if p.mu.Lock(); p.conn != nil || p.closed {
			c.Close()
		} else {
			p.conn = c
			r.running.Go(func() { r.receive(c) })
		}
	}
	replied := p.send(verbPrefixes[s.kind]+"subscribe", s.name)
	p.mu.Unlock()
	select {
	case reply, ok := <-replied:
		if !ok || reply.IsError() {
			return fmt.Errorf("no confirmation %q", reply)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// receive passes on the source's messages. If the connection breaks before the switch, it disconnects the subscribers, as the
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
		if isMessage {
			users = slices.Collect(maps.Keys(p.clients[s]))
			reply[0] = '>'
		} else if len(p.waiting) > 0 {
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
	p.conn, p.waiting = nil, nil
	p.mu.Unlock()
	for u := range users {
		if !r.switched.Load() {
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

func (p *pubsub) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed, p.clients = true, nil; p.conn != nil {
		p.conn.Close()
	}
}

// Hides reports whether clients must not get a message of the cluster: before the switch, its keyspace events are about copies.
func (r *Relay) Hides(kind uint64, message fsm.Reply) bool {
	if r.switched.Load() || kind >= uint64(len(verbPrefixes)) {
		return false
	}
	parts := respconn.Elements(message)
	if len(parts) < 3 {
		return false
	}
	channel := []byte(respconn.Text(parts[len(parts)-2]))
	return bytes.HasPrefix(channel, []byte("__keyspace@")) || bytes.HasPrefix(channel, []byte("__keyevent@"))
}
