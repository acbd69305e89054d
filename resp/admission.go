package resp

import (
	"cmp"
	"math"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/fairqueue"
)

// admission is an agent's backpressure: it bounds the work that the agent has in flight to the nodes, and shares that
// bound fairly among the connections. A node has no admission.
//
// The agent's outbox and the nodes' queues are first come, first served. If a few connections could fill them with a
// flood, every other command would wait behind it, and the agent would run out of memory. The queues therefore have to
// stay short, and a flood has to wait in its senders' sockets.
//
// Before a connection sends a command batch or a transaction, it estimates the cost, and takes a permit for that cost
// from a budget (conn.takePermit). Costs are in bytes, and stand for both memory and the nodes' time: the input, the
// expected replies, commandCost for each command, and a surcharge for slow writes such as scripts. An exhausted budget
// admits its waiters by fair queueing. Meanwhile the connection parses no further input, and reads at most maxAhead
// bytes ahead, so TCP slows its client down.
//
//  1. A batch ends at its connection's share, which shrinks as more connections are busy (throttle.share). Otherwise
//     one round of the fair queue would last as long as a full pipeline of every flooder.
//  2. Interactive connections, which mostly send a little at a time, and bulk connections have separate budgets
//     (throttle.noteRead). A connection counts as bulk until its first small read. Without the classes, an
//     application's shared connection would get a single share among any number of flooders.
//  3. Writes, reads and READONLY reads have separate budgets. Otherwise writes that are stuck in an outage would block
//     reads that can still be answered.
//  4. A permit is released when the Store has answered, before the replies are written. Otherwise clients that do not
//     read would hold the whole budget. Their unread replies shrink all shares instead (conn.holdReplies), which bounds
//     the memory.
//  5. The wait for a permit counts against the commands' commit timeout. If it runs out, they get CLUSTERDOWN and are
//     never sent. Otherwise the waiters of an outage would time out one after the other.
//  6. The surcharge for slow writes rises while the cluster defers them (throttle.noteSends). Otherwise short scripts
//     that run long would fill the queues, although they look cheap.
//  7. Only a few large commands and transactions are read at a time (largeInput). They are in memory before they can
//     ask for a permit, so the permits alone would not bound them.
//
// TestFloodSparesOthers, TestFloodInOutage and TestIdleFloodersHoldNoPermit guard this. See
// docs/internals/replication.md#admission.
type admission struct {
	interactive, bulk class            // the budgets of the two classes of connections: see throttle.noteRead
	large             fairqueue.Budget // memory for large commands and transactions that are being read: see largeInput
	unread            atomic.Int64     // bytes of replies that are being written to clients: see conn.holdReplies
	backlogs          *backlog.Pool
}

// class has the admission budgets for one class of connections, interactive or bulk. Writes, reads and stale (READONLY)
// reads have a budget each, because reads can be served while writes are stuck, and stale reads while there is no
// leader.
type class struct {
	writes, reads, staleReads fairqueue.Budget
	permits                   atomic.Int64 // number of permits that are held or waited for
	slowCost                  atomic.Int64 // current surcharge for each slow write, in bytes: see throttle.noteSends
	initialReplySize          int          // expected bytes per reply, until a connection has had its first reply
}

const (
	writeBudget = 4 << 20 // size of a budget for writes, in bytes: a few messages to a node; with less, deep pipelines lose throughput
	readBudget  = 4 << 20
	largeBudget = 32 << 20

	commandCost = 256 // fixed admission cost of a command, in bytes, on top of its input and its reply
	minSlowCost = 2 << 10

	// totalShare is the cost, in bytes, that the busy connections of a class divide among their command batches. It is
	// enough to keep the budgets full.
	totalShare = 2 * readBudget
	minShare   = 16 << 10

	// unreadPerShare is how many bytes of unread replies count as one busy connection when shares are computed. The
	// unread replies of all clients then grow only with the square root of the number of clients that do not read.
	unreadPerShare = 128 << 10

	// backlogPerShare is how many bytes of all clients' backlogs (see readAhead) count as one busy connection when
	// shares are computed. It keeps command batches small while a flood has taken most of the agent's memory.
	backlogPerShare = 2 << 20

	// smallRead is the length in bytes below which a socket read earns the connection one credit, which keeps it
	// classified as interactive. A read that fills the input buffer spends one credit for each smallRead bytes: see
	// throttle.noteRead.
	smallRead      = firstBuffer / 2
	maxCredit      = 2048
	creditHalfLife = 4 * time.Second
)

