package resp

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// tracking implements client-side caching (CLIENT TRACKING): it remembers which clients may have a copy of which keys,
// and sends them an invalidation when such a key changes.
//
// Redis runs reads, writes and invalidations in one thread, so their order is obvious. Here a read may be answered by
// the leader, while the changes arrive separately, and earlier or later: a node learns them as it applies the log,
// whoever has made them, and an agent subscribes to them at its node (see Server.ChangedBy). A connection therefore
// brackets each run of commands with conn.track, and these rules restore the order that clients expect:
//
//  1. A key is registered before its read runs, and again when the reply is queued (end). Otherwise a change during the
//     read would be missed, or would use up the registration although the client then caches a newer value.
//  2. An invalidation of a key that running commands use is held until their replies are queued (isUsing). Otherwise
//     the client would drop its copy first, and then cache the outdated reply forever. Other invalidations do not wait,
//     because the application may be using those copies meanwhile.
//  3. At a node, each copy has the index of a log entry that its read has certainly seen, and changes up to that index
//     do not invalidate it. Otherwise a node that is catching up would invalidate new copies with old changes: see
//     invalidate. An agent gets no indexes with changes, so there every reported change invalidates.
//  4. If a client of this server may have a copy that a write changes, the write's reply waits for the invalidations
//     (conn.awaitInvalidations). Otherwise an application could get that reply, and then read the old value from its
//     own cache. The wait is bounded: if the changes do not arrive in time, all copies are invalidated, and a client
//     that does not read is not waited for.
//  5. A change counts as a connection's own only by its request id, never by its key (ownRequests). Otherwise NOLOOP
//     would hide another client's concurrent write.
//  6. The server never forgets a copy silently. It invalidates copies when its table is full (makeRoom), and all of
//     them when an agent may have missed changes. A node that is left behind disconnects its tracking clients
//     (Server.checkLeftBehind). Otherwise a client would take silence to mean that its copy is current.
//  7. A node reports to an agent only the keys and prefixes in the filter of each ACL user. Every copy and every running
//     read holds its key there, and a change that precedes the key's arrival is found by its log index (see
//     changeFilters and filteredRead). Otherwise each caching agent would be sent every write of the cluster.
//
// TestTracking, TestReadBehindChange and TestWriteAwaitsChanges guard this. See
// docs/internals/keyspace.md#client-side-caching.
type tracking struct {
	hub *hub        // used to find out whether the target of a REDIRECT is subscribed
	on  atomic.Bool // at least one client is tracking; readable without mu

	mu            sync.Mutex
	clients       map[*tracker]struct{}
	byKey         map[string]map[*tracker]struct{} // maps a key to the clients that may have a copy, except those in the mode BCAST
	pendingQueues map[*subscriber]struct{}         // queues that were given invalidations and may not have written them yet: see unsent
	items         int                              // number of copies in byKey, that is, pairs of key and client
	size          int                              // estimated memory of the copies in byKey, in bytes
	maxSize       int
}

// tracker is the state of one connection that tracks keys. Only that connection's goroutine changes it, under
// tracking.mu, except that invalidations also remove entries from keys and reading.
type tracker struct {
	tracking *tracking
	out      *output     // the connection's output; used only by the connection's goroutine
	sub      *subscriber // the tracking connection's own subscriber, even with REDIRECT
	*trackingOptions

	keys map[string]uint64 // the keys that the client may have copies of, each with a log index that its copy has seen

	reading    map[string]bool   // the tracked keys that the running commands read
	readAt     uint64            // a log index that the replies of the running commands have seen
	using      map[string]keyUse // all keys that the running commands name, with what they do to each
	usingAny   bool              // with BCAST, the running commands may also use tracked keys that they do not name
	filtered   filteredRead
	own        ownRequests
	hidesAny   bool // NOLOOP also hides the running commands' changes of keys that they do not name
	scripted   bool // a running command is a script; used only by the connection's goroutine
	recordsOwn bool // the running commands' request ids must be recorded in the field own; used only by the connection's goroutine

	caching bool // CLIENT CACHING is in effect, until endCaching; used only by the connection's goroutine
}

