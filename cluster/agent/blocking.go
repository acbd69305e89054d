package agent

import (
	"context"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Await runs a command such as BLPOP: see outbox.Awaiting. The client keeps its place in the line when the node of this
// agent dies, and gets its element once.
func (u *User) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	u.hearing.Do(func() { u.agent.wg.Go(u.hearAnswers) })
	ctx, cancel := context.WithCancelCause(ctx)
	u.mu.Lock()
	u.blocked[number] = cancel
	u.mu.Unlock()
	defer func() {
		u.mu.Lock()
		delete(u.blocked, number)
		u.mu.Unlock()
		cancel(nil)
	}()
	return u.awaiting.Await(ctx, number, call)
}

// unblock ends the commands of all blocked clients with an error.
func (u *User) unblock(why error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, cancel := range u.blocked {
		cancel(why)
	}
}

func (u *User) writeCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := u.outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// hearAnswers hears what clients that have waited get. That needs a connection of its own.
func (u *User) hearAnswers() {
	ctx := u.ctx
	for ctx.Err() == nil {
		incarnation := u.outbox.Incarnation()
		if incarnation == 0 { // the first client registers this agent
			sleep(ctx, checkInterval)
			continue
		}
		c, err := u.connect(ctx)
		if err != nil {
			sleep(ctx, slowAnswer)
			continue
		}
		u.answers.Store(c)
		stop := context.AfterFunc(ctx, func() { c.Close() })
		var e wire.Encoder
		e.Bytes(u.secret.Load().([]byte))
		e.Uint(incarnation)
		err = c.send("AGENT", []byte("AWAIT"), e.Buf)
		u.awaiting.Again() // the node before may have had an answer
		for err == nil && u.outbox.Incarnation() == incarnation {
			var message []byte
			if message, err = c.receive(); err == nil {
				d := wire.Decoder{Buf: message}
				number, reply := d.Uint(), d.Bytes()
				if err = d.Err; err == nil {
					u.awaiting.Hear(number, reply)
				}
			}
		}
		if !stop() {
			err = nil // this says nothing about the node
		}
		u.agent.drop(c, err)
		for hasCode(err, "FORGOTTEN") && u.outbox.Incarnation() == incarnation && ctx.Err() == nil {
			sleep(ctx, checkInterval) // the next client registers this agent
		}
		if err != nil && isAnswer(err) {
			sleep(ctx, checkInterval)
		}
	}
}