func newAdmission(backlogs *backlog.Pool) *admission {
	a := &admission{large: fairqueue.Budget{Limit: largeBudget}, backlogs: backlogs}
	for _, c := range []*class{&a.interactive, &a.bulk} {
		c.writes.Limit = writeBudget
		c.reads.Limit = readBudget
		c.staleReads.Limit = readBudget
		c.slowCost.Store(minSlowCost)
	}
	a.interactive.initialReplySize = 1 << 10
	a.bulk.initialReplySize = 2 * minShare
	return a
}

// throttle is a connection's side of admission: it classifies the connection, and estimates the cost of its commands.
// At a node it never delays anything. Only the connection's goroutine uses it.
type throttle struct {
	admission *admission // the agent's budgets; nil at a node
	pause     *pause

	credit    int       // earned by small reads (see noteRead); the connection counts as interactive while credit is positive, else as bulk
	lastDecay time.Time // when credit was last halved
	replySize int       // expected bytes of each command's reply; 0 before the first reply

	sends *atomic.Int64 // how often the last group with slow writes has been sent: see noteSends
}

// noteRead classifies the connection after a socket read of n bytes; backlog means that the read filled the input
// buffer. A connection earns credit by sending a little at a time, spends it on such full reads, and is interactive
// while it has any. A connection that an application shares among its requests therefore does not compete with
// flooders, however many they are, and can catch up after a failover. Credit decays, or the connections of a pool would
// save up for a long flood.
func (t *throttle) noteRead(n int, backlog bool) {
	switch {
	case t.admission == nil:
	case backlog:
		t.credit = max(t.credit-n/smallRead, 0)
	case n < smallRead:
		if time.Since(t.lastDecay) > creditHalfLife {
			t.credit /= 2
			t.lastDecay = time.Now()
		}
		t.credit = min(t.credit+1, maxCredit)
	}
}

// noteSends adapts the surcharge for slow writes, so that about one log entry's work is in flight. A command's size
// does not reveal its work, but the cluster defers what exceeds an entry, and the outbox then resends the group.
// Resends therefore raise the surcharge, and a group that is sent only once lowers it.
//
// first is the group's first request, and slow the number of its slow writes. The caller must call done when the Store
// has returned.
func (t *throttle) noteSends(first *fsm.Request, slow int) (done func()) {
	if t.admission == nil || slow == 0 {
		return func() {}
	}
	cost := &t.class().slowCost
	paid := cost.Load()
	sends := new(atomic.Int64)
	t.sends = sends
	first.OnSend = func(fsm.RequestID, int) {
		if n := sends.Add(1); n > 1 {
			cost.Store(min(max(cost.Load(), paid*n), writeBudget/4))
		}
	}
	return func() {
		if sends.Load() <= 1 {
			cost.CompareAndSwap(paid, max(paid*3/4, minSlowCost))
		}
	}
}

// discountSend keeps the next resend of the current group from raising the surcharge, because no full entry has caused it.
func (t *throttle) discountSend() {
	if t.sends != nil {
		t.sends.Add(-1)
	}
}

func (t *throttle) noteReplies(replies ...fsm.Reply) {
	t.replySize = max(int(replyBytes(replies))/len(replies), t.replySize/2)
}

func (t *throttle) class() *class {
	if t.credit > 0 {
		return &t.admission.interactive
	}
	return &t.admission.bulk
}

