package fsm

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/wire"
)

// waiters are the clients that wait for an element, as with BLPOP, or for entries of a consumer group. They are part of the state, so every node
// serves the same client with the same element, also after a change of leader. The client that has waited longest comes
// first, at whichever node it is.
type waiters struct {
	waiting   map[watchID]*waiter
	byKey     map[awaitedKey]container.Sorted[*waiter] // in the order in which they came
	byOrigin  map[uint64]int                           // their number
	deadlines container.Heap[*waiter]
	arrivals  uint64
	quota     originQuota

	// served has the answers to those who wait no more, for a while: the node of a client may restore a
	// snapshot, or an agent may have to ask another node.
	served      map[watchID]ServedWaiter
	servedOrder []ServedWaiter
	servedBytes int

	// What has changed, and was not given to those who wait for it yet. After a request, this is nothing, unless the
	// entry has used up its budget: see hasBudget.
	changed    []awaitedKey // only those for which somebody waits
	changedSet map[awaitedKey]struct{}
	changedDBs []int // all of their keys may have changed
	given      int   // bytes of the answers of the present entry
	looked     int   // keys and groups that it has looked at in vain

	rollback *rollbackLog // of the machine
}

// awaitedKey is a key where somebody waits for a value of a type.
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

// waiter is a client, and the command that it waits for.
type waiter struct {
	id       watchID
	holder   uint64 // see originQuota
	arrival  uint64
	call     Call
	keys     []awaitedKey
	group    string // of consumers, for streams
	deadline Millis // 0: it waits for ever
	heapAt   int32
}

// Compare orders those who wait at a key. Those of a consumer group are together.
func (x *waiter) Compare(y *waiter) int {
	return cmp.Or(cmp.Compare(x.group, y.group), cmp.Compare(x.arrival, y.arrival))
}
func (x *waiter) HeapIndex() *int32 { return &x.heapAt }
func (x *waiter) Before(y *waiter) bool {
	return cmp.Or(cmp.Compare(x.deadline, y.deadline), cmp.Compare(x.arrival, y.arrival)) < 0
}

// bytes is about how much memory a waiter takes.
func (x *waiter) bytes() int {
	bytes := 512 + lineBytes(x.call.Args) + 24*len(x.call.Args) + len(x.group)
	for _, k := range x.keys {
		bytes += 256 + len(k.key)
	}
	return bytes
}

// ServedWaiter is the answer to a client that has waited.
type ServedWaiter struct {
	Origin, Number uint64 // as in WATCH
	Reply          Reply  // an element, or null when the time is over
	At             Millis
}

const (
	// keepServed is how long an answer is kept.
	keepServed Millis = 30_000

	servedOverhead = 256 // of each answer that is kept

	// An entry stops to serve clients when their answers have this many bytes, or when it has looked at so many keys and
	// groups in vain. The next entry goes on, and comes at once. Otherwise a single XADD with a long value could hold
	// up all nodes, if clients of a thousand groups wait for it.
	maxGiven  = 8 << 20
	maxLooked = 10_000
)

var (
	// Waiting is the reply to AWAIT if the client has to wait. Later there is a ServedWaiter.
	Waiting = Status("WAITING")

	// Dropped is the answer to a client that was taken for gone. It may ask again.
	Dropped = Status("DROPPED")
)

// ErrTooManyWaiters answers a command that would have to wait.
var ErrTooManyWaiters = NewError("ERR", "too many clients wait already")

func newWaiters(rollback *rollbackLog) *waiters {
	return &waiters{
		waiting:    map[watchID]*waiter{},
		byKey:      map[awaitedKey]container.Sorted[*waiter]{},
		byOrigin:   map[uint64]int{},
		served:     map[watchID]ServedWaiter{},
		changedSet: map[awaitedKey]struct{}{},
		rollback:   rollback,
	}
}

// touch notes that a key has changed.
func (w *waiters) touch(db int, key []byte) {
	if len(w.byKey) == 0 {
		return
	}
	for kind := range awaitedKinds {
		w.note(awaitedKey{watchedKey{db, string(key)}, kind})
	}
}

