package fsm

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/wire"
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
//     failover or a snapshot restore, without losing an element or taking a second one. Retention is limited: see
//     pruneServed. A reply that AWAIT returned without blocking is retained only by dedupTable.
//  4. A client that is gone must be removed, or it would take an element that nobody receives. Its connection sends
//     UNAWAIT, which returns the answer if the client was served first; if the client has disconnected, that element is
//     lost. The leader sends UNAWAIT for all clients of an absent node or agent, and any that are still connected get
//     Dropped and ask again. The end of an incarnation (one registration of a node or agent: see dedupTable) removes
//     its clients too.
//  5. One entry does a bounded amount of serving (hasBudget). The keys that are left over stay in the queue changed,
//     which is replicated state, and Machine.NextDeadline asks for another entry at once. No command overtakes the leftover
//     waiters: see servingBacklog.
//  6. Waiters do not count against maxmemory, so holderQuota bounds their memory.
//
// XREAD consumes nothing, so its clients wait at their own node and not here. TestBlockingThroughFailover (test/e2e)
// guards rule 3, TestOneEntryForManyGroups rule 5, and TestWaitersWithinMaxmemory rule 6. See
// docs/internals/keyspace.md#blocking-commands.
type waiters struct {
	waiting       map[clientID]*waiter
	byKey         map[awaitedKey]container.Sorted[*waiter] // each key's waiters, by consumer group and then by arrival
	byIncarnation clientIndex                              // the keys of waiting
	deadlines     container.Heap[*waiter]
	names         map[string]int // how many waiters' commands name a key, in any database
	arrivals      uint64
	quota         holderQuota

	// The field served retains the answers to clients that have stopped waiting, so that they can ask again: the
	// client's node may have restored a snapshot, or its agent may have failed over. servedOrder has the same answers,
	// oldest first, and servedBytes is their memory.
	served      map[clientID]ServedWaiter
	servedTo    clientIndex // the keys of served
	servedOrder []ServedWaiter
	servedBytes int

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
	At             Millis
}

const (
	// servedRetention is how long the answer to a blocked client is retained.
	servedRetention Millis = 30_000

	servedOverhead = 256 // bytes counted for each retained answer, in addition to its reply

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

	// Dropped is the answer to a blocked client that was removed unserved, for example because it was presumed gone.
	// The client may send AWAIT again.
	Dropped = Status("DROPPED")
)

// ErrTooManyWaiters refuses a command that would have to block when the memory quota for blocked clients is exhausted.
var ErrTooManyWaiters = NewError("ERR", "too many clients wait already")

