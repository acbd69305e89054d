package outbox

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"strconv"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
	"holdfast/internal/jitter"
)

// Awaiting tracks the clients of one node or agent that are blocked in a command such as BLPOP. Each blocked command
// has a number, under which the internal command AWAIT registers it in the replicated state machine. The owner must
// pass the state machine's replies for blocked clients to Hear.
type Awaiting struct {
	// Write replicates one command through the log, and returns its reply.
	Write func(ctx context.Context, call fsm.Call) (fsm.Reply, error)

	// Received frees the answer that the state machine retains for a client that has got it: see Outbox.Received.
	Received func(number uint64, answer fsm.Reply)

	mu      sync.Mutex
	clients map[uint64]chan fsm.Reply
}

// recheckInterval is how often a blocked client repeats its AWAIT, in case its reply was lost, as when a node restores
// a snapshot or an agent's connection breaks. Repeating loses neither its place in the queue nor an element, because
// this is well below replyRetention.
const recheckInterval = 10 * time.Second

// replyRetention is how long the state machine retains an answer at least. A client that has been out of touch with the
// cluster for that long cannot know whether it has missed one.
const replyRetention = time.Duration(fsm.ReplyRetention) * time.Millisecond

// Hear delivers a reply to the blocked client with the given number. It does not block, and tolerates duplicates and
// clients that have gone.
func (a *Awaiting) Hear(number uint64, reply fsm.Reply) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if client := a.clients[number]; client != nil {
		select {
		case client <- reply:
		default:
		}
	}
}

// Again makes every blocked client repeat its AWAIT at once. Call it when their replies may have been missed.
func (a *Awaiting) Again() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, client := range a.clients {
		select {
		case client <- fsm.Dropped:
		default:
		}
	}
}

// Await runs a blocking command such as BLPOP, and returns its reply once it is served or its timeout expires. If ctx
// ends first, Await returns the element that the command has already taken, or else the cause of ctx, or ErrUncertain
// if it cannot learn which applies. number identifies the blocked command, and must be new for each call.
func (a *Awaiting) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	answer := make(chan fsm.Reply, 1)
	a.mu.Lock()
	if a.clients == nil {
		a.clients = map[uint64]chan fsm.Reply{}
	}
	a.clients[number] = answer
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		delete(a.clients, number)
		a.mu.Unlock()
	}()
	graceful, endGrace := ctxtime.WithEOFGrace(ctx)
	defer endGrace()
	sending, endSending := untilSent(graceful)
	defer endSending()
	id := strconv.AppendUint(nil, number, 10)
	begun, waits := time.Now(), false // waits is true once the client may be registered in the state machine
	var unserved time.Time            // the last time at which the state machine has had the client waiting
	for {
		asked := time.Now()
		command := append([][]byte{[]byte("AWAIT"), id}, fsm.TimeLeft(call.Args, fsm.Millis(asked.Sub(begun).Milliseconds()))...)
		reply, err := a.Write(sending, fsm.Call{DB: call.DB, Args: command})
		if waits && reply.IsError() {
			// A node may have refused the repeated AWAIT without running it. The client is then still registered as
			// blocked, so remove it.
			return a.leaveWith(ctx, id, reply, nil)
		}
		if err == nil && string(reply) != string(fsm.Waiting) {
			if waits {
				a.confirm(number, reply)
			}
			return reply, nil
		}
		waits = waits || err == nil || err == ErrUncertain
		switch {
		case err == nil && !unserved.IsZero() && time.Since(unserved) >= replyRetention:
			return a.leaveWith(ctx, id, nil, ErrUncertain)
		case err == nil:
			unserved = asked
		case err == ErrNoRoom && ctx.Err() == nil && timeLeft(call, time.Since(begun)) > 0:
			a.Hear(number, fsm.Dropped) // ask again at once, unless the answer has arrived meanwhile
		case err == ErrNoRoom && ctx.Err() == nil:
			return a.leaveWith(ctx, id, fsm.NilArray, nil)
		case waits && ctx.Err() != nil && (err != ErrUncertain || hasGone(ctx)):
			return a.leaveAfterCancel(ctx, id)
		case waits:
			go a.leave(ctx, id)
			return nil, asUncertain(err) // an earlier AWAIT may already have taken an element
		default:
			return nil, cmp.Or(context.Cause(ctx), err)
		}
		select {
		case reply := <-answer:
			if string(reply) != string(fsm.Dropped) {
				a.confirm(number, reply)
				return reply, nil
			}
		case <-time.After(nextCheck(call, time.Since(begun))):
		case <-ctx.Done():
			return a.leaveAfterCancel(ctx, id)
		}
	}
}

