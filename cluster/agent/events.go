package agent

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Listener gets the messages of channels. Its methods must not block.
type Listener interface {
	// Message passes on what a node sends to clients of a user that have subscribed to a name.
	Message(to *User, subscription Subscription, message fsm.Reply)

	// Ended says that the clients of one subscription have lost a message, or their right to it.
	Ended(to *User, subscription Subscription)

	// Missed says that messages to the clients of a user were lost.
	Missed(to *User)
}

// Subscription is a channel or a pattern. The kinds are those of package resp.
type Subscription struct {
	Kind uint64
	Name string
}

// events are the subscriptions of a user's clients. They share a stream: see listen.
type events struct {
	wake chan struct{}

	mu        sync.Mutex
	wanted    map[Subscription]int      // for how many clients
	changed   map[Subscription]struct{} // since the node was last told
	ended     map[Subscription]error    // those of wanted that the node refuses
	next      *round                    // of the changes that the node has not been told; nil without any
	told      []*round                  // not confirmed yet
	last      time.Time                 // of the last change
	listening bool                      // listen runs
}

// round is the wait of some clients for a node's confirmation.
type round struct {
	done chan struct{}
	err  error
}

// Subscribe adds clients to a subscription, or removes some. Unless it removes some, it returns when a node has confirmed
// the subscription. They count after an error too, until the caller removes them.
func (u *User) Subscribe(ctx context.Context, to Subscription, clients int) error {
	e := &u.events
	r := u.change(to, clients)
	if clients < 0 {
		return nil
	}
	timer := time.NewTimer(u.agent.config.Timeout)
	defer timer.Stop()
	select {
	case <-r.done:
	case <-timer.C:
		return u.agent.nodes.whyLate()
	case <-ctx.Done():
		return u.agent.nodes.whyLate()
	case <-u.ctx.Done():
		return outbox.ErrClosed
	}
	if r.err != nil {
		return r.err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.ended[to]
}

func (u *User) change(to Subscription, clients int) *round {
	e := &u.events
	defer notify(e.wake)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.next == nil {
		e.next = &round{done: make(chan struct{})}
		e.changed = map[Subscription]struct{}{}
	}
	e.changed[to] = struct{}{}
	e.last = time.Now()
	e.wanted[to] += clients
	if e.wanted[to] <= 0 {
		delete(e.wanted, to)
		delete(e.ended, to)
	}
	if !e.listening && u.ctx.Err() == nil {
		e.listening = true
		u.agent.wg.Go(u.listen)
	}
	return e.next
}

// take returns the subscriptions that have changed, or all of them, with their numbers of clients.
func (e *events) take(all bool) map[Subscription]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	changes := map[Subscription]int{}
	if all {
		maps.Copy(changes, e.wanted)
	} else {
		for to := range e.changed {
			changes[to] = e.wanted[to]
		}
	}
	if e.next != nil {
		e.told = append(e.told, e.next)
	}
	e.next, e.changed = nil, nil
	return changes
}

// settle ends the wait for the changes that were taken.
func (e *events) settle(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.told {
		r.err = err
		close(r.done)
	}
	e.told = nil
}

// refuse notes that the node does not serve a subscription. That holds until its last client has left.
func (e *events) refuse(to Subscription, why error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.wanted[to] > 0 {
		e.ended[to] = why
	}
}

// refusals returns the refused subscriptions that still have clients.
func (e *events) refusals() []Subscription {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Keys(e.ended))
}

// toChanges returns the subscriptions to changes of keys.
func (e *events) toChanges() (all []Subscription) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for to := range e.wanted {
		if to.Kind == agentproto.ToChanges {
			all = append(all, to)
		}
	}
	return all
}

// isIdle reports whether there has been no subscription for a while.
func (e *events) isIdle() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.wanted) == 0 && time.Since(e.last) >= idleTime
}

// retire reports whether listen has to end because there is no subscription. The next change then starts it again.
func (e *events) retire() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.wanted) > 0 {
		return false
	}
	e.listening = false
	e.next, e.changed, e.told = nil, nil, nil
	return true
}
