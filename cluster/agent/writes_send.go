package agent

import (
	"cmp"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

// writes is the state of a user's writes beside the outbox.
type writes struct {
	wake     chan struct{}
	answered atomic.Int64          // Unix nanoseconds: when the cluster last answered a batch or a registration
	doubted  atomic.Bool           // a write has failed since: see keepWriting
	recheck  atomic.Bool           // sendWrites has to ask whether the registration still holds
	stuck    atomic.Pointer[error] // why writes cannot run; nil if they can

	forgotten atomic.Bool   // a node has said that the registration no longer holds
	pause     atomic.Int64  // a backoff
	landed    chan struct{} // gets an element for each batch that was sent in the background

	// Only sendWrites uses these.
	registeredIn string // the cluster that gave the outbox its incarnation
	flying       int    // batches in the background, as far as landed has been read
}

// sendWrites sends what is in the outbox. As at a node, batches overlap only if the overlap rule says so.
func (u *User) sendWrites() {
	w := &u.writes
	var memory []byte
	var delay outbox.Delay
	if u.own {
		u.registerEarly()
	}
	for {
		select {
		case <-w.wake:
		case <-u.ctx.Done():
			return
		}
		for u.ctx.Err() == nil && u.outbox.WakeAt(1) > 0 {
			if w.forgotten.Load() {
				w.land(0) // Register would give the others up as uncertain, though they have not run either
				w.forgotten.Store(false)
				u.outbox.Register(0)
			}
			recheck := w.recheck.Swap(false)
			if recheck || !u.outbox.Registered() {
				w.land(0)
				u.register()
				continue
			}
			limit := u.agent.nodes.plan().Batches()
			delay.WaitAtMost(limit.Linger, u.outbox.WakeAt, w.wake)
			c := u.connForWrites()
			if c == nil {
				continue
			}
			b := u.outbox.Take(u.agent.batchBytes(), &memory)
			if b.ID == 0 {
				u.put(c)
				break
			}
			message := agentproto.Write{Secret: u.secret, Again: b.Again, Section: b.Section}.Encode()
			if room := b.Room(limit.Window); room > 0 {
				w.flying++
				u.agent.wg.Go(func() {
					u.send(c, b, message)
					w.landed <- struct{}{}
					notify(w.wake) // what a node has left out of the batch waits again
				})
				w.land(room)
				continue
			}
			start := time.Now()
			delay = outbox.Delay{}
			ran := u.send(c, b, message)
			waiting := u.outbox.WakeAt(1)
			if ran && !isSaturated(b, waiting) {
				delay.Answered(b.Senders()+waiting, start)
			}
		}
	}
}

// isSaturated reports whether the batch after b, for which so many groups wait, would gain little from more. The senders of b may
// then be throttled, so it must not wait for their return.
func isSaturated(b outbox.Batch, waiting int) bool {
	const manyRequests = 2048
	return b.Count >= manyRequests || len(b.Requests) >= maxBatchBytes/2 && waiting >= b.Groups()
}

// registerEarly spares the first write of a new agent the round trips of the registration. If it fails, that write tries again.
func (u *User) registerEarly() {
	if _, err := u.agent.nodes.wait(u.ctx); err == nil && u.LoggedIn() {
		u.register()
	}
}

// land waits until at most so many batches are left in the background.
func (w *writes) land(left int) {
	for ; w.flying > left; w.flying-- {
		<-w.landed
	}
}

// connForWrites returns a connection to the cluster that the user is registered in, or nil if sendWrites has to start over.
// It comes before the batch, because a request in a batch counts as sent: it would end as uncertain while there is no node.
func (u *User) connForWrites() *conn {
	c, err := u.take(u.ctx)
	if err != nil {
		u.outbox.GiveUp(0, err)
		return nil
	}
	w := &u.writes
	w.registeredIn = cmp.Or(w.registeredIn, c.cluster)
	if w.registeredIn != c.cluster {
		// An incarnation is a log index of one cluster. Requests that the old one may have run end as uncertain.
		u.put(c)
		u.outbox.Register(0)
		return nil
	}
	return c
}

// refusalsByID is the protocol from which a node does not refuse a resent request that may have run.
const refusalsByID = 4

// send sends the message of a batch, and reports whether the requests have run. If not, they wait again or have an error.
func (u *User) send(c *conn, b outbox.Batch, message []byte) bool {
	isOld := c.welcome.Protocol < refusalsByID
	var answer []byte
	err := u.use(u.ctx, c, question(agentproto.NameWrite, message, &answer))
	switch {
	case err == nil:
		u.writes.pause.Store(0)
		u.writes.stuck.Store(nil)
		u.writes.answered.Store(time.Now().UnixNano())
		got, _ := agentproto.DecodeWriteAnswer(answer) // the replies before a malformed field still count
		if b.Again && isOld {
			doubtDenials(got.Replies)
		}
		u.outbox.Answered(b, outbox.Answer{Replies: got.Replies, Fates: got.Outcomes})
		if got.HasPlan {
			u.agent.nodes.notePlan(c.node, got.Plan)
		}
		return true
	case isBroken(err), errcode.Has(err, "UNCERTAIN"):
	case base.IsUnstorable(err):
		u.outbox.NotRun(b.ID, err)
	case errcode.Has(err, "CLUSTERDOWN"): // another node may still run them, or the same one later
		u.outbox.NotRun(b.ID, nil)
	case errcode.Has(err, "FORGOTTEN"):
		u.outbox.NotRun(b.ID, nil)
		u.writes.forgotten.Store(true)
	default: // the batch is at fault, and would hold up all others
		u.outbox.GiveUp(b.ID, err)
		return false
	}
	pause := backoff(u.writes.pause.Load())
	pause.wait(u.ctx, c.node)
	u.writes.pause.Store(int64(pause))
	u.outbox.Resend(b.ID)
	return false
}

// register makes the cluster keep the replies to this user's requests. It tries once. A cluster that knows the user's secret
// answers with the same incarnation.
func (u *User) register() {
	begun := time.Now()
	_, err := u.pooled(u.ctx, func(c *conn) error {
		answer, err := c.ask(agentproto.NameRegister, u.identity())
		if err != nil {
			return err
		}
		number, err := agentproto.DecodeNumber(answer)
		incarnation := uint64(number)
		if err != nil || incarnation == 0 {
			return wire.ErrMalformed
		}
		if incarnation != u.outbox.Incarnation() || c.cluster != u.writes.registeredIn {
			u.writes.registeredIn = c.cluster
			u.writes.answered.Store(time.Now().UnixNano())
			u.outbox.Register(incarnation)
			notify(u.blocking.wake)
		}
		return nil
	})
	if err == nil {
		return
	}
	if err != outbox.ErrNoLeader && !u.outbox.Registered() {
		u.outbox.Refuse(begun, err) // the user may not log in any more, there are too many agents, or there is no node
	}
	u.agent.limitedLog.Warn("registration failed; retrying", "user", u.name, "error", err)
	ctxtime.Sleep(u.ctx, slowAnswer)
}

// keepWriting sends a write without an effect when the user has been quiet, because the cluster would forget its registration
// and with it its watched keys. It does so too after a write has failed, and the outcome decides whether the agent is ready.
func (u *User) keepWriting() {
	w := &u.writes
	if !u.LoggedIn() {
		return
	}
	doubted := w.doubted.Swap(false)
	quiet := u.outbox.Registered() && time.Since(time.Unix(0, w.answered.Load())) >= renewInterval
	if !doubted && !quiet {
		return
	}
	// After a rollback, a node before protocol 2 does not say that it has forgotten the agent.
	w.recheck.Store(doubted)
	nothing := fsm.Call{Args: respconn.Args("UNAWAIT", "0")} // no client has this number
	_, err := u.Write(u.ctx, []fsm.Request{{Calls: []fsm.Call{nothing}}}, 0)
	if err == nil || base.IsUnstorable(err) { // reads go on with full disks, and no other agent could do better
		w.stuck.Store(nil)
	} else {
		w.stuck.Store(&err)
	}
	if err != nil {
		w.doubted.Store(true)
		ctxtime.Sleep(u.ctx, idleInterval)
	}
}
