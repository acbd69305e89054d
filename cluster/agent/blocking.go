package agent

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
)

// blocking has a user's clients in Await.
type blocking struct {
	awaiting outbox.Awaiting
	wake     chan struct{} // the user has another incarnation

	mu      sync.Mutex
	clients map[uint64]context.CancelCauseFunc // by number
	last    time.Time                          // when the last one left
	hearing bool                               // hearAnswers runs
}

// Await runs a command such as BLPOP, for as long as its own timeout says: see outbox.Awaiting. The client keeps its place in the
// line when the node of this agent dies, and gets its element once.
func (u *User) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	b := &u.blocking
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	b.mu.Lock()
	b.clients[number] = cancel
	if !b.hearing {
		b.hearing = true
		u.agent.wg.Go(u.hearAnswers)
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
		err = u.agent.nodes.whyLate()
	}
	return reply, err
}

// unblock ends the commands of all blocked clients with an error.
func (b *blocking) unblock(why error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, cancel := range b.clients {
		cancel(why)
	}
}

// isIdle reports whether no client has been blocked for a while.
func (b *blocking) isIdle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isIdleLocked()
}

func (b *blocking) isIdleLocked() bool { return len(b.clients) == 0 && time.Since(b.last) > idleTime }

// retire reports whether hearAnswers has to end because it is idle. The next client then starts it again.
func (b *blocking) retire() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hearing = !b.isIdleLocked()
	return !b.hearing
}

// hearAnswers hears what blocked clients get, on a connection of its own. While it has none, the clients poll: the keyspace keeps
// their answers, so none is lost or late.
func (u *User) hearAnswers() {
	b := &u.blocking
	for pause := backoff(0); u.ctx.Err() == nil; {
		if retired := b.retire(); retired {
			return
		}
		if !u.outbox.Registered() { // the first client registers this agent
			ctxtime.Sleep(u.ctx, checkInterval)
			continue
		}
		u.agent.nodes.wait(u.ctx) // without a node, polling would only make the clients fail sooner
		c, err := u.connectWithin(u.ctx, silence)
		if err == nil {
			err = u.hearAnswersAt(c)
		}
		for err == errMoved {
			c = c.successor
			err = u.hearAnswersAt(c)
		}
		switch {
		case isBroken(err):
			pause.wait(u.ctx, c.node)
		case err != errStreamOver:
			b.awaiting.Again()
			ctxtime.Sleep(u.ctx, dialPause)
		}
	}
}

func (u *User) hearAnswersAt(c *conn) error {
	b := &u.blocking
	incarnation := u.outbox.Incarnation()
	begun := false
	tell := func(bool) error {
		if u.outbox.Incarnation() != incarnation || b.isIdle() {
			return errStreamOver
		}
		if c.successor != nil { // the next node repeats the answers of the last seconds
			return errMoved
		}
		if begun {
			c.resp.AddWords("HELLO") // needs no permission, and its reply is no string
			return c.flush()
		}
		begun = true
		defer b.awaiting.Again() // the connection before may have had an answer
		return c.tell(agentproto.NameAwait, agentproto.Await{Secret: u.secret, Incarnation: incarnation}.Encode())
	}
	return u.stream(c, b.wake, tell, func(message []byte) error {
		served, err := agentproto.DecodeUnblocked(message)
		if err == nil {
			b.awaiting.Hear(served.Client, served.Reply)
		}
		return err
	})
}