func newWaiters(rollback *rollbackLog) *waiters {
	return &waiters{
		waiting:       map[clientID]*waiter{},
		byKey:         map[awaitedKey]container.Sorted[*waiter]{},
		byIncarnation: clientIndex{},
		servedTo:      clientIndex{},
		served:        map[clientID]ServedWaiter{},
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

// answer unblocks a client with the given reply, and retains the answer in case the client asks again.
func (w *waiters) answer(x *waiter, reply Reply, now Millis) ServedWaiter {
	w.remove(x)
	s := ServedWaiter{x.id.incarnation, x.id.number, reply, now}
	w.retain(s)
	return s
}

func (w *waiters) retain(s ServedWaiter) {
	w.served[clientID{s.Origin, s.Number}] = s
	w.servedTo.add(clientID{s.Origin, s.Number})
	w.servedOrder = append(w.servedOrder, s)
	w.servedBytes += len(s.Reply) + servedOverhead
}

// extendRetention keeps the answers to blocked clients longer after a long gap between two consecutive log entries. The
// parameter time is the length of that gap. Such a gap probably means that there was no quorum, so no client could
// fetch its answer. Only the first 10 s of a gap therefore count towards servedRetention.
func (w *waiters) extendRetention(time Millis) {
	const counts = 10_000
	if time <= counts {
		return
	}
	for i := range w.servedOrder {
		w.servedOrder[i].At += time - counts
	}
}

// pruneServed drops the answers that are older than servedRetention, and then the oldest answers while the total
// exceeds maxBytes. The byte limit spares the newest answer, because its client may still have to ask for it.
func (w *waiters) pruneServed(now Millis, maxBytes int) {
	for len(w.servedOrder) > 0 {
		s := &w.servedOrder[0]
		tooOld := s.At+servedRetention <= now
		tooMuch := w.servedBytes > maxBytes && len(w.servedOrder) > 1
		if !tooOld && !tooMuch {
			return
		}
		w.servedBytes -= len(s.Reply) + servedOverhead
		delete(w.served, clientID{s.Origin, s.Number})
		w.servedTo.remove(clientID{s.Origin, s.Number})
		*s = ServedWaiter{}
		w.servedOrder = w.servedOrder[1:]
	}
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

// frozen returns a copy that encode can read while later entries are applied. It shares the commands and replies, which
// can be long and never change.
func (w *waiters) frozen() *waiters {
	return &waiters{waiting: maps.Clone(w.waiting), servedOrder: slices.Clone(w.servedOrder),
		changed: slices.Clone(w.changed), changedDBs: slices.Clone(w.changedDBs), backlog: w.backlog}
}

// encode serializes the waiters for an AUX field of the snapshot:
//
//	count | { incarnation | number | deadline | call } | count | { incarnation | number | at | reply }
//	[ count | { db | key | kind } | count | { db } ]
//	[ since | [ db | key | kind ] ]
//
// The first line has the waiters in order of arrival, and the retained answers. The second has the changed keys and
// databases, and is present only if the last entry could not serve all clients. The third is the servingBacklog, if
// there is one.
func (w *waiters) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(w.waiting)))
	for _, x := range w.sorted() {
		e.Uint(x.id.incarnation)
		e.Uint(x.id.number)
		e.Uint(uint64(x.deadline))
		appendCall(&e, x.call)
	}
	e.Uint(uint64(len(w.servedOrder)))
	for _, s := range w.servedOrder {
		e.Uint(s.Origin)
		e.Uint(s.Number)
		e.Uint(uint64(s.At))
		e.Bytes(s.Reply)
	}
	if !w.hasBacklog() {
		return e.Buf
	}
	e.Uint(uint64(len(w.changed)))
	for _, k := range w.changed {
		k.encode(&e)
	}
	e.Uint(uint64(len(w.changedDBs)))
	for _, db := range w.changedDBs {
		e.Uint(uint64(db))
	}
	if w.isServing() {
		e.Uint(uint64(w.backlog.since))
	}
	if k := w.backlog.interrupted; k != nil {
		k.encode(&e)
	}
	return e.Buf
}

func (k awaitedKey) encode(e *wire.Encoder) {
	e.Uint(uint64(k.db))
	e.String(k.key)
	e.Uint(uint64(k.kind))
}

func decodeAwaitedKey(d *wire.Decoder) awaitedKey {
	return awaitedKey{watchedKey{int(d.Uint()), d.String()}, awaitedKind(d.Uint())}
}

