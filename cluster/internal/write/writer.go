// Package write is the half of a write that runs at the client's node. It puts requests into the outbox, which gives
// them ids and keeps them until they are answered, and at a follower it forwards them to the leader in batches. Package
// propose is the leader's half, and explains the terms request, group and batch.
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
	batchSender *batchSender
	forwarder   *forwarder
}

// Deps holds the dependencies and settings of a Writer.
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

	// MaxEntryBytes is the setting of the same name in cluster.Config.
	MaxEntryBytes int
}

// Reader runs the requests that need no log entry, as linearizable reads. It is implemented by read.Reader.
type Reader interface {
	Read(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error)
	ReadGroup(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)
}

// New returns a Writer, registers its RPC handlers with the bus, and starts timing out pending requests.
func New(deps Deps) *Writer {
	w := &Writer{Deps: deps, batchSender: &batchSender{routes: &deps.Routes, waiting: map[requestID]*inflightBatch{}}}
	w.forwarder = &forwarder{Deps: &w.Deps, batchSender: w.batchSender, wake: base.NewSignal()}
	w.Peers.OnLinkUp(func(*bus.Link) { w.forwarder.wake.Send() })
	w.Leader.OnChange(w.resend)
	go w.expireRequests() // requests must time out even before this node is a member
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

// resend requeues all unanswered requests after a change of leader. They keep their ids, so each is still applied once.
func (w *Writer) resend() {
	w.forwarder.reset()
	w.Outbox.Resend(0)
	w.Proposer.Notify() // needed at a former leader too, whose proposer must refuse its queued batches
	w.forwarder.wake.Send()
}

// Write replicates a group of requests in one log entry, and returns their replies in order. The group may have reads
// between its writes; each read sees the writes before it and none after it. Leading requests that change nothing may
// be answered without the log.
//
// Write may run only the first requests, at least one, and then returns fewer replies. It does so if the replies would
// exceed limit bytes, and for the reasons in fsm.SplitReads, among others. An error applies to the whole group: after
// outbox.ErrUncertain each request may or may not have run, and after any other error none has. Write keeps no
// reference to the group.
func (w *Writer) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	replies, err := w.AnswerWithoutLog(ctx, group, limit)
	if err != nil || len(replies) > 0 {
		return replies, err
	}
	count, refusal, err := w.ScreenVersion(ctx, group, false)
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return []fsm.Reply{refusal}, nil
	}
	// While this node catches up, reply sizes are guessed instead of looked up, because a low-priority thread then
	// holds the state machine's lock most of the time.
	length, replyBytes := w.Machine.GroupLength(group[:count], limit, !w.Replica.Behind(w.Machine.Index()))
	if length > 1 && replyBytes > 2*limit && group[length-1].Read {
		length-- // keep the group's final read out of the log, or every node would hold its long reply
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

// Submit passes an agent's batch to the leader with the given node id, which may be this node, after all batches
// submitted earlier. numbers are the sequence numbers of the batch's requests. done is called once, and must not block;
// it gets outbox.ErrNoLeader if there is no link to the leader.
func (w *Writer) Submit(leader string, batch outbox.Batch, numbers []uint64, done func(outbox.Answer, error)) {
	if leader == w.NodeID {
		w.Proposer.Submit(batch, done)
	} else if l := w.Peers.Link(leader); l != nil {
		w.batchSender.send(l, batch, numbers, done)
	} else {
		done(outbox.Answer{}, outbox.ErrNoLeader)
	}
}

// Applied answers this node's pending requests, and the batches that it has forwarded, from the results of the log
// entry that it has applied at index.
func (w *Writer) Applied(index uint64, results []fsm.Result) {
	w.Outbox.Applied(index, results, nil)
	w.batchSender.applied(index, results)
	w.Distance.NoteApplied(len(results))
}

// AnswerWithoutLog answers the leading requests of a group as linearizable reads, as far as they are reads or redundant
// touches. A touch is a command that extends a TTL; under a touch policy it is redundant if the key already lives long
// enough. Order is preserved, because the caller runs the remaining requests afterwards. It returns no replies if this
// node's copy shows that a request needs the log, as an ordinary SET does.
func (w *Writer) AnswerWithoutLog(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if !w.Machine.AnswersTouches(w.Clocks.Now, group, limit) {
		return nil, nil
	}
	replies, err := w.Reader.ReadGroup(ctx, group, limit)
	w.Routes.Add(routes.TouchRead, len(group), len(replies))
	return replies, err
}

// SplitTouches returns how many leading requests of a client's pipeline should run together, at least one, and whether
// this node's copy shows that they need the log. If they do not, they are reads and redundant TTL extensions (touches),
// which Read can answer.
func (w *Writer) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return w.Machine.SplitTouches(w.Clocks.Now, group, limit)
}

// ScreenVersion keeps commands that are too new for the cluster version out of the log. It returns how many leading
// requests of the group may enter the log; if none may, refusal is the error reply to the first. Read-only requests are
// checked only if logsReads is set.
//
// The error is outbox.ErrNoLeader if this node cannot learn the current cluster version. It must not be turned into a
// reply, because a resent request may already have run.
func (w *Writer) ScreenVersion(ctx context.Context, group []fsm.Request, logsReads bool) (count int, refusal fsm.Reply, err error) {
	v := w.Versions.Current()
	for i, r := range group {
		if r.Read && !logsReads {
			continue
		}
		err := fsm.CheckRequest(r, v)
		if err != nil && i > 0 {
			return i, nil, nil
		}
		if err != nil && fsm.CheckRequest(r, fsm.LatestVersion) == nil {
			// The cluster version may have risen in an entry that this node has not applied yet.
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

// WriteCommand replicates one command that the node itself issues, and returns its reply. It stores the typed outcome
// in call.Fate, unless that is nil.
func (w *Writer) WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := w.Outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}, Fate: call.Fate}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// Wake wakes the goroutine that sends the outbox's requests: the proposer at the leader, and the forwarder elsewhere.
func (w *Writer) Wake() {
	if w.Leader.IsSelf() {
		w.Proposer.Notify()
	} else {
		w.forwarder.wake.Send()
	}
}

// expireRequests periodically gives up requests that have been pending for longer than the commit timeout. It runs
// until the node closes.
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
