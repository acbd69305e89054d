// Package write is the half of a write that runs at the client's node. It puts requests into the outbox, which gives
// them ids and keeps them until they are answered, and forwards them to the leader in batches. Package propose is the
// leader's half.
package write

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/propose"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// Writer replicates the requests of this node's clients.
type Writer struct {
	Deps
	relay     *relay
	forwarder *forwarder
}

// Deps is what a Writer is given.
type Deps struct {
	*base.Env
	Bus      *bus.Bus
	Peers    *bus.Peers
	Leader   *route.Leader
	Distance *route.Distance
	Replica  *replica.Replica
	Versions *version.Tracker
	Clocks   *clock.Clock
	Proposer *propose.Proposer
	Index    *readindex.Index
	Reader   Reader
	Machine  *fsm.Machine
	Outbox   *outbox.Outbox

	// Settings, which cluster.Config describes.
	MaxEntryBytes int
}

// Reader answers the requests that need no entry.
type Reader interface {
	Read(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error)
	ReadGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)
}

// New returns a Writer, and registers its messages with the bus.
func New(deps Deps) *Writer {
	w := &Writer{Deps: deps, relay: &relay{routes: &deps.Routes, waiting: map[requestID]*relayed{}}}
	w.forwarder = &forwarder{Deps: &w.Deps, relay: w.relay, wake: base.NewSignal()}
	w.Peers.OnLinkUp(func(*bus.Link) { w.forwarder.wake.Send() })
	w.Leader.OnChange(w.resend)
	go w.expireRequests() // also before this node is a member
	w.Bus.Register(rpc.Registered, bus.Queued, w.handleRegistered)
	w.Bus.Register(rpc.Register, bus.Waits, w.handleRegister)
	return w
}

// Start registers this process with the leader, and begins to forward its requests.
func (w *Writer) Start() {
	go w.forwarder.run()
	go w.writeAccessTimes()
	go w.register()
}

// resend gives a new leader all requests that have no answer. They keep their ids, so each is still applied once.
func (w *Writer) resend() {
	w.forwarder.reset()
	w.Outbox.Resend(0)
	w.Proposer.Notify() // also at a former leader, which refuses the batches that wait
	w.forwarder.wake.Send()
}

// Write replicates a group of requests in one log entry, and returns one reply to each, in order. Reads may
// stand between the writes. Each sees the writes before it, and none behind it.
//
// If the replies would have more than limit bytes, Write runs only the first requests, at least one. It
// may do so for other reasons as well: see fsm.SplitReads. An error holds for the whole group: after
// ErrUncertain, each request may or may not have run; after any other error, none has run. Write keeps
// no reference to the group.
func (w *Writer) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	replies, err := w.AnswerWithoutLog(ctx, group, limit)
	if err != nil || len(replies) > 0 {
		return replies, err
	}
	count, refusal, err := w.Screen(ctx, group, false)
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return []fsm.Reply{refusal}, nil
	}
	// While this node catches up, a thread of low priority has the lock of the machine most of the time.
	length, replyBytes := w.Machine.GroupLength(group[:count], limit, !w.Replica.Behind(w.Machine.Index()))
	if length > 1 && replyBytes > 2*limit && group[length-1].Read {
		length-- // every node would hold its long reply
	}
	reads, logged := fsm.SplitReads(group[:length], w.Versions.Current())
	if len(reads) > 0 {
		return w.Reader.Read(ctx, reads, fsm.ReadScope{Bytes: limit})
	}
	replies, err = w.Outbox.Write(ctx, logged, replyBytes)
	if err == outbox.ErrNoLeader && w.Replica.Forming() {
		err = base.ErrNotFormed
	}
	return replies, err
}

// Submit passes a batch of an agent to a leader, behind all that it has passed before. numbers are those of its requests. done is
// called once, and must not block.
func (w *Writer) Submit(leader string, batch outbox.Batch, numbers []uint64, done func(outbox.Answer, error)) {
	if leader == w.NodeID {
		w.Proposer.Submit(batch, done)
	} else if l := w.Peers.Link(leader); l != nil {
		w.relay.send(l, batch, numbers, done)
	} else {
		done(outbox.Answer{}, outbox.ErrNoLeader)
	}
}

// Applied answers the requests that wait at this node from the results of an entry.
func (w *Writer) Applied(index uint64, results []fsm.Result) {
	w.Outbox.Applied(index, results, nil)
	w.relay.applied(index, results)
	w.Distance.NoteApplied(len(results))
}

// AnswerWithoutLog answers the first requests of a group as reads: as many as only read, or give a key time that it has already
// by the policy touch. The order of the requests stays, because the others run after them. If this node's copy says that one
// of them needs the log, as an ordinary SET does, it answers none.
func (w *Writer) AnswerWithoutLog(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if !w.Machine.AnswersTouches(w.Clocks.Now, group, limit) {
		return nil, nil
	}
	replies, err := w.Reader.ReadGroup(ctx, group, limit)
	w.Routes.Add(routes.TouchRead, len(group), len(replies))
	return replies, err
}

// SplitTouches returns how many of the first requests of a client's pipeline belong together, at least one, and whether they
// need the log according to this node's copy. If not, Read answers them.
func (w *Writer) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return w.Machine.SplitTouches(w.Clocks.Now, group, limit)
}

// Screen keeps commands that are too new for the cluster version out of the log. It returns how many of the first requests may
// enter it, or else the reply to the first. logsReads says whether those that only read would enter it too. The error is
// ErrNoLeader if this node cannot tell. That must not become a reply, because a request that is sent again may have run.
func (w *Writer) Screen(ctx context.Context, group []fsm.Request, logsReads bool) (count int, refusal fsm.Reply, err error) {
	v := w.Versions.Current()
	for i, r := range group {
		if r.Read && !logsReads {
			continue
		}
		err := fsm.CheckRequest(r, v)
		if err != nil && i > 0 {
			return i, nil, nil
		}
		if err != nil && fsm.CheckRequest(r, fsm.LatestVersion) == nil { // this node may not have applied the rise yet
			if err := w.Index.CatchUp(ctx); err != nil {
				return 0, nil, outbox.ErrNoLeader
			}
			v = w.Versions.Current()
			err = fsm.CheckRequest(r, v)
		}
		if err != nil {
			return 0, fsm.ErrorReply(err), nil
		}
	}
	return len(group), nil, nil
}

// WriteCommand has the keyspace run one command of this node, and states its fate if the call asks for it.
func (w *Writer) WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := w.Outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}, Fate: call.Fate}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// Wake wakes the goroutine that sends what is in the outbox: at the leader the proposer,
// elsewhere the forwarder.
func (w *Writer) Wake() {
	if w.Leader.IsSelf() {
		w.Proposer.Notify()
	} else {
		w.forwarder.wake.Send()
	}
}

// expireRequests gives up requests that have waited too long.
func (w *Writer) expireRequests() {
	for {
		select {
		case now := <-tick.Next(max(w.CommitTimeout/100, 10*time.Millisecond)):
			expired := w.Outbox.Expire(now)
			if expired {
				w.forwarder.reset()
				w.forwarder.wake.Send()
			}
		case <-w.Ctx.Done():
			return
		}
	}
}
