package resp

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"holdfast/fsm"
)

// tracking tells clients that have copies of keys when a key has changed (CLIENT TRACKING). Every node applies every
// change, so it can tell its own clients, whoever has changed the key.
type tracking struct {
	hub *hub        // knows the targets of REDIRECT
	on  atomic.Bool // somebody is tracking

	mu      sync.Mutex
	clients map[*tracker]struct{}
	byKey   map[string]map[*tracker]struct{} // who may have a copy, without those in the mode BCAST
	told    map[*subscriber]struct{}         // see unsent
	items   int                              // copies in byKey
	size    int                              // of these, in bytes
	maxSize int
}

// tracker is a connection that tracks keys. Only that connection changes it, except for keys, and it holds the lock of tracking then.
type tracker struct {
	all *tracking
	out *output     // used only by the connection's goroutine
	sub *subscriber // of the connection itself
	*trackingOptions

	keys map[string]uint64 // it may have copies of these, which are at least as new as the entry with this index

	reading  []string        // the tracked keys of the commands that run now
	using    map[string]bool // all keys that they name
	usingAny bool            // they may use keys that they do not name, and with BCAST those are tracked too
	own      map[string]bool // with noLoop: the keys that they write

	caching string // "yes" or "no" after CLIENT CACHING, until endCaching; used by the connection only
}

// trackingOptions are those of one CLIENT TRACKING ON. The next one replaces them as a whole, so CLIENT LIST needs no lock for them.
type trackingOptions struct {
	target   *socket     // who is told: the connection itself, unless REDIRECT names another one
	redirect int64       // 0 without REDIRECT
	broken   atomic.Bool // an invalidation has found the target gone
	bcast    bool
	prefixes []string
	optIn    bool
	optOut   bool
	noLoop   bool
	upstream Upstream // at an agent: where the changes come from
}

const (
	maxTrackedSize = 200 << 20 // what a node remembers of its clients' copies. Beyond it, clients have to drop some
	copySize       = 200       // of one, without the key's name
	maxPrefixes    = 1000      // of one client: each is compared with every key that changes
	maxPrefixBytes = 64 << 10  // of all of them
)

// set adds a tracker, or changes its options. It stays responsible for the copies that its client has already.
func (t *tracking) set(x *tracker, options *trackingOptions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients == nil {
		t.clients = map[*tracker]struct{}{}
		t.byKey = map[string]map[*tracker]struct{}{}
		t.told = map[*subscriber]struct{}{}
		t.maxSize = maxTrackedSize
	}
	x.trackingOptions = options
	t.clients[x] = struct{}{}
	t.on.Store(true)
}

func (t *tracking) remove(x *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range x.keys {
		t.forget(x, key)
	}
	delete(t.clients, x)
	maps.DeleteFunc(t.told, func(sub *subscriber, _ struct{}) bool { return sub.sock == x.target || sub.isClosed() })
	t.on.Store(len(t.clients) > 0)
}

func (t *tracking) forget(x *tracker, key string) {
	delete(x.keys, key)
	delete(t.byKey[key], x)
	if len(t.byKey[key]) == 0 {
		delete(t.byKey, key)
	}
	t.items--
	t.size -= copySize + len(key)
}

// reads notes that a client gets the values of keys, which are at least as new as an entry. The node remembers at most so
// many keys; 0 means as many as fit.
func (t *tracking) reads(x *tracker, keys [][]byte, index uint64, most int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range keys {
		key := string(k)
		x.reading = append(x.reading, key)
		if _, already := x.keys[key]; already {
			continue
		}
		t.makeRoom(key, most)
		if x.keys == nil {
			x.keys = map[string]uint64{}
		}
		if t.byKey[key] == nil {
			t.byKey[key] = map[*tracker]struct{}{}
		}
		x.keys[key] = index
		t.byKey[key][x] = struct{}{}
		t.items++
		t.size += copySize + len(key)
	}
}

// makeRoom invalidates any keys until another copy of one fits. The caller holds mu.
func (t *tracking) makeRoom(key string, most int64) {
	for victim := range t.byKey {
		bytesFit := t.size+copySize+len(key) <= t.maxSize
		keyFits := most == 0 || t.byKey[key] != nil || int64(len(t.byKey)) < most
		if bytesFit && keyFits {
			return
		}
		t.tell(victim, math.MaxUint64)
	}
}

// begin notes the keys of the commands that run now, and which of them they change.
func (t *tracking) begin(x *tracker, using map[string]bool, usingAny bool, changed [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x.using, x.usingAny = using, usingAny
	if x.noLoop {
		x.own = make(map[string]bool, len(changed))
		for _, key := range changed {
			x.own[string(key)] = true
		}
	}
}

// end sends their replies. No change may come between queueing these and forgetting the commands: it would either overtake the
// replies, or be taken for the connection's own although it follows them.
func (t *tracking) end(x *tracker) {
	t.mu.Lock()
	x.reading, x.using, x.own = nil, nil, nil
	last := x.out.queueHeld()
	t.mu.Unlock()
	if last {
		x.out.flush()
	}
}

// tell tells the clients that may have a copy of a key from before an entry. After that they have none. A node that
// has just started applies old entries, while it gets new values from the leader. These must not seem old: node-redis
// 6.3 misses a message that comes with the first reply on a new connection, and would keep its copy for ever.
func (t *tracking) tell(key string, index uint64) {
	for x := range t.byKey[key] {
		if x.keys[key] >= index {
			continue
		}
		t.forget(x, key)
		if !x.isOwn(key) {
			x.send(key)
		}
	}
}

// changed tells the clients about the keys that the entry at an index has changed.
func (t *tracking) changed(index uint64, keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		if x.bcast {
			x.broadcast(keys)
		}
	}
	for _, key := range keys {
		t.tell(key, index)
	}
}

