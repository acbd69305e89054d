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
	hub *hub        // knows whether the target of a REDIRECT is subscribed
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

	reading  map[string]bool   // the tracked keys of the commands that run now
	readAt   uint64            // their replies are at least as new as the entry with this index
	using    map[string]keyUse // all keys that they name
	usingAny bool              // they may use keys that they do not name, and with BCAST those are tracked too
	own      ownRequests
	hidesAny bool // NOLOOP also hides their changes of keys that they do not name
	scripted bool // one of them is a script; used by the connection only
	claims   bool // own gets their ids; used by the connection only

	caching bool // from CLIENT CACHING until endCaching; used by the connection only
}

// trackingOptions are those of one CLIENT TRACKING ON. The next one replaces them as a whole, so CLIENT LIST needs no lock for them.
type trackingOptions struct {
	target   *inbox      // who is told: the connection itself, unless REDIRECT names another one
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
	x.reading = nil // of the transaction that turns tracking off
	delete(t.clients, x)
	maps.DeleteFunc(t.told, func(sub *subscriber, _ struct{}) bool { return sub.sock == x.target.sock || sub.isClosed() })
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

// reads notes that a client gets the values of keys, which are at least as new as an entry.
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

// remember tracks the keys that a client is reading. The caller holds mu.
func (t *tracking) remember(x *tracker) {
	most := x.sub.env.settings.Load().trackedKeys
	for key := range x.reading {
		if index, already := x.keys[key]; already {
			x.keys[key] = min(index, x.readAt) // after READONLY, the later copy may be the older one
			continue
		}
		t.makeRoom(key, most)
		if x.keys == nil {
			x.keys = map[string]uint64{}
		}
		if t.byKey[key] == nil {
			t.byKey[key] = map[*tracker]struct{}{}
		}
		x.keys[key] = x.readAt
		t.byKey[key][x] = struct{}{}
		t.items++
		t.size += copySize + len(key)
	}
}

// makeRoom invalidates any keys until another copy of one fits. most limits the number of keys, unless it is 0. The caller holds mu.
func (t *tracking) makeRoom(key string, most int64) {
	for victim := range t.byKey {
		bytesFit := t.size+copySize+len(key) <= t.maxSize
		keyFits := most == 0 || t.byKey[key] != nil || int64(len(t.byKey)) < most
		if bytesFit && keyFits {
			return
		}
		t.tell(victim, math.MaxUint64, fsm.RequestID{})
	}
}

// begin notes the keys of the commands that run now.
func (t *tracking) begin(x *tracker, using map[string]keyUse, usingAny, hidesAny bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x.using, x.usingAny, x.hidesAny = using, usingAny, hidesAny
}

// end sends their replies. No change may come between queueing these and forgetting the commands: it would overtake the replies.
func (t *tracking) end(x *tracker) {
	t.mu.Lock()
	t.remember(x) // a change that has ended the tracking of a key may have come before its read
	x.reading, x.using = nil, nil
	x.own.reset()
	x.claims = false
	last := x.out.queueHeld()
	t.mu.Unlock()
	if last {
		x.out.flush()
	}
}

// tell tells the clients that may have a copy of a key from before an entry. After that they have none. A node that
// has just started applies old entries, while it gets new values from the leader. These must not seem old: node-redis
// 6.3 misses a message that comes with the first reply on a new connection, and would keep its copy for ever.
func (t *tracking) tell(key string, index uint64, author fsm.RequestID) {
	for x := range t.byKey[key] {
		if x.keys[key] >= index {
			continue
		}
		hidden := x.hides(key, author)
		if x.reading[key] && x.own.has(author) {
			switch use := x.using[key]; {
			case hidden || use&readBeforeWrite == 0:
				continue // the client keeps what it reads, and another client's change may follow
			case use&readAfterWrite == 0:
				delete(x.reading, key) // so that end does not track it again
			}
		}
		t.forget(x, key)
		if !hidden {
			x.send(key)
		}
	}
}

// changed tells the clients about the keys that the entry at an index has changed.
func (t *tracking) changed(index uint64, keys []string, authors fsm.Authors) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		if x.bcast {
			x.broadcast(keys, authors)
		}
	}
	for i, key := range keys {
		t.tell(key, index, authors.At(i))
	}
}

// invalidateAll tells every client to drop all its copies.
func (t *tracking) invalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		for key := range x.keys {
			t.forget(x, key)
		}
		x.sendAll()
	}
}

// sendAll tells a client to drop all its copies.
func (x *tracker) sendAll() {
	if len(x.reading) > 0 {
		x.send(slices.Sorted(maps.Keys(x.reading))...) // node-redis 6.3 keeps a value that comes with the message for all keys
	}
	x.send()
}

// broadcast tells a client in the mode BCAST of changed keys, in one message for each of its prefixes.
func (x *tracker) broadcast(keys []string, authors fsm.Authors) {
	for _, prefix := range x.prefixes {
		var changed []string
		for i, key := range keys {
			if strings.HasPrefix(key, prefix) && !x.hides(key, authors.At(i)) {
				changed = append(changed, key)
			}
		}
		slices.Sort(changed)
		if len(changed) > 0 {
			x.send(slices.Compact(changed)...)
		}
	}
}

// counts returns what INFO shows.
func (t *tracking) counts() (clients, keys, items, prefixes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		prefixes += len(x.prefixes)
	}
	return len(t.clients), len(t.byKey), t.items, prefixes
}

// isUsing reports whether the commands that run now may read or write one of the keys, or any if there are none. An invalidation
// then has to follow their replies. Others do not wait, since the application may use its copy meanwhile.
func (x *tracker) isUsing(keys []string) bool {
	return len(keys) == 0 || x.usingAny || slices.ContainsFunc(keys, func(key string) bool { return x.using[key] != 0 })
}
