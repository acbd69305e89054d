package resp

import (
	"sync/atomic"

	"holdfast/fsm"
)

const invalidateChannel = "__redis__:invalidate"

// send sends a client an invalidation of keys, or of all keys if none are given. The caller holds tracking.mu.
func (x *tracker) send(keys ...string) {
	if x.redirect != 0 && x.target.isGone() {
		x.sendBroken()
		return
	}
	sub := x.receiver()
	if sub == nil {
		x.target.missed = true
		return
	}
	sub.add(invalidation(sub.protocol(), keys), x.isUsing(keys))
	x.tracking.pendingQueues[sub] = struct{}{}
}

func (x *tracker) sendBroken() {
	x.broken.Store(true)
	if x.sub.protocol() == 3 {
		var m fsm.Builder
		m.Push(2)
		m.BulkString("tracking-redir-broken")
		m.Int(x.redirect)
		x.sub.add(m.Reply(), true)
	}
}

// receiver returns the subscriber whose queue takes a client's invalidations, or nil if there is none. In RESP2, only a
// connection that is subscribed can get messages.
func (x *tracker) receiver() *subscriber {
	sub := x.target.sub
	if x.redirect == 0 {
		sub = x.sub
	}
	switch {
	case sub != nil && sub.protocol() == 3:
		return sub
	case x.redirect != 0:
		return x.tracking.hub.subscriberOf(x.target.sock)
	}
	return nil
}

func invalidation(protocol int, keys []string) fsm.Reply {
	var m fsm.Builder
	if protocol == 3 {
		m.Push(2)
		m.BulkString("invalidate")
	} else {
		m.Push(3)
		m.BulkString("message")
		m.BulkString(invalidateChannel)
	}
	if len(keys) == 0 {
		m.NilArray()
	} else {
		m.Append(bulkStrings(keys))
	}
	return m.Reply()
}

// redirectTarget is a connection's state as the target of CLIENT TRACKING REDIRECT. With RESP3 it gets invalidations
// without having subscribed, so it may have no pushQueue yet, and only its own goroutine can start one.
type redirectTarget struct {
	sock   *socket
	wanted atomic.Bool // a REDIRECT has named this connection

	// sub and missed are changed under tracking.mu.
	sub    *subscriber // takes the invalidations; nil until openRedirectTarget has run
	missed bool        // an invalidation was dropped because the connection had no queue for it
}

func (b *redirectTarget) isGone() bool { return b.sock.isClosing() || b.sock.ctx.Err() != nil }

// want marks the connection as the target of a REDIRECT, and wakes it, so that it calls openRedirectTarget.
func (b *redirectTarget) want() {
	if already := b.wanted.Swap(true); !already {
		b.sock.wake()
	}
}

// openRedirectTarget starts the pushQueue of a RESP3 connection once a REDIRECT has named it. If invalidations were
// dropped before that, it sends one for all keys in their place.
func (c *conn) openRedirectTarget() {
	b := &c.redirectTarget
	if !b.wanted.Load() || b.sub != nil || c.out.version != 3 || c.agent.opened {
		return
	}
	sub := c.subscriber()
	c.server.tracking.mu.Lock()
	defer c.server.tracking.mu.Unlock()
	b.sub = sub
	if b.missed {
		sub.push(invalidation(3, nil))
	}
}
