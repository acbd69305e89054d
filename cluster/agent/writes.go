package agent

import (
	"cmp"
	"context"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// maxBatchBytes limits what several clients send together. A longer command has a message of its own.
const maxBatchBytes = 1 << 20

// Write replicates a group of requests. Reads between the writes are in the log here, and not beside it as at
// a node: if the node dies after it has applied the group, nobody else could run them at their place. The log
// keeps their replies.
func (u *User) Write(ctx context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	if reads := u.readsAlone(group); len(reads) > 0 {
		return u.Read(ctx, reads, maxReadBytes)
	}
	logged := make([]fsm.Request, 0, len(group))
	for _, r := range group {
		if r.Read && isSlow(r.Calls) {
			break // all nodes would have to run it
		}
		r.Read = false
		logged = append(logged, r)
	}
	return u.outbox.Write(ctx, logged, 0)
}

// readsAlone returns the reads at the beginning of a group if they have to run without the writes behind
// them, because one of them is slow.
func (u *User) readsAlone(group []fsm.Request) (calls []fsm.Call) {
	slow := false
	for _, r := range group {
		if !r.Read {
			break
		}
		slow = slow || isSlow(r.Calls)
		calls = append(calls, r.Calls[0])
	}
	if !slow && len(calls) < len(group) {
		return nil
	}
	return calls
}

func (u *User) wakeWriter() { notify(u.wake) }

// sendWrites sends what is in the outbox: one batch at a time, as a node does.
func (u *User) sendWrites() {
	var memory []byte
	var delay outbox.Delay
	for {
		select {
		case <-u.wake:
		case <-u.ctx.Done():
			return
		}
		for u.ctx.Err() == nil && u.outbox.WakeAt(1) > 0 {
			if !u.outbox.Registered() && !u.register() {
				continue
			}
			delay.Wait(u.outbox.WakeAt, u.wake)
			c := u.connForWrites()
			if c == nil {
				continue
			}
			b := u.outbox.Take(maxBatchBytes, &memory)
			if b.ID == 0 {
				u.put(c)
				break
			}
			start := time.Now()
			if u.send(c, b) {
				delay.Answered(b.Groups()+u.outbox.WakeAt(1), start)
			}
		}
	}
}

// connForWrites returns a connection to the cluster that the user is registered in, or nil if sendWrites has to start over.
// It comes before the batch, because a request in a batch counts as sent: it would end as uncertain while there is no node.
func (u *User) connForWrites() *conn {
	c, err := u.take(u.ctx)
	if err != nil {
		u.outbox.NotRun(0, err)
		if !u.LoggedIn() && u != u.agent.User { // nobody can ask any more whether the requests have run that were sent before
			u.outbox.Register(0)
		}
		sleep(u.ctx, 2*time.Millisecond)
		return nil
	}
	if u.registeredIn = cmp.Or(u.registeredIn, c.cluster); u.registeredIn != c.cluster {
		// An incarnation is a log index of one cluster. Requests that the old one may have run end as uncertain.
		u.put(c)
		u.outbox.Register(0)
		return nil
	}
	return c
}

// send sends a batch, and reports whether the requests have run. If not, they wait again or have an error.
func (u *User) send(c *conn, b outbox.Batch) bool {
	var e wire.Encoder
	e.Bytes(u.secret.Load().([]byte))
	fsm.AppendAgentGroup(&e, b.Again, b.Section)
	answer, err := c.ask("WRITE", e.Buf)
	if !isAnswer(err) {
		u.agent.drop(c, err)
		u.outbox.Resend(b.ID)
		return false
	}
	u.put(c)
	switch {
	case err == nil:
		d := wire.Decoder{Buf: answer}
		u.outbox.Answered(b, outbox.Answer{Replies: fsm.ReadReplies(&d)})
		return true
	case hasCode(err, "UNCERTAIN"):
		u.outbox.Resend(b.ID)
	case hasCode(err, "FORGOTTEN"):
		u.notRun(b, nil)
		u.outbox.Register(0)
	default:
		u.notRun(b, err)
	}
	return false
}

// notRun ends the requests of a batch with an error, unless another node may still run them, or the same one
// later.
func (u *User) notRun(b outbox.Batch, why error) {
	if hasCode(why, "CLUSTERDOWN") && why.Error() != outbox.ErrDiskFull.Error() {
		why = nil
	}
	u.outbox.NotRun(b.ID, why)
	sleep(u.ctx, 2*time.Millisecond)
	u.outbox.Resend(b.ID)
}

// register makes the cluster keep the replies to this user's requests. It tries once.
func (u *User) register() bool {
	secret := newSecret()
	u.secret.Store(secret)
	var e wire.Encoder
	e.Bytes(secret)
	begun := time.Now()
	answer, cluster, err := u.askCluster(u.ctx, "REGISTER", e.Buf)
	d := wire.Decoder{Buf: answer}
	if incarnation := d.Uint(); err == nil && incarnation > 0 {
		u.registeredIn = cluster
		u.outbox.Register(incarnation)
		if c := u.answers.Swap(nil); c != nil {
			c.Close() // it hears the answers for the old one
		}
		return true
	}
	if isAnswer(err) && err.Error() != outbox.ErrNoLeader.Error() {
		u.outbox.Refuse(begun, err) // the user may not log in any more, there are too many agents, or there is no node
	}
	u.agent.limitedLog.Warn("registration failed; retrying", "user", u.name, "error", err)
	sleep(u.ctx, slowAnswer)
	return false
}

// end makes the cluster forget this user's requests.
func (u *User) end(ctx context.Context) {
	if u.outbox.Registered() {
		var e wire.Encoder
		e.Bytes(u.secret.Load().([]byte))
		if _, err := u.ask(ctx, "END", e.Buf); err != nil {
			u.agent.config.Logger.Warn("deregistration failed; the cluster will expire this agent", "error", err)
		}
	}
}