func (w *waiters) note(k awaitedKey) {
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

// touchAll notes that all keys of a database may have changed.
func (w *waiters) touchAll(db int) {
	if len(w.byKey) > 0 && !slices.Contains(w.changedDBs, db) {
		w.changedDBs = append(w.changedDBs, db)
		w.rollback.add(func() { w.changedDBs = w.changedDBs[:len(w.changedDBs)-1] })
	}
}

// hasBudget reports whether the present entry may go on to serve clients.
func (w *waiters) hasBudget() bool { return w.given < maxGiven && w.looked < maxLooked }

// late reports whether there may be something for those who wait, which the last entry has left to the next one.
func (w *waiters) late() bool { return len(w.changed)+len(w.changedDBs) > 0 }

// nextChanged returns a key that has changed, and forgets the change.
func (w *waiters) nextChanged() (k awaitedKey, ok bool) {
	if len(w.changedDBs) > 0 {
		w.looked += len(w.byKey)
		var keys []watchedKey
		for k := range w.byKey {
			if slices.Contains(w.changedDBs, k.db) {
				keys = append(keys, k.watchedKey)
			}
		}
		w.changedDBs = nil
		slices.SortFunc(keys, func(a, b watchedKey) int { return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.key, b.key)) })
		for _, k := range keys {
			w.touch(k.db, []byte(k.key))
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
	w.byOrigin[x.id.origin]++
	w.quota.add(x.holder, x.bytes())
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

// remove records its own inverse in the rollback log, unlike add.
func (w *waiters) remove(x *waiter) {
	w.rollback.add(func() { w.add(x) })
	delete(w.waiting, x.id)
	w.byOrigin[x.id.origin]--
	if w.byOrigin[x.id.origin] == 0 {
		delete(w.byOrigin, x.id.origin)
	}
	w.quota.add(x.holder, -x.bytes())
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

// answer ends the waiting of a client.
func (w *waiters) answer(x *waiter, reply Reply, now Millis) ServedWaiter {
	w.remove(x)
	s := ServedWaiter{x.id.origin, x.id.number, reply, now}
	w.keep(s)
	w.given += len(reply)
	return s
}

func (w *waiters) keep(s ServedWaiter) {
	w.served[watchID{s.Origin, s.Number}] = s
	w.servedOrder = append(w.servedOrder, s)
	w.servedBytes += len(s.Reply) + servedOverhead
}

// wasSilent is called with the time between two entries. If it is long, there was probably no majority, and nobody could
// hear an answer. So most of it does not count.
func (w *waiters) wasSilent(time Millis) {
	const counts = 10_000
	if time <= counts {
		return
	}
	for i := range w.servedOrder {
		w.servedOrder[i].At += time - counts
	}
}

// forget drops the answers that have been kept for long enough, and the oldest of those that take more than most
// bytes, but not the last one: its client may have to ask for it.
func (w *waiters) forget(now Millis, most int) {
	for len(w.servedOrder) > 0 {
		s := &w.servedOrder[0]
		tooOld := s.At+keepServed <= now
		tooMuch := w.servedBytes > most && len(w.servedOrder) > 1
		if !tooOld && !tooMuch {
			return
		}
		w.servedBytes -= len(s.Reply) + servedOverhead
		delete(w.served, watchID{s.Origin, s.Number})
		*s = ServedWaiter{}
		w.servedOrder = w.servedOrder[1:]
	}
}

// sorted returns the waiters in the order in which they came.
func (w *waiters) sorted() []*waiter {
	return slices.SortedFunc(maps.Values(w.waiting), func(a, b *waiter) int { return cmp.Compare(a.arrival, b.arrival) })
}

// drop ends the waiting of all clients of a node's incarnation, and returns them.
func (w *waiters) drop(origin uint64) (dropped []*waiter) {
	if w.byOrigin[origin] == 0 {
		return nil
	}
	for _, x := range w.sorted() {
		if x.id.origin == origin {
			w.remove(x)
			dropped = append(dropped, x)
		}
	}
	return dropped
}

// expire answers those whose time is over.
func (w *waiters) expire(now Millis) (served []ServedWaiter) {
	for x, ok := w.deadlines.First(); ok && x.deadline <= now; x, ok = w.deadlines.First() {
		served = append(served, w.answer(x, NilArray, now))
	}
	return served
}

// deadline returns when the time of the next client is over, or 0.
func (w *waiters) deadline() Millis {
	if x, ok := w.deadlines.First(); ok {
		return x.deadline
	}
	return 0
}

// frozen returns a copy for encode. It shares the commands and the answers, which can be long, and do not change.
func (w *waiters) frozen() *waiters {
	return &waiters{waiting: maps.Clone(w.waiting), servedOrder: slices.Clone(w.servedOrder),
		changed: slices.Clone(w.changed), changedDBs: slices.Clone(w.changedDBs)}
}

// encode writes the waiters for an AUX field of the snapshot:
//
//	count | { origin | number | deadline | call } | count | { origin | number | at | reply }
//	[ count | { db | key | kind } | count | { db } ]
//
// The clients are in the order in which they came. The second line has what was changed, if the last entry could not serve
// all clients.
func (w *waiters) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(w.waiting)))
	for _, x := range w.sorted() {
		e.Uint(x.id.origin)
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
	if !w.late() {
		return e.Buf
	}
	e.Uint(uint64(len(w.changed)))
	for _, k := range w.changed {
		e.Uint(uint64(k.db))
		e.String(k.key)
		e.Uint(uint64(k.kind))
	}
	e.Uint(uint64(len(w.changedDBs)))
	for _, db := range w.changedDBs {
		e.Uint(uint64(db))
	}
	return e.Buf
}

func decodeWaiters(data []byte) (*waiters, error) {
	w := newWaiters(nil)
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		id, deadline := watchID{d.Uint(), d.Uint()}, Millis(d.Uint())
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
		w.keep(s)
	}
	if d.Err != nil || d.Left() == 0 {
		return w, d.Err
	}
	for range d.Count() {
		k := awaitedKey{watchedKey{int(d.Uint()), d.String()}, awaitedKind(d.Uint())}
		w.changed = append(w.changed, k)
		w.changedSet[k] = struct{}{}
	}
	for range d.Count() {
		w.changedDBs = append(w.changedDBs, int(d.Uint()))
	}
	return w, d.Err
}

