package outbox

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Awaiting are the clients that wait for an element, as with BLPOP. Each has a number. The keyspace knows them, and
// somebody has to call Hear with its answers.
type Awaiting struct {
	// Write has the keyspace run a command.
	Write func(ctx context.Context, call fsm.Call) (fsm.Reply, error)

	mu      sync.Mutex
	clients map[uint64]chan fsm.Reply
}

// checkWaiting is how often a client asks again. It loses neither its place nor an element by that: the keyspace keeps
// the answers for longer. An answer only gets lost if this node restores a snapshot.
const checkWaiting = 10 * time.Second

// leaveAgain is the time between two attempts to say that a client has gone.
const leaveAgain = 100 * time.Millisecond

// Hear takes an answer. It may come twice, and for a client that has gone.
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

// Again makes all clients ask again.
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

// Await runs a command such as BLPOP, and returns when it has something to return, or when its time is over. If ctx ends
// first, Await returns the element that the command has already taken, or else the cause of ctx, or ErrUncertain if it cannot learn
// which applies. number is new for each call.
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
	begun, waits := time.Now(), false // waits: the keyspace may know the client
	for {
		waited := fsm.Millis(time.Since(begun).Milliseconds())
		command := append([][]byte{[]byte("AWAIT"), id}, fsm.TimeLeft(call.Args, waited)...)
		reply, err := a.Write(sending, fsm.Call{DB: call.DB, Args: command})
		if waits && reply.IsError() { // a node may have refused the question, and then the keyspace still knows the client
			served, err := a.leave(ctx, id)
			if served != nil || err != nil {
				return served, err
			}
		}
		if err == nil && string(reply) != string(fsm.Waiting) {
			return reply, nil
		}
		waits = waits || err == nil || err == ErrUncertain
		switch {
		case err == nil:
		case waits && ctx.Err() != nil && (err != ErrUncertain || hasGone(ctx)):
			return a.leaveInTime(ctx, id)
		case waits:
			go a.leave(ctx, id)
			return nil, asUncertain(err) // it may have been served before
		default:
			return nil, cmp.Or(context.Cause(ctx), err)
		}
		select {
		case reply := <-answer:
			if string(reply) != string(fsm.Dropped) {
				return reply, nil
			}
		case <-time.After(nextCheck(call, time.Since(begun))):
		case <-ctx.Done():
			return a.leaveInTime(ctx, id)
		}
	}
}

// untilSent returns the context for the write of a blocking command. When ctx ends, a write that was not sent is dropped. One that was
// sent is awaited unless the client has gone, because its reply is the only record of an element that the command took at once.
func untilSent(ctx context.Context) (_ context.Context, stop func()) {
	sending, end := context.WithCancelCause(context.WithoutCancel(ctx))
	unwatch := context.AfterFunc(ctx, func() {
		if hasGone(ctx) {
			end(context.Cause(ctx))
			return
		}
		end(io.EOF) // see Outbox.abandon
	})
	return sending, func() {
		unwatch()
		end(nil)
	}
}

// hasGone reports whether ctx has ended because its client's connection has, at least on the sending side.
func hasGone(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return cause == context.Canceled || errors.Is(cause, io.EOF)
}

// overdue is how long after its timeout a client asks again, in case the answer was lost.
const overdue = 250 * time.Millisecond

// nextCheck returns when a client asks again that has waited so far.
func nextCheck(call fsm.Call, waited time.Duration) time.Duration {
	timeout, err := fsm.WaitingTime(call.Args)
	left := int64(timeout) - waited.Milliseconds()
	if err != nil || timeout == 0 || left > checkWaiting.Milliseconds() {
		return checkWaiting
	}
	return time.Duration(max(left, 0))*time.Millisecond + overdue
}

// leaveTime is how long a client that has disconnected holds its place at the server while the keyspace is told.
const leaveTime = time.Second

// leaveInTime is leave. If the cause of ctx is io.EOF, the client may have gone, so it does not wait long for the answer.
func (a *Awaiting) leaveInTime(ctx context.Context, id []byte) (fsm.Reply, error) {
	if !errors.Is(context.Cause(ctx), io.EOF) {
		served, err := a.leave(ctx, id)
		if served != nil {
			return served, nil
		}
		return nil, cmp.Or(err, context.Cause(ctx))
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
	case <-time.After(leaveTime):
	}
	return nil, context.Cause(ctx)
}

// leave ends the waiting of a client. It returns the answer if the client was served just before, and ErrUncertain if that is unknown.
// While the cluster takes no writes, the keyspace hears of it later: otherwise the next element would go to a client that is not there.
func (a *Awaiting) leave(ctx context.Context, id []byte) (served fsm.Reply, err error) {
	reply, err := a.Write(context.WithoutCancel(ctx), fsm.Call{Args: [][]byte{[]byte("UNAWAIT"), id}})
	if err == ErrNoLeader || err == ErrUncertain || err == ErrDiskFull {
		time.AfterFunc(leaveAgain, func() { a.leave(ctx, id) })
	}
	switch {
	case err != nil:
		return nil, ErrUncertain
	case string(reply) == string(fsm.OK) || reply.IsError():
		return nil, nil
	}
	return reply, nil
}
