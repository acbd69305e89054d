package fsm

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/fsm/internal/container"
)

// waiters holds the blocked clients: those waiting in BLPOP and its relatives, or in XREADGROUP.
//
// Serving such a client consumes an element, so it is a write, and the clients of all nodes compete for the same
// elements. If each node kept its own waiters, nodes would disagree on who gets an element. Blocked clients are
// therefore replicated state. A connection wraps the blocking command in the internal command AWAIT, with a number that
// identifies its client. AWAIT runs the command, and if there is nothing to return, adds a waiter and replies Waiting.
// The entry that later adds an element also pops it for the waiter, on every node. The answer is published by
// Machine.Served, from which the client's node or agent picks it up. The invariants are:
//
//  1. Waiters are served only while an entry is applied: after each request, and at the start of each entry. At each
//     key (for streams, in each consumer group) the client that has waited longest goes first, whatever its node. No
//     decision depends on map order, or the nodes would diverge.
//  2. Timeouts are deadlines on the steady clock (see state.steady), and expire only through an entry. A local timer
//     could report a timeout while the log hands the same client an element.
//  3. AWAIT is idempotent for one clientID: a waiting client keeps its place, and a served client gets the answer that
//     is retained in the field served. A client can therefore ask again if it may have missed its answer, as after a
//     failover or a snapshot restore, without losing an element or taking a second one. Its node or agent frees the
//     answer with RECEIVED. A reply that AWAIT returns without blocking is kept like that of LPOP: see errNoRoom.
//  4. A client that is gone must be removed, or it would take an element that nobody receives. Its connection sends
//     UNAWAIT, which returns the answer if the client was served first; if the client has disconnected, that element is
//     lost. The leader sends UNAWAIT for all clients of an absent node or agent, and any that are still connected get
//     Dropped and ask again. The end of an incarnation (one registration of a node or agent: see dedupTable) removes
//     its clients too.
//  5. One entry does a bounded amount of serving (hasBudget). The keys that are left over stay in the queue changed,
//     which is replicated state, and Machine.NextDeadline asks for another entry at once. No command overtakes the leftover
//     waiters: see servingBacklog.
//  6. Waiters do not count against maxmemory, so holderQuota bounds their memory.
//  7. A client is served only if there is room to retain its answer. Otherwise it gets Dropped, and the element stays
//     for the next client. The dropped client asks again, and so pops without blocking as soon as there is room for
//     that. A node or agent that receives nothing therefore delays only its own clients.
//
// XREAD consumes nothing, so its clients wait at their own node and not here. TestBlockingThroughFailover (test/e2e)
// guards rule 3, TestOneEntryForManyGroups rule 5, TestWaitersWithinMaxmemory rule 6, and
// TestElementsAreNeverLost rule 7. See docs/internals/keyspace.md#blocking-commands.
type waiters struct {
	waiting       map[clientID]*waiter
	byKey         map[awaitedKey]container.Sorted[*waiter] // each key's waiters, by consumer group and then by arrival
	byIncarnation clientIndex                              // the keys of waiting
	deadlines     container.Heap[*waiter]
	names         map[string]int // how many waiters' commands name a key, in any database
	arrivals      uint64
	quota         holderQuota

	// The field served retains the answers to clients that have stopped waiting, so that they can ask again: the
	// client's node may have restored a snapshot, or its agent may have failed over.
	served *replyStore

	// The fields changed, changedSet and changedDBs record the changed keys and databases whose waiters have yet to be
	// examined. They are empty after each request, unless the log entry has reached its limit on serving blocked
	// clients: see hasBudget.
	changed      []awaitedKey // queue of changed keys; only keys with a waiter are added
	changedSet   map[awaitedKey]struct{}
	changedDBs   []int // databases in which any key may have changed, as after a flush or swap
	backlog      servingBacklog
	entryBytes   int // bytes of the answers that the current entry has given to waiters
	entryLookups int // lookups by the current entry that served nobody: consumer groups, and keys after a flush or swap

	maxBytes, maxLookups int // the limits on entryBytes and entryLookups, which only tests change

	rollback *rollbackLog // the machine's rollback log
}

// awaitedKey is a key together with the type of value that blocked clients are waiting for at that key.
type awaitedKey struct {
	watchedKey
	kind awaitedKind
}

type awaitedKind uint8

const (
	awaitedList awaitedKind = iota
	awaitedZset
	awaitedStream
	awaitedKinds
)

var awaitedGroups = map[string]awaitedKind{"list": awaitedList, "sorted-set": awaitedZset, "stream": awaitedStream}

// waiter is a blocked client together with its blocking command.
type waiter struct {
	id       clientID
	holder   uint64 // whose quota the waiter's memory counts against: see holderQuota
	arrival  uint64
	call     Call
	keys     []awaitedKey
	group    string // the consumer group, if the command is XREADGROUP
	deadline Millis // when the wait times out, on the steady clock; 0 means never
	heapAt   int32
}

