package resp

import (
	"cmp"
	"math"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/fair"
)

// admission bounds the work that an agent has on its way to the nodes. The queues behind it are first come, first served, so they
// have to stay short. A connection that waits for its turn parses no further input, which leaves a flood in its senders' sockets.
//
// Costs are in bytes, and stand for both memory and the time of the nodes.
type admission struct {
	interactive, bulk class        // see throttle.noteRead
	large             fair.Budget  // see intake
	unread            atomic.Int64 // bytes of replies that are being written: see conn.holdReplies
	backlogs          *backlog.Pool
}

// class has the budgets for one kind of connection. Each path has its own, because reads go on while writes are stuck, and stale
// reads while there is no leader.
type class struct {
	writes, reads, staleReads fair.Budget
	turns                     atomic.Int64 // that are held or waited for
	slowCost                  atomic.Int64 // what a slow write costs in addition: see throttle.noteSends
	firstReply                int          // the size that a new connection's replies are expected to have
}

const (
	writeBudget = 4 << 20 // a few messages to a node; with less, deep pipelines lose throughput
	readBudget  = 4 << 20
	largeBudget = 32 << 20

	commandCost   = 256 // beside its input and its reply
	leastSlowCost = 2 << 10

	// The busy connections of a class divide allShares among their batches, which is enough to keep the budgets full.
	allShares  = 2 * readBudget
	leastShare = 16 << 10

	// unreadPerShare is how many bytes of unread replies count as one busy connection. The replies of all clients that do not read
	// then grow only with the square root of their number.
	unreadPerShare = 128 << 10

	// backlogPerShare is the same for all backlogs. It keeps batches small while a flood has taken most of the agent's memory.
	backlogPerShare = 2 << 20

	smallRead      = firstBuffer / 2 // a shorter read earns one credit, which pays for this much of a backlog
	maxCredit      = 2048
	creditHalfLife = 4 * time.Second
)

func newAdmission(backlogs *backlog.Pool) *admission {
	a := &admission{large: fair.Budget{Limit: largeBudget}, backlogs: backlogs}
	for _, c := range []*class{&a.interactive, &a.bulk} {
		c.writes.Limit = writeBudget
		c.reads.Limit = readBudget
		c.staleReads.Limit = readBudget
		c.slowCost.Store(leastSlowCost)
	}
	a.interactive.firstReply = 1 << 10
	a.bulk.firstReply = 2 * leastShare
	return a
}

// throttle is a connection's side of admission. At a node it holds nothing back. Only the connection's goroutine uses it.
type throttle struct {
	all   *admission // nil at a node
	pause *pause

	credit    int       // 0 for a bulk connection
	faded     time.Time // when credit was last halved
	replySize int       // expected for each command; 0 before the first reply
}

// noteRead classifies the connection by a read of n bytes. It earns credit by sending a little at a time, and spends it with a
// backlog. So a connection that an application shares among its requests does not compete with flooders, however many they are, and
// can catch up after a failover. Credit fades, or the connections of a pool would save up for a long flood.
func (t *throttle) noteRead(n int, backlog bool) {
	switch {
	case t.all == nil:
	case backlog:
		t.credit = max(t.credit-n/smallRead, 0)
	case n < smallRead:
		if time.Since(t.faded) > creditHalfLife {
			t.credit /= 2
			t.faded = time.Now()
		}
		t.credit = min(t.credit+1, maxCredit)
	}
}

// noteSends adjusts the cost of slow writes while a group with some runs, so that about one entry's work is on its way. Their
// size does not tell that work, but the cluster defers what exceeds an entry, and then the group is sent again.
func (t *throttle) noteSends(first *fsm.Request, slow int) (done func()) {
	if t.all == nil || slow == 0 {
		return func() {}
	}
	cost := &t.class().slowCost
	paid := cost.Load()
	var sends atomic.Int64
	first.OnSend = func(fsm.RequestID, int) {
		if n := sends.Add(1); n > 1 {
			cost.Store(min(max(cost.Load(), paid*n), writeBudget/4))
		}
	}
	return func() {
		if sends.Load() <= 1 {
			cost.CompareAndSwap(paid, max(paid*3/4, leastSlowCost))
		}
	}
}