// invalidateAll tells every client to drop all its copies.
func (t *tracking) invalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		t.invalidateLocked(x)
	}
}

func (t *tracking) invalidateLocked(x *tracker) {
	for key := range x.keys {
		t.forget(x, key)
	}
	if len(x.reading) > 0 {
		x.send(x.reading...) // node-redis 6.3 keeps a value that comes with the message for all keys
	}
	x.send()
}

// broadcast tells a client in the mode BCAST of changed keys, in one message for each of its prefixes.
func (x *tracker) broadcast(keys []string) {
	for _, prefix := range x.prefixes {
		var changed []string
		for _, key := range keys {
			if strings.HasPrefix(key, prefix) && !x.isOwn(key) {
				changed = append(changed, key)
			}
		}
		slices.Sort(changed)
		if len(changed) > 0 {
			x.send(slices.Compact(changed)...)
		}
	}
}

// isOwn reports whether a change of a key is taken for the connection's own. Not if it also reads the key, perhaps after its write.
func (x *tracker) isOwn(key string) bool { return x.own[key] && !slices.Contains(x.reading, key) }

// counts returns what INFO shows.
func (t *tracking) counts() (clients, keys, items, prefixes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		prefixes += len(x.prefixes)
	}
	return len(t.clients), len(t.byKey), t.items, prefixes
}

const invalidateChannel = "__redis__:invalidate"

// send tells a client to drop its copies of keys, or of all keys if there are none.
func (x *tracker) send(keys ...string) {
	var list, m fsm.Builder
	if len(keys) == 0 {
		list.NilArray()
	} else {
		list.Append(bulkStrings(keys))
	}
	sub := x.sub
	if x.redirect != 0 && x.target.ctx.Err() != nil {
		x.broken.Store(true)
		if sub.protocol() == 3 {
			m.Push(2)
			m.BulkString("tracking-redir-broken")
			m.Int(x.redirect)
			sub.add(m.Reply(), true)
		}
		return
	}
	if x.redirect != 0 {
		sub = x.all.hub.subscriberOf(x.target)
	}
	switch {
	case sub == nil:
		return
	case sub.protocol() == 3:
		m.Push(2)
		m.BulkString("invalidate")
	case x.redirect != 0:
		m.Push(3)
		m.BulkString("message")
		m.BulkString(invalidateChannel)
	default:
		return
	}
	m.Append(list.Reply())
	sub.add(m.Reply(), x.isUsing(keys))
	x.all.told[sub] = struct{}{}
}

// isUsing reports whether the commands that run now may read or write one of the keys, or any if there are none. An invalidation
// then has to follow their replies. Others do not wait, since the application may use its copy meanwhile.
func (x *tracker) isUsing(keys []string) bool {
	return len(keys) == 0 || x.usingAny || slices.ContainsFunc(keys, func(key string) bool { return x.using[key] })
}

// track notes what a part of a pipeline reads and changes. It has to come before the commands run, and what it returns after
// their replies are on their way: until then the client must not hear of changes, or it would keep an old copy.
func (c *conn) track(rows []*row, calls []fsm.Call) (done func()) {
	x := c.subs.tracker
	if x == nil {
		return func() {}
	}
	read := x.begin(rows, calls)
	if len(read) > 0 {
		var index uint64
		if !c.readOnly {
			index = c.server.role.Committed(c.ctx)
		}
		c.server.tracking.reads(x, read, index, c.server.settings.Load().trackedKeys)
	}
	return func() { c.server.tracking.end(x) }
}

// begin holds back the invalidations of the keys that commands use, until tracking.end. It returns the keys that the client may keep.
func (x *tracker) begin(rows []*row, calls []fsm.Call) (read [][]byte) {
	x.sub.hold(false)
	var changed [][]byte
	using, usingAny := map[string]bool{}, false
	for i, row := range rows {
		if row.full == "client|caching" { // in a transaction, its handler runs only after the reads
			x.caching = strings.ToLower(string(calls[i].Args[2]))
		}
		if row.run != nil {
			continue
		}
		writes, named := row.Writes(calls[i].Args), false
		row.KeysIn(calls[i].Args, func(key []byte, _ fsm.KeyRange) {
			using[string(key)] = true
			named = true
			switch {
			case writes:
				changed = append(changed, key)
			case x.tracksReads():
				read = append(read, key)
			}
		})
		usingAny = usingAny || x.bcast && (!named || row.hasOtherKeys())
	}
	x.all.begin(x, using, usingAny, changed)
	return read
}

func (x *tracker) tracksReads() bool {
	switch {
	case x.optIn:
		return x.caching == "yes"
	case x.optOut:
		return x.caching != "no"
	}
	return !x.bcast
}

// endCaching follows each command of a connection that tracks keys. As in Redis, CLIENT CACHING holds for the next command other
// than CLIENT, or for the next transaction. That command therefore shares no batch with those behind it.
func (c *conn) endCaching(row *row) {
	if c.subs.tracker.caching == "" || c.multi != nil || row != nil && row.Container == "CLIENT" {
		return
	}
	c.runBatch()
	c.subs.tracker.caching = ""
}

// invalidateTransaction is for a transaction that has turned tracking on. Its reads have run before that, and a change may have
// come in between, so the client is told behind the reply to keep none of their values.
func (c *conn) invalidateTransaction(t *transaction) {
	endEarlier := c.subs.afterReply
	c.subs.afterReply = c.track(t.rows, t.calls)
	endEarlier()
	tracking := &c.server.tracking
	tracking.mu.Lock()
	defer tracking.mu.Unlock()
	tracking.invalidateLocked(c.subs.tracker)
}