// Compare orders the waiters of one key by consumer group, and within a group by arrival.
func (x *waiter) Compare(y *waiter) int {
	return cmp.Or(cmp.Compare(x.group, y.group), cmp.Compare(x.arrival, y.arrival))
}
func (x *waiter) HeapIndex() *int32 { return &x.heapAt }
func (x *waiter) Before(y *waiter) bool {
	return cmp.Or(cmp.Compare(x.deadline, y.deadline), cmp.Compare(x.arrival, y.arrival)) < 0
}

// bytes estimates the waiter's memory, for its holder's quota.
func (x *waiter) bytes() int {
	bytes := 512 + lineBytes(x.call.Args) + 24*len(x.call.Args) + len(x.group)
	for _, k := range x.keys {
		bytes += 256 + len(k.key)
	}
	return bytes
}

// ServedWaiter is the answer to a client that was blocked.
type ServedWaiter struct {
	Origin, Number uint64 // the incarnation of the client's node or agent, and the client's number there
	Reply          Reply  // the command's reply, a null on timeout, or Dropped
}

const (
	// An entry stops serving blocked clients once their answers reach maxServeBytes, or once it has examined
	// maxServeLookups keys and consumer groups without serving anyone. The next entry follows at once and continues.
	// Without these limits, one XADD of a long value could stall all nodes if clients of a thousand groups were waiting
	// for it.
	maxServeBytes   = 8 << 20
	maxServeLookups = 10_000
)

var (
	// Waiting is the reply to AWAIT if the client has to block. Its real answer comes later, as a ServedWaiter.
	Waiting = Status("WAITING")

	// Dropped is the answer to a blocked client that was removed unserved, because it was presumed gone or there was no
	// room for its answer. The client may send AWAIT again.
	Dropped = Status("DROPPED")
)

// ErrTooManyWaiters refuses a command that would have to block when the memory quota for blocked clients is exhausted.
var ErrTooManyWaiters = NewError("ERR", "too many clients wait already")

func newWaiters(rollback *rollbackLog) *waiters {
	return &waiters{
		waiting:       map[clientID]*waiter{},
		byKey:         map[awaitedKey]container.Sorted[*waiter]{},
		byIncarnation: clientIndex{},
		served:        newReplyStore(),
		changedSet:    map[awaitedKey]struct{}{},
		names:         map[string]int{},
		maxBytes:      maxServeBytes,
		maxLookups:    maxServeLookups,
		rollback:      rollback,
	}
}

// signalReady records that a key has changed, so that serveWaiters examines the clients blocked on it.
func (w *waiters) signalReady(db int, key []byte) {
	if len(w.byKey) == 0 {
		return
	}
	for kind := range awaitedKinds {
		w.enqueueChanged(awaitedKey{watchedKey{db, string(key)}, kind})
	}
}

// enqueueChanged appends a key to the queue of changed keys, unless it is queued already or has no waiters.
func (w *waiters) enqueueChanged(k awaitedKey) {
	if _, noted := w.changedSet[k]; noted || w.byKey[k] == nil {
		return
	}
	w.changed = append(w.changed, k)
	w.changedSet[k] = struct{}{}
	w.rollback.add(func() {
		w.changed = w.changed[:len(w.changed)-1]
		delete(w.changedSet, k)
	})
}

// signalAllReady is signalReady for every key of a database.
func (w *waiters) signalAllReady(db int) {
	if len(w.byKey) > 0 && !slices.Contains(w.changedDBs, db) {
		w.changedDBs = append(w.changedDBs, db)
		w.rollback.add(func() { w.changedDBs = w.changedDBs[:len(w.changedDBs)-1] })
	}
}

// hasBudget reports whether the current entry may serve more blocked clients: see maxServeBytes.
func (w *waiters) hasBudget() bool {
	return w.entryBytes < w.maxBytes && w.entryLookups < w.maxLookups
}

// hasBacklog reports whether there are changed keys whose waiters have yet to be examined. Between entries, it means
// that the last entry ran out of budget.
func (w *waiters) hasBacklog() bool {
	return len(w.changed)+len(w.changedDBs) > 0 || w.backlog.interrupted != nil
}

// nextChanged removes the next key from the queue of changed keys and returns it; ok is false if there is none. It
// first expands changedDBs into their awaited keys, in sorted order. A key whose serving was interrupted precedes them
// all.
func (w *waiters) nextChanged() (k awaitedKey, ok bool) {
	if interrupted := w.backlog.interrupted; interrupted != nil {
		w.backlog.interrupted = nil
		return *interrupted, true
	}
	if len(w.changedDBs) > 0 {
		w.entryLookups += len(w.byKey)
		var keys []watchedKey
		for k := range w.byKey {
			if slices.Contains(w.changedDBs, k.db) {
				keys = append(keys, k.watchedKey)
			}
		}
		w.changedDBs = nil
		slices.SortFunc(keys, func(a, b watchedKey) int { return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.key, b.key)) })
		for _, k := range keys {
			w.signalReady(k.db, []byte(k.key))
		}
	}
	if len(w.changed) == 0 {
		return k, false
	}
	k, w.changed = w.changed[0], w.changed[1:]
	delete(w.changedSet, k)
	return k, true
}