// confirm frees the retained answer of a client that has no AWAIT in flight and sends no further one. Such an AWAIT would
// take a second element.
func (a *Awaiting) confirm(number uint64, answer fsm.Reply) {
	if !answer.IsExpendable() {
		a.Received(number, answer)
	}
}

// untilSent returns the context for replicating a blocking command. When ctx ends, a write that was not sent yet is
// dropped. A write that was sent is awaited unless the client has disconnected, because its reply is the only record of
// an element that the command may have popped without blocking.
func untilSent(ctx context.Context) (_ context.Context, stop func()) {
	sending, end := context.WithCancelCause(context.WithoutCancel(ctx))
	unwatch := context.AfterFunc(ctx, func() {
		if hasGone(ctx) {
			end(context.Cause(ctx))
			return
		}
		end(io.EOF) // the cause io.EOF makes Outbox.abandon keep a write that was already sent
	})
	return sending, func() {
		unwatch()
		end(nil)
	}
}

// hasGone reports whether ctx ended because its client closed the connection, or at least its sending side.
func hasGone(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return cause == context.Canceled || errors.Is(cause, io.EOF)
}

// timeoutGrace is how long after its command's timeout a blocked client repeats its AWAIT, in case the timeout reply
// was lost.
const timeoutGrace = 250 * time.Millisecond

// nextCheck returns the delay until a blocked client repeats its AWAIT, given how long it has already waited.
func nextCheck(call fsm.Call, waited time.Duration) time.Duration {
	left := timeLeft(call, waited)
	if left > recheckInterval.Milliseconds() {
		return recheckInterval
	}
	return time.Duration(max(left, 0))*time.Millisecond + timeoutGrace
}

// timeLeft returns the milliseconds until a blocking command times out, given how long it has already waited.
func timeLeft(call fsm.Call, waited time.Duration) int64 {
	timeout, err := fsm.WaitingTime(call.Args)
	if err != nil || timeout == 0 {
		return math.MaxInt64
	}
	return int64(timeout) - waited.Milliseconds()
}

// leaveWith calls leave, and returns the given reply and error unless the client was served or that is unknown.
func (a *Awaiting) leaveWith(ctx context.Context, id []byte, reply fsm.Reply, why error) (fsm.Reply, error) {
	served, err := a.leave(ctx, id)
	if served != nil || err != nil {
		return served, err
	}
	return reply, why
}

// leaveTimeout is how long a disconnected blocked client keeps its connection slot at the server while its removal is
// replicated.
const leaveTimeout = time.Second

// leaveAfterCancel calls leave for a blocked client whose ctx has ended. It returns the reply if the client was served
// just before, and otherwise an error. If the cause of ctx is io.EOF, the client may have disconnected, so it waits at
// most leaveTimeout.
func (a *Awaiting) leaveAfterCancel(ctx context.Context, id []byte) (fsm.Reply, error) {
	if !errors.Is(context.Cause(ctx), io.EOF) {
		return a.leaveWith(ctx, id, nil, context.Cause(ctx))
	}
	left := make(chan fsm.Reply, 1)
	go func() {
		reply, _ := a.leave(ctx, id)
		left <- reply
	}()
	select {
	case reply := <-left:
		if reply != nil {
			return reply, nil
		}
	case <-time.After(leaveTimeout):
	}
	return nil, context.Cause(ctx)
}

// leave removes a blocked client from the state machine with UNAWAIT. It returns the reply if the client was served
// just before, and ErrUncertain if that is unknown. While the cluster accepts no writes, leave keeps retrying in the
// background; otherwise the next element would go to a client that has gone.
func (a *Awaiting) leave(ctx context.Context, id []byte) (served fsm.Reply, err error) {
	return a.tryLeave(ctx, id, &jitter.Backoff{Min: 100 * time.Millisecond, Max: time.Second})
}

// tryLeave makes one attempt for leave. The pause before the next counts from the beginning of this one, so a write
// that has waited out its timeout is replaced at once, and is in place when the cluster returns.
func (a *Awaiting) tryLeave(ctx context.Context, id []byte, pause *jitter.Backoff) (served fsm.Reply, err error) {
	next := time.Now().Add(pause.Next())
	reply, err := a.Write(context.WithoutCancel(ctx), fsm.Call{Args: [][]byte{[]byte("UNAWAIT"), id}})
	if err != ErrClosed && errcode.Has(err, "CLUSTERDOWN", "UNCERTAIN") {
		time.AfterFunc(time.Until(next), func() { a.tryLeave(ctx, id, pause) })
	}
	switch {
	case err != nil:
		return nil, ErrUncertain
	case string(reply) == string(fsm.OK) || reply.IsError():
		return nil, nil
	}
	return reply, nil
}