// trackingOptions are the options of one CLIENT TRACKING ON. The next such command replaces them as a whole, so CLIENT
// LIST can read them without a lock.
type trackingOptions struct {
	target   *redirectTarget // receives the invalidations: the connection itself, unless REDIRECT names another
	redirect int64           // the client id given with REDIRECT; 0 without REDIRECT
	broken   atomic.Bool     // an invalidation has found that the target of REDIRECT is gone
	bcast    bool
	prefixes []string
	optIn    bool
	optOut   bool
	noLoop   bool
	upstream Upstream  // at an agent, the Upstream through which changed keys are reported; nil at a node
	filter   keyFilter // limits the keys that upstream reports; nil if it cannot
}

const (
	maxTrackedSize = 200 << 20 // limits tracking.size, in bytes; beyond it, copies are invalidated to make room
	copySize       = 200       // estimated bytes for remembering one copy, without the key's name
	maxPrefixes    = 1000      // limits one client's BCAST prefixes, because each is compared with every changed key
	maxPrefixBytes = 64 << 10  // limits the total length of one client's BCAST prefixes
)

// set registers a tracker, or changes its options. The copies that its client already has stay tracked, unless
// another ACL user's filter has their keys.
func (t *tracking) set(x *tracker, options *trackingOptions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients == nil {
		t.clients = map[*tracker]struct{}{}
		t.byKey = map[string]map[*tracker]struct{}{}
		t.pendingQueues = map[*subscriber]struct{}{}
		t.maxSize = maxTrackedSize
	}
	if len(x.keys) > 0 && x.filter != options.filter {
		t.forgetAll(x)
		defer x.sendAll() // to the new target of REDIRECT
	}
	x.trackingOptions = options
	t.clients[x] = struct{}{}
	t.on.Store(true)
}

func (t *tracking) remove(x *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetAll(x)
	x.reading = nil // a transaction may turn tracking off, and then tracking.end must not register the transaction's reads again
	delete(t.clients, x)
	maps.DeleteFunc(t.pendingQueues, func(sub *subscriber, _ struct{}) bool { return sub.sock == x.target.sock || sub.isClosed() })
	t.on.Store(len(t.clients) > 0)
}

func (t *tracking) forgetAll(x *tracker) {
	for key := range x.keys {
		t.forget(x, key)
	}
}

func (t *tracking) forget(x *tracker, key string) {
	x.trackKey(key, -1)
	delete(x.keys, key)
	delete(t.byKey[key], x)
	if len(t.byKey[key]) == 0 {
		delete(t.byKey, key)
	}
	t.items--
	t.size -= copySize + len(key)
}

// reads registers the keys that a client's running commands read. Their values will have seen at least the log entry at
// index.
func (t *tracking) reads(x *tracker, keys map[string]bool, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x.reading, x.readAt = keys, index
	for key := range keys {
		if _, already := x.keys[key]; already {
			x.using[key] |= readBeforeWrite
		}
	}
	t.remember(x)
}

// remember registers the client for each key in x.reading. The caller holds mu.
func (t *tracking) remember(x *tracker) {
	most := x.sub.env.settings.Load().trackedKeys
	for key := range x.reading {
		if index, already := x.keys[key]; already {
			x.keys[key] = min(index, x.readAt) // keep the lower log index: after READONLY, a later read may return an older value
			continue
		}
		t.makeRoom(key, most)
		if x.keys == nil {
			x.keys = map[string]uint64{}
		}
		if t.byKey[key] == nil {
			t.byKey[key] = map[*tracker]struct{}{}
		}
		x.trackKey(key, 1)
		x.keys[key] = x.readAt
		t.byKey[key][x] = struct{}{}
		t.items++
		t.size += copySize + len(key)
	}
}

// makeRoom invalidates arbitrary keys until another client's copy of key can be tracked within the limits on memory and
// on the number of keys. The last argument is the maximum number of tracked keys, or 0 for no limit. The caller holds
// mu.
func (t *tracking) makeRoom(key string, most int64) {
	for victim := range t.byKey {
		bytesFit := t.size+copySize+len(key) <= t.maxSize
		keyFits := most == 0 || t.byKey[key] != nil || int64(len(t.byKey)) < most
		if bytesFit && keyFits {
			return
		}
		t.invalidate(victim, math.MaxUint64, fsm.RequestID{})
	}
}