// waitsInKeyspace reports whether AWAIT takes a command line. With XREAD, clients wait at their node.
func (c *Command) waitsInKeyspace(args [][]byte) bool { return c.MayWait(args) && c.Writes(args) }

// newWaiter copies the command of a client.
func newWaiter(id watchID, cmd *Command, call Call) *waiter {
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
		if !slices.Contains(r.Use, "insert") { // the second key of BLMOVE is where the element goes
			x.keys = append(x.keys, awaitedKey{watchedKey{int(call.DB), string(key)}, kind})
		}
	})
	slices.SortFunc(x.keys, func(a, b awaitedKey) int { return cmp.Compare(a.key, b.key) })
	x.keys = slices.Clip(slices.Compact(x.keys)) // a command may name a key twice
	return x
}

func moves(args [][]byte) bool { return is(args[0], "BLMOVE") || is(args[0], "BRPOPLPUSH") }

// serveWaiters gives what the last request has left to those who wait for it.
func (m *Machine) serveWaiters(tx *Tx) {
	for w := m.waiters; w.late() && w.hasBudget(); {
		k, ok := w.nextChanged()
		if !ok {
			return
		}
		if k.kind == awaitedStream {
			m.serveGroups(tx, k)
			continue
		}
		for w.byKey[k] != nil && tx.holdsAwaited(k) {
			if !w.hasBudget() {
				w.note(k)
				return
			}
			x := w.byKey[k].At(0)
			reply := tx.run(Call{DB: x.call.DB, Args: onlyKey(x.call.Args, k.key)})
			if isNull(reply) {
				break
			}
			m.servedNow = append(m.servedNow, w.answer(x, reply, m.steady(m.clock))) // perhaps an error: BLMOVE to a string
		}
	}
}

// holdsAwaited reports whether a key has a value of the type that its clients wait for.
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

// onlyKey returns the command for one of its keys: the others may have values of another type.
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

// Served returns the answers to those who have waited until the last entry. They are valid until the next
// Apply.
func (m *Machine) Served() []ServedWaiter { return m.servedNow }

// EachServed visits the answers to the clients of an incarnation that have waited, as far as they are kept.
func (m *Machine) EachServed(origin uint64, visit func(number uint64, reply Reply)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, s := range m.waiters.servedOrder {
		if s.Origin == origin {
			visit(s.Number, s.Reply)
		}
	}
}

// Waiters counts the clients that wait, by the incarnation of their node.
func (m *Machine) Waiters() map[uint64]int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return maps.Clone(m.waiters.byOrigin)
}