func (w *waiters) add(x *waiter) {
	w.waiting[x.id] = x
	w.byIncarnation.add(x.id)
	w.quota.add(x.holder, x.bytes())
	w.countNames(x, 1)
	for _, k := range x.keys {
		if w.byKey[k] == nil {
			w.byKey[k] = container.NewTree[*waiter]()
		}
		w.byKey[k].Set(x)
	}
	if x.deadline != 0 {
		w.deadlines.Add(x)
	}
}

// remove unregisters a waiter. Unlike add, it records its own inverse in the rollback log.
func (w *waiters) remove(x *waiter) {
	w.rollback.add(func() { w.add(x) })
	delete(w.waiting, x.id)
	w.byIncarnation.remove(x.id)
	w.quota.add(x.holder, -x.bytes())
	w.countNames(x, -1)
	for _, k := range x.keys {
		w.byKey[k].Delete(x)
		if w.byKey[k].Len() == 0 {
			delete(w.byKey, k)
		}
	}
	if x.deadline != 0 {
		w.deadlines.Remove(x)
	}
}

// answer unblocks a client with the given reply. Unless that is Dropped, it retains the answer in case the client asks
// again.
func (w *waiters) answer(x *waiter, reply Reply, now Millis) ServedWaiter {
	w.remove(x)
	if string(reply) != string(Dropped) {
		w.served.add(&keptReply{id: x.id, reply: reply, at: now, holder: x.holder})
	}
	return ServedWaiter{x.id.incarnation, x.id.number, reply}
}

// sorted returns all waiters in order of arrival.
func (w *waiters) sorted() []*waiter {
	return slices.SortedFunc(maps.Values(w.waiting), compareArrivals)
}

func compareArrivals(a, b *waiter) int { return cmp.Compare(a.arrival, b.arrival) }

// drop removes all blocked clients of an incarnation without answering them, and returns them in order of arrival.
func (w *waiters) drop(incarnation uint64) (dropped []*waiter) {
	for number := range w.byIncarnation[incarnation] {
		dropped = append(dropped, w.waiting[clientID{incarnation, number}])
	}
	slices.SortFunc(dropped, compareArrivals)
	for _, x := range dropped {
		w.remove(x)
	}
	return dropped
}

// expire answers the waiters whose timeout has passed with a null, and returns these answers.
func (w *waiters) expire(now Millis) (served []ServedWaiter) {
	for x, ok := w.deadlines.First(); ok && x.deadline <= now; x, ok = w.deadlines.First() {
		served = append(served, w.answer(x, NilArray, now))
	}
	return served
}

// deadline returns the earliest timeout of any waiter on the steady clock, or 0 if no waiter has one.
func (w *waiters) deadline() Millis {
	if x, ok := w.deadlines.First(); ok {
		return x.deadline
	}
	return 0
}

// waitsInKeyspace reports whether a command line blocks in the replicated state, by way of AWAIT. XREAD does not: its
// clients wait at their own node.
func (c *Command) waitsInKeyspace(args [][]byte) bool { return c.MayWait(args) && c.Writes(args) }

// newWaiter returns a waiter with a deep copy of the call and the list of keys that the call blocks on.
func newWaiter(id clientID, cmd *Command, call Call) *waiter {
	x := &waiter{id: id, call: Call{DB: call.DB}}
	for _, arg := range call.Args {
		x.call.Args = append(x.call.Args, slices.Clone(arg))
	}
	kind := awaitedGroups[cmd.Group]
	if kind == awaitedStream {
		o, _ := parseXread(x.call.Args, true, false)
		x.group = string(o.group)
	}
	cmd.KeysIn(x.call.Args, func(key []byte, r KeyRange) {
		if !slices.Contains(r.Use, "insert") { // the second key of BLMOVE is the destination, and is not awaited
			x.keys = append(x.keys, awaitedKey{watchedKey{int(call.DB), string(key)}, kind})
		}
	})
	slices.SortFunc(x.keys, func(a, b awaitedKey) int { return cmp.Compare(a.key, b.key) })
	x.keys = slices.Clip(slices.Compact(x.keys)) // a command may name a key twice
	return x
}

func moves(args [][]byte) bool { return is(args[0], "BLMOVE") || is(args[0], "BRPOPLPUSH") }

// Served returns the answers that the last entry has given to blocked clients. They are valid until the next Apply.
func (m *Machine) Served() []ServedWaiter { return m.servedNow }

// EachServed calls visit for each retained answer to a blocked client of the given incarnation.
func (m *Machine) EachServed(incarnation uint64, visit func(number uint64, reply Reply)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for k := range m.waiters.served.of(incarnation) {
		visit(k.id.number, k.reply)
	}
}

// Waiters returns the number of blocked clients of each incarnation of a node or agent.
func (m *Machine) Waiters() map[uint64]int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	counts := make(map[uint64]int, len(m.waiters.byIncarnation))
	for incarnation, numbers := range m.waiters.byIncarnation {
		counts[incarnation] = len(numbers)
	}
	return counts
}

// WaitersOf returns the number of blocked clients of one incarnation of a node or agent.
func (m *Machine) WaitersOf(incarnation uint64) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.waiters.byIncarnation[incarnation])
}