// begin records the keys of the commands that a connection is about to run. For the meaning of the arguments, see
// tracker.using, tracker.usingAny and tracker.hidesAny.
func (t *tracking) begin(x *tracker, using map[string]keyUse, usingAny, hidesAny bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x.using, x.usingAny, x.hidesAny = using, usingAny, hidesAny
}

// end queues the replies of a connection's running commands, followed by the invalidations that were held for them, and
// forgets the commands. It does both under mu, because an invalidation between the two steps could overtake the
// replies.
func (t *tracking) end(x *tracker) {
	t.mu.Lock()
	if x.filter != nil {
		x.endFiltered()
	}
	t.remember(x) // register the keys again: a change may have unregistered a key before it was read, and the client caches the new value
	x.reading, x.using = nil, nil
	x.own.reset()
	x.recordsOwn = false
	last := x.out.queueHeld()
	t.mu.Unlock()
	if last {
		x.out.flush()
	}
}

// invalidate sends an invalidation to the clients whose copy of key may be older than the log entry at index, and
// forgets those copies. author is the request that has changed the key. The caller holds mu.
//
// Newer copies are spared, because a node that has just started applies old entries while it gets new values from the
// leader. A needless invalidation would do harm there: node-redis 6.3 misses one that comes with the first reply on a
// new connection, and would keep its copy forever.
func (t *tracking) invalidate(key string, index uint64, author fsm.RequestID) {
	for x := range t.byKey[key] {
		if x.keys[key] >= index {
			continue
		}
		hidden := x.hides(key, author)
		if x.reading[key] && x.own.has(author) {
			switch use := x.using[key]; {
			case hidden || use&readBeforeWrite == 0:
				continue // NOLOOP hides the client's own write, or the client read the key only after that write, so the key stays tracked
			case use&readAfterWrite == 0:
				delete(x.reading, key) // all reads preceded the client's own write, so tracking.end must not register the key again
			}
		}
		t.forget(x, key)
		if !hidden {
			x.send(key)
		}
	}
}

// changed sends the invalidations for the keys that the log entry at index has changed. authors has the request that
// changed each key.
func (t *tracking) changed(index uint64, keys []string, authors fsm.Authors) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		if x.bcast {
			x.broadcast(keys, authors)
		}
	}
	for i, key := range keys {
		t.invalidate(key, index, authors.At(i))
	}
}

// invalidateAll tells every client to drop all its copies.
func (t *tracking) invalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		t.forgetAll(x)
		x.sendAll()
	}
}

// sendAll tells one client to drop all its copies.
func (x *tracker) sendAll() {
	if len(x.reading) > 0 {
		// First invalidate by name the keys that the running commands read, because node-redis 6.3 keeps a value that
		// arrives together with the invalidation of all keys.
		x.send(slices.Sorted(maps.Keys(x.reading))...)
	}
	x.send()
}

// broadcast sends changed keys to a client in the mode BCAST, in one invalidation for each of its prefixes.
func (x *tracker) broadcast(keys []string, authors fsm.Authors) {
	visible := visibleChanges(x.sub.confinedUser(), agentproto.KeyChanges{Keys: keys, Authors: authors})
	for _, prefix := range x.prefixes {
		var changed []string
		for i, key := range visible.Keys {
			if strings.HasPrefix(key, prefix) && !x.hides(key, visible.Authors.At(i)) {
				changed = append(changed, key)
			}
		}
		slices.Sort(changed)
		if len(changed) > 0 {
			x.send(slices.Compact(changed)...)
		}
	}
}

// counts returns the numbers that INFO shows: tracking clients, tracked keys, copies, and BCAST prefixes.
func (t *tracking) counts() (clients, keys, items, prefixes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		prefixes += len(x.prefixes)
	}
	return len(t.clients), len(t.byKey), t.items, prefixes
}

// isUsing reports whether the connection's running commands may read or write one of the keys; an empty list stands for
// all keys. An invalidation of those keys then has to follow the commands' replies. Other invalidations do not wait,
// since the application may use its copy meanwhile.
func (x *tracker) isUsing(keys []string) bool {
	return len(keys) == 0 || x.usingAny || slices.ContainsFunc(keys, func(key string) bool { return x.using[key] != 0 })
}
