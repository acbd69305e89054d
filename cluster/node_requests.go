package cluster

import (
	"context"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Committed returns the index of an entry that is committed, or 0. See [readindex.Index.Committed].
func (n *Node) Committed(ctx context.Context) uint64 { return n.index.Committed(ctx) }

// Read runs commands on a state that includes every write acknowledged before the call. See [read.Reader.Read], and
// [fsm.ScopeOf] for the limit.
func (n *Node) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return n.reader.Read(ctx, calls, fsm.ScopeOf(limit))
}

// ReadIndexed is Read with the index of the state. See [read.Reader.ReadIndexed].
func (n *Node) ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error) {
	return n.reader.ReadIndexed(ctx, calls, fsm.ScopeOf(limit))
}

// Overlaps returns the round trip that commands depend on, and whether a connection should have several batches on their way.
func (n *Node) Overlaps() (time.Duration, bool) {
	plan, chains := n.OverlapPlan()
	return plan.Trip, plan.Distant && chains
}

// OverlapPlan returns how much overlaps at present, and whether the cluster version has chains.
func (n *Node) OverlapPlan() (plan overlap.Plan, chains bool) {
	return n.distance.Plan(), n.machine.Version() >= fsm.VersionChains
}

// Chain returns [outbox.Chain.Send] of a new chain. The cluster version must have chains: see OverlapPlan.
func (n *Node) Chain(ctx context.Context) func([]fsm.Request, func([]fsm.Reply, error)) bool {
	return n.outbox.NewChain(ctx).Send
}

// ReadLocal runs commands on this node's copy as it is, at this node's clock. See [read.Reader.ReadLocal].
func (n *Node) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return n.reader.ReadLocal(ctx, calls, fsm.ScopeOf(limit))
}

// Users returns the users that ACL SETUSER has made. See [read.Reader.Users].
func (n *Node) Users() *fsm.Users { return n.reader.Users() }

// LearnUsers asks the leader for the users. See [read.Reader.LearnUsers].
func (n *Node) LearnUsers(ctx context.Context) (caughtUp bool, err error) {
	return n.reader.LearnUsers(ctx)
}

// Wait returns on which disks every write is that was acknowledged before the call: here is 1 if it is on that of this
// node, and others is the number of other voters. See [read.Reader.Wait].
func (n *Node) Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error) {
	return n.reader.Wait(ctx, wantHere, wantOthers)
}

// Settle returns when every node that this one has a link to has applied all writes acknowledged before the call. See
// [read.Reader.Settle].
func (n *Node) Settle(ctx context.Context) error { return n.reader.Settle(ctx) }

// Write replicates a group of requests in one log entry, and returns one reply to each, in order. See
// [write.Writer.Write].
func (n *Node) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	return n.writer.Write(ctx, group, limit)
}

// SplitTouches returns how many of the first requests of a client's pipeline belong together, at least one, and whether
// they need the log according to this node's copy. See [write.Writer.SplitTouches].
func (n *Node) SplitTouches(group []fsm.Request, limit int) (count int, logged bool) {
	return n.writer.SplitTouches(group, limit)
}

// Await runs a command such as BLPOP: see outbox.Awaiting.
func (n *Node) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	return n.waiters.Await(ctx, number, call)
}

// CheckBlocking returns an error if a member does not know commands such as BLPOP, because it has an older version. See
// [blocking.Waiters.CheckBlocking].
func (n *Node) CheckBlocking() error { return n.waiters.CheckBlocking() }

// Broadcast hands a message to the listeners of all nodes, including this one, and returns the answers that come in time.
// See [broadcast.Broadcaster.Broadcast].
func (n *Node) Broadcast(ctx context.Context, message []byte) (answers [][]byte) {
	return n.broadcasts.Broadcast(ctx, message)
}

// BroadcastEach is like Broadcast for several messages. See [broadcast.Broadcaster.BroadcastEach].
func (n *Node) BroadcastEach(ctx context.Context, first status.Position, messages [][]byte) (answers [][][]byte) {
	return n.broadcasts.BroadcastEach(ctx, first, messages)
}

// AwaitChanged returns when the listener has heard of the changes of every write that this node has answered. See
// [read.Reader.AwaitChanged].
func (n *Node) AwaitChanged(ctx context.Context) error {
	return n.reader.AwaitChanged(ctx, n.agents.Answered())
}
