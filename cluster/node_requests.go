package cluster

import (
	"context"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Committed returns the index of a committed entry whose changes every later read sees, or 0 if none is known. See
// [readindex.Index.Committed].
func (n *Node) Committed(ctx context.Context) uint64 { return n.index.Committed(ctx) }

// Read runs read-only commands on a state that includes every write acknowledged before the call. It stops once the
// replies have reached limit bytes. A limit of math.MaxInt means that the commands are a transaction: see [fsm.ScopeOf]
// and [read.Reader.Read].
func (n *Node) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return n.reader.Read(ctx, calls, fsm.ScopeOf(limit))
}

// ReadIndexed is like Read, and also returns the log index of the state that the commands have seen, or 0 if that is
// unknown. See [read.Reader.ReadIndexed].
func (n *Node) ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error) {
	return n.reader.ReadIndexed(ctx, calls, fsm.ScopeOf(limit))
}

// Overlaps returns the round-trip time to the leader (at the leader, to its nearest quorum), and whether a connection
// should keep several command batches in flight.
func (n *Node) Overlaps() (time.Duration, bool) {
	plan, chains := n.OverlapPlan()
	return plan.Trip, plan.Distant && chains
}

// OverlapPlan returns the current decision on how many messages may be in flight, and whether the cluster version
// supports Chain.
func (n *Node) OverlapPlan() (plan overlap.Plan, chains bool) {
	return n.distance.Plan(), n.machine.Version() >= fsm.VersionChains
}

// Chain returns a function with which one connection submits ordered groups of requests without waiting for earlier
// replies: see [outbox.Chain.Send]. The cluster version must support chains, which OverlapPlan reports.
func (n *Node) Chain(ctx context.Context) func([]fsm.Request, func([]fsm.Reply, error)) bool {
	return n.outbox.NewChain(ctx).Send
}

// ReadLocal runs read-only commands on this node's copy, which may be stale, without asking another node. See
// [read.Reader.ReadLocal].
func (n *Node) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return n.reader.ReadLocal(ctx, calls, fsm.ScopeOf(limit))
}

// Users returns the current ACL users, as defined by ACL SETUSER. See [read.Reader.Users].
func (n *Node) Users() *fsm.Users { return n.reader.Users() }

// LearnUsers fetches the ACL users from the leader, so that Users reflects every change acknowledged before the call.
// See [read.Reader.LearnUsers].
func (n *Node) LearnUsers(ctx context.Context) (caughtUp bool, err error) {
	return n.reader.LearnUsers(ctx)
}

// Wait counts the disks that hold every write acknowledged before the call: here is 1 if this node's disk does, and
// others is the number of other voters whose disks do. It returns when the counts reach wantHere and wantOthers, or
// when ctx ends. See [read.Reader.Wait].
func (n *Node) Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error) {
	return n.reader.Wait(ctx, wantHere, wantOthers)
}

// Settle returns when every node that this one has a link to has applied all writes acknowledged before the call. See
// [read.Reader.Settle].
func (n *Node) Settle(ctx context.Context) error { return n.reader.Settle(ctx) }

// Write replicates a group of requests in one log entry, and returns their replies in order. It may run only the first
// requests, for example if the replies would exceed limit bytes. See [write.Writer.Write].
func (n *Node) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	return n.writer.Write(ctx, group, limit)
}

// SplitTouches returns how many leading requests of a client's pipeline should run together, at least one, and whether
// this node's copy shows that they need the log. Reads and redundant TTL extensions (touches) do not. See
// [write.Writer.SplitTouches].
func (n *Node) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return n.writer.SplitTouches(group, limit)
}

// Await runs a blocking command such as BLPOP, and waits for its reply. number identifies the blocked command, and must
// be new for each call. See [outbox.Awaiting.Await].
func (n *Node) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	return n.waiters.Await(ctx, number, call)
}

// CheckBlocking returns an error if the cluster version is too old for blocking commands such as BLPOP. See
// [blocking.Waiters.CheckBlocking].
func (n *Node) CheckBlocking() error { return n.waiters.CheckBlocking() }

// Broadcast passes a question to the Listener of every node in reach, including this one, and returns the answers that
// arrive in time. See [broadcast.Broadcaster.Broadcast].
func (n *Node) Broadcast(ctx context.Context, message []byte) (answers [][]byte) {
	return n.broadcasts.Broadcast(ctx, message)
}

// BroadcastEach publishes messages, which the Listener of every node either receives or is told that it has missed. first
// is the source and sequence number of the first message if an agent has numbered them, and otherwise zero. See
// [broadcast.Broadcaster.BroadcastEach].
func (n *Node) BroadcastEach(ctx context.Context, first status.Position, messages [][]byte) (answers [][][]byte, err error) {
	return n.broadcasts.BroadcastEach(ctx, first, messages)
}

// AwaitChanged waits until the Listener has been told of the key changes of every write that this node has answered.
// See [read.Reader.AwaitChanged].
func (n *Node) AwaitChanged(ctx context.Context) error {
	return n.reader.AwaitChanged(ctx, n.agents.Answered())
}

// CatchUp waits until the Listener has been told of every write and publication acknowledged before the call. It returns
// a log index up to which the Listener has had all events, or 0. See [read.Reader.CatchUp] and
// [broadcast.Broadcaster.CatchUp].
func (n *Node) CatchUp(ctx context.Context) (index uint64, err error) {
	index, err = n.reader.CatchUp(ctx)
	if err != nil {
		return 0, err
	}
	return index, n.broadcasts.CatchUp(ctx)
}

// KnowsPast reports whether the Listener has been told of every recent publication from before this process started.
func (n *Node) KnowsPast() bool { return n.broadcasts.KnowsPast() }

// Replays reports whether this node has committed entries left to apply. It may read the log from disk.
func (n *Node) Replays() bool {
	r := n.group.Raft()
	return r != nil && n.replica.LastCommand(r) > n.machine.Index()
}