// cost estimates the admission cost of some commands, in bytes, or returns 0 at a node. commands is their number, slow
// the number of slow writes among them, and bytes their size in the input.
func (t *throttle) cost(commands, slow, bytes int) int {
	if t.admission == nil {
		return 0
	}
	class := t.class()
	reply := cmp.Or(t.replySize, class.initialReplySize)
	return bytes + commands*(commandCost+reply) + slow*int(class.slowCost.Load())
}

// share returns the admission cost at which the connection has to end a command batch. It shrinks as more connections
// are busy, and is unlimited at a node.
func (t *throttle) share() int {
	least := minShare * min(1+t.credit, 32)
	switch {
	case t.admission == nil:
		return math.MaxInt / 2
	case t.pause.on.Load():
		// During CLIENT PAUSE, allow only the smallest command batches: paused connections hold no admission permits,
		// so they would not count as busy.
		return least
	}
	busy := t.class().permits.Load() + t.admission.unread.Load()/unreadPerShare + int64(t.admission.backlogs.Used()/backlogPerShare)
	return max(least, totalShare/int(1+busy))
}

// exceeds reports whether commands cost more than the connection's share. The parameters are those of throttle.cost.
func (t *throttle) exceeds(commands, slow, bytes int) bool {
	cost := t.cost(commands, slow, bytes)
	return cost > minShare && cost > t.share()
}

// maxCommands returns how many commands of a batch may be sent together. A batch is split only if it costs more than
// twice the connection's share, as when its replies have turned out to be long, because the remainder takes another
// round trip.
func (t *throttle) maxCommands(b *batch) int {
	each := t.cost(len(b.rows), b.slow, b.bytes) / len(b.rows)
	return max(1, 2*t.share()/max(each, 1))
}

// permit is the part of an admission budget that a command batch or transaction holds while it is in flight. It must be
// released before the replies are written, since the client may not read them.
type permit struct {
	class  *class // the class whose budget was charged; nil at a node, where a permit holds nothing
	budget *fairqueue.Budget
	cost   int
}

// tryPermit takes a permit from the budget for writes, reads or stale reads, if that needs no waiting. Otherwise the
// result only names the budget and the cost to wait for, and must not be released.
func (t *throttle) tryPermit(cost int, write, stale bool) (_ permit, taken bool) {
	if t.admission == nil {
		return permit{}, true
	}
	class := t.class()
	budget := &class.reads
	if write {
		budget = &class.writes
	} else if stale {
		budget = &class.staleReads
	}
	cost = min(cost, budget.Limit/4) // cap the cost, so that one large request leaves room for others
	taken = budget.TryTake(cost)
	if taken {
		class.permits.Add(1)
	}
	return permit{class, budget, cost}, taken
}

func (t permit) release() {
	if t.class != nil {
		t.class.permits.Add(-1)
		t.budget.Give(t.cost)
	}
}

// takePermit waits for an admission permit for some commands; commands, slow and bytes are as for throttle.cost. The
// wait counts against the commands' commit timeout. After an error the commands must not run.
func (c *conn) takePermit(commands, slow, bytes int, write bool) (permit, error) {
	cost := c.throttle.cost(commands, slow, bytes)
	t, taken := c.throttle.tryPermit(cost, write, c.readOnly)
	if taken {
		return t, nil
	}
	if err := c.out.flush(); err != nil { // send the earlier replies first, because the wait may be long
		return permit{}, err
	}
	t.class.permits.Add(1)
	if !c.waits.take(t.budget, t.cost, forStep) {
		t.class.permits.Add(-1)
		return permit{}, errLate
	}
	if now := c.throttle.cost(commands, slow, bytes); now > 2*cost && t.cost == cost {
		// The commands' estimated cost has more than doubled during the wait for the permit, as when slow writes were
		// deferred, so queue again at the new cost.
		t.release()
		return c.takePermit(commands, slow, bytes, write)
	}
	return t, nil
}

// isSlowWrite reports whether a command may keep all nodes busy for much longer than its size suggests.
func (r *row) isSlowWrite() bool { return r.isScripting() || r.Flags&fsm.Write != 0 && !r.MayChain() }