func decodeWaiters(data []byte) (*waiters, error) {
	w := newWaiters(nil)
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		id, deadline := clientID{d.Uint(), d.Uint()}, Millis(d.Uint())
		var own scratch
		call := decodeCall(&d, &own)
		if d.Err != nil {
			return nil, d.Err
		}
		cmd, err := Lookup(call.Args)
		if err != nil {
			return nil, err
		}
		if !cmd.waitsInKeyspace(call.Args) || !cmd.Accepts(len(call.Args)) {
			d.Fail()
			return nil, d.Err
		}
		x := newWaiter(id, cmd, call)
		w.arrivals++
		x.arrival, x.deadline = w.arrivals, deadline
		w.add(x)
	}
	for range d.Count() {
		s := ServedWaiter{Origin: d.Uint(), Number: d.Uint(), At: Millis(d.Uint()), Reply: append(Reply(nil), d.Bytes()...)}
		w.retain(s)
	}
	if d.Err != nil || d.Left() == 0 {
		return w, d.Err
	}
	for range d.Count() {
		k := decodeAwaitedKey(&d)
		w.changed = append(w.changed, k)
		w.changedSet[k] = struct{}{}
	}
	for range d.Count() {
		w.changedDBs = append(w.changedDBs, int(d.Uint()))
	}
	if d.Left() > 0 {
		w.backlog.since = Millis(d.Uint())
	}
	if d.Left() > 0 {
		w.backlog.interrupted = new(decodeAwaitedKey(&d))
	}
	return w, d.Err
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

// serveWaiters serves the clients that are blocked on changed keys, as far as the entry's budget allows.
func (m *Machine) serveWaiters(tx *Tx) {
	for w := m.waiters; w.hasBacklog() && w.hasBudget(); {
		switch k, ok := w.nextChanged(); {
		case !ok:
		case k.kind == awaitedStream:
			m.serveGroups(tx, k)
		default:
			m.serveElements(tx, k)
		}
	}
	m.noteBacklog(tx.now)
}

// serveElements hands the elements of a list or a sorted set to the clients blocked on it.
func (m *Machine) serveElements(tx *Tx, k awaitedKey) {
	for w := m.waiters; w.byKey[k] != nil && tx.holdsAwaited(k); {
		if !w.hasBudget() {
			m.interruptServing(k)
			return
		}
		x := w.byKey[k].At(0)
		reply := tx.run(Call{DB: x.call.DB, Args: onlyKey(x.call.Args, k.key)})
		if isNull(reply) {
			return
		}
		m.serve(x, reply) // an error reply also unblocks the client, as for a BLMOVE whose destination is a string
	}
}

// serve gives a blocked client the reply of its command, and counts that against the entry's budget.
func (m *Machine) serve(x *waiter, reply Reply) {
	m.servedNow = append(m.servedNow, m.waiters.answer(x, reply, m.steady(m.clock)))
	m.waiters.entryBytes += len(reply)
}

// holdsAwaited reports whether the key holds the type that its waiters need: a list or a sorted set.
func (tx *Tx) holdsAwaited(k awaitedKey) bool {
	s := tx.peek(k.db, []byte(k.key))
	if s.missing() {
		return false
	}
	if k.kind == awaitedZset {
		_, ok := s.value().(*zset)
		return ok
	}
	_, ok := s.value().(*list)
	return ok
}

func isNull(reply Reply) bool {
	return string(reply) == string(Nil) || string(reply) == string(NilArray)
}

// onlyKey rewrites a blocking command so that it names only the given key, because its other keys may hold values of
// another type.
func onlyKey(args [][]byte, key string) [][]byte {
	switch {
	case is(args[0], "BLMPOP"), is(args[0], "BZMPOP"):
		count, _ := ParseInt(args[2])
		return slices.Concat(args[:2], [][]byte{[]byte("1"), []byte(key)}, args[3+count:])
	case moves(args):
		return args
	case is(args[0], "XREADGROUP"):
		first, _ := streamsAt(args)
		return append(args[:first:first], []byte(key), []byte(">"))
	}
	return [][]byte{args[0], []byte(key), args[len(args)-1]}
}

// Served returns the answers that the last entry has given to blocked clients. They are valid until the next Apply.
func (m *Machine) Served() []ServedWaiter { return m.servedNow }

// EachServed calls visit for each retained answer to a blocked client of the given incarnation.
func (m *Machine) EachServed(incarnation uint64, visit func(number uint64, reply Reply)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, number := range slices.Sorted(maps.Keys(m.waiters.servedTo[incarnation])) {
		visit(number, m.waiters.served[clientID{incarnation, number}].Reply)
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
