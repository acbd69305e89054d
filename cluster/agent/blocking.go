package agent

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/jitter"
)

// blocking holds the state of a user's clients that are blocked in Await.
type blocking struct {
	awaiting outbox.Awaiting
	wake     chan struct{} // signals that the user has registered under a new incarnation

	mu        sync.Mutex
	clients   map[uint64]context.CancelCauseFunc // cancel function of each blocked client's Await, by the number passed to Await
	last      time.Time                          // when a client last returned from Await
	streaming bool                               // the goroutine streamAnswers is running
}

// Await runs a blocking command such as BLPOP, bounded by the command's own timeout: see outbox.Awaiting. In a failover
// the client keeps its place in the queue, and gets its element exactly once.
func (u *User) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	b := &u.blocking
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	b.mu.Lock()
	b.clients[number] = cancel
	if !b.streaming {
		b.streaming = true
		u.agent.wg.Go(u.streamAnswers)
	}
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.clients, number)
		b.last = time.Now()
	}()
	reply, err := b.awaiting.Await(ctx, number, call)
	if err == outbox.ErrNoLeader {
		err = u.agent.nodes.timeoutError()
	}
	return reply, err
}

// confirmAnswer frees the answer that the cluster retains for a blocked client, if its version can.
func (u *User) confirmAnswer(number uint64, answer fsm.Reply) {
	if u.agent.limits.Load().version >= fsm.VersionReceipts {
		u.outbox.Received(number, answer)
	}
}

// unblock fails the commands of all blocked clients with the given error.
func (b *blocking) unblock(why error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, cancel := range b.clients {
		cancel(why)
	}
}

// isIdle reports whether no client has been blocked for idleConnTimeout.
func (b *blocking) isIdle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isIdleLocked()
}

func (b *blocking) isIdleLocked() bool {
	return len(b.clients) == 0 && time.Since(b.last) > idleConnTimeout
}

// retire reports whether the goroutine streamAnswers must return because no client needs it. If so, retire marks the
// goroutine as stopped, and the next Await starts it again.
func (b *blocking) retire() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.streaming = !b.isIdleLocked()
	return !b.streaming
}

// streamAnswers receives the replies for blocked clients on a connection of its own, and reconnects after a failover.
// While it cannot connect, the clients poll by repeating their AWAIT. The keyspace retains their replies, so none is
// lost.
func (u *User) streamAnswers() {
	b := &u.blocking
	// Each poll is a write for every blocked client, so the polls back off while the node accepts no connection.
	pollPause := jitter.Backoff{Min: 250 * time.Millisecond, Max: 2 * time.Second}
	for pause := backoff(0); u.ctx.Err() == nil; {
		if retired := b.retire(); retired {
			return
		}
		if !u.outbox.Registered() { // AWAIT needs an incarnation, which the first blocked client's write obtains
			ctxtime.Sleep(u.ctx, checkInterval)
			continue
		}
		// Wait for a node before connecting. A failed connection makes the blocked clients poll, which without a node
		// would only make their commands fail sooner.
		u.agent.nodes.wait(u.ctx)
		c, err := u.connectWithin(u.ctx, silenceTimeout+u.agent.nodes.fleet.loginTime())
		if err == nil {
			pollPause.Reset()
			err = u.streamAnswersAt(c)
		}
		for err == errMoved {
			c = c.successor
			err = u.streamAnswersAt(c)
		}
		switch {
		case isBroken(err):
			pause.wait(u.ctx, c.node)
		case err != errStreamOver:
			b.awaiting.Again()
			u.backOff(&pollPause, time.Now())
		}
	}
}

func (u *User) streamAnswersAt(c *conn) error {
	b := &u.blocking
	incarnation := u.outbox.Incarnation()
	begun := false
	send := func(bool) error {
		if u.outbox.Incarnation() != incarnation || b.isIdle() {
			return errStreamOver
		}
		if c.successor != nil {
			// The agent has moved to another node. No blocked client's reply is lost, since the new node repeats recent
			// replies.
			return errMoved
		}
		if begun {
			c.resp.AddWords("HELLO") // HELLO serves as a ping: it needs no permission, and its reply cannot be mistaken for a pushed event
			return c.flush()
		}
		begun = true
		defer b.awaiting.Again() // a reply may have been lost with the previous connection, so all blocked clients poll for theirs
		return c.send(agentproto.NameAwait, agentproto.Await{Secret: u.secret, Incarnation: incarnation}.Encode())
	}
	return u.stream(c, b.wake, send, func(message []byte) error {
		served, err := agentproto.DecodeUnblocked(message)
		if err == nil {
			b.awaiting.Hear(served.Client, served.Reply)
		}
		return err
	})
}