func (t *throttle) noteReplies(replies ...fsm.Reply) {
	t.replySize = max(int(replyBytes(replies))/len(replies), t.replySize/2)
}

func (t *throttle) class() *class {
	if t.credit > 0 {
		return &t.all.interactive
	}
	return &t.all.bulk
}

// cost returns that of so many commands, of which some are slow writes, with so many bytes of input.
func (t *throttle) cost(commands, slow, bytes int) int {
	if t.all == nil {
		return 0
	}
	class := t.class()
	reply := cmp.Or(t.replySize, class.firstReply)
	return bytes + commands*(commandCost+reply) + slow*int(class.slowCost.Load())
}

// share returns the cost at which a batch of the connection is complete.
func (t *throttle) share() int {
	least := leastShare * min(1+t.credit, 32)
	switch {
	case t.all == nil:
		return math.MaxInt / 2
	case t.pause.on.Load(): // paused connections are not among the turns
		return least
	}
	busy := t.class().turns.Load() + t.all.unread.Load()/unreadPerShare + int64(t.all.backlogs.Used()/backlogPerShare)
	return max(least, allShares/int(1+busy))
}

// exceeds reports whether so many commands are more than the connection's share.
func (t *throttle) exceeds(commands, slow, bytes int) bool {
	cost := t.cost(commands, slow, bytes)
	return cost > leastShare && cost > t.share()
}

// fitting returns how many commands of a batch may run together. A batch is cut only if it is far above the share, as when its
// replies have turned out to be long, because the remainder costs a round trip.
func (t *throttle) fitting(b *batch) int {
	each := t.cost(len(b.rows), b.slow, b.bytes) / len(b.rows)
	return max(1, 2*t.share()/max(each, 1))
}

// turn is a claim on a budget. It has to end before its replies are written, since the client may not read them.
type turn struct {
	class  *class // nil at a node
	budget *fair.Budget
	cost   int
}

// tryTurn takes a turn if that needs no waiting.
func (t *throttle) tryTurn(cost int, write, stale bool) (_ turn, taken bool) {
	if t.all == nil {
		return turn{}, true
	}
	class := t.class()
	budget := &class.reads
	if write {
		budget = &class.writes
	} else if stale {
		budget = &class.staleReads
	}
	cost = min(cost, budget.Limit/4) // one large request leaves room for others
	taken = budget.TryTake(cost)
	if taken {
		class.turns.Add(1)
	}
	return turn{class, budget, cost}, taken
}

func (t turn) end() {
	if t.class != nil {
		t.class.turns.Add(-1)
		t.budget.Give(t.cost)
	}
}

// takeTurn waits for a turn, which counts against the time of the commands. After an error they must not run.
func (c *conn) takeTurn(commands, slow, bytes int, write bool) (turn, error) {
	cost := c.throttle.cost(commands, slow, bytes)
	t, taken := c.throttle.tryTurn(cost, write, c.readOnly)
	if taken {
		return t, nil
	}
	if err := c.out.flush(); err != nil { // the wait may be long
		return turn{}, err
	}
	t.class.turns.Add(1)
	if !c.waits.take(t.budget, t.cost, forStep) {
		t.class.turns.Add(-1)
		return turn{}, errLate
	}
	if now := c.throttle.cost(commands, slow, bytes); now > 2*cost && t.cost == cost { // slow writes have become much dearer
		t.end()
		return c.takeTurn(commands, slow, bytes, write)
	}
	return t, nil
}

// isSlowWrite reports whether a command may keep all nodes busy for much longer than its size suggests.
func (r *row) isSlowWrite() bool { return r.isScripting() || r.Flags&fsm.Write != 0 && !r.MayChain() }
