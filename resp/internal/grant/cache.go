// Package grant lets an agent or a node answer a touch without asking the cluster. A touch is a command that only
// extends a key's TTL: an EXPIRE, or a SET of an unchanged value with a new TTL.
//
// A web framework reads a session and then touches it, for every page view. Under a touch policy, deadlines have some
// slack, so most touches change nothing, but each would still cost a round trip to find that out. For keys under a
// local policy (TOUCH 5%,local), the server therefore appends the internal command GRANT to a read (table.isCandidate
// lists the commands). GRANT returns a fsm.Grant: the leader's time and the key's deadline. The server keeps it in a
// Cache, and answers a later touch by itself if that deadline lies between the requested one and the end of its slack
// (fsm.Grant.Covers). Such a local touch writes nothing, and takes effect as of the read. The price is that it can miss
// what another host has done since.
//
//  1. A grant lasts for MaxAge, counted on the monotonic clock from before its read was sent. That bounds how late a
//     touch notices another host's change. The touch's TTL counts from the grant's time plus that age, which is never
//     behind the leader's clock. Otherwise a key could expire earlier than its client has asked.
//  2. Any command that may change or show a key, except a local touch or a read that requests a grant, invalidates the
//     key's grant, and a read that overlaps such a command yields none (see Use). A command that may use keys that it
//     does not name invalidates all grants. Otherwise a touch could report success for a session that a client of this
//     very server has already deleted.
//  3. If two reads of a key overlap, a grant survives only if they agree, because either may have seen the later state.
//     Likewise, a touch is not local behind a read of its key in the same pipeline. Otherwise it could contradict what
//     that read has shown.
//  4. A grant serves only the user who has read the key, with unchanged permissions, and only if that user may run the
//     touch. Otherwise a local SET would tell a user who may not read whether a guess equals the value, or a revoked
//     permission would keep working. For an agent, whose copy of the permissions can be stale, the node checks a digest
//     of them with each GRANT.
//  5. A read under READONLY yields no grant, because it may have seen an old state.
//
// Losing a grant is always safe, because the touch then goes to the cluster. The Cache is therefore a fixed table in
// which keys with the same hash evict each other.
//
// TestCache here, and TestLocalTouches and TestWhichTouchesAreLocal in test/sim, guard this. See
// docs/internals/replication.md#touches.
//
//	cache.go      the cached grants, and the answer to a touch
//	use.go        in-flight commands, which invalidate grants
//	pipeline.go   rewrites a client's pipeline: takes out its local touches, and adds a GRANT behind its reads
package grant

import (
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"holdfast/fsm"
)

const (
	// MaxAge is how long a grant lasts, counted from before its read was sent. It bounds how late a local touch notices
	// what other hosts have done to the key.
	MaxAge = time.Second

	slotCount   = 1 << 15 // size of the hash table; a key evicts the grant of another key with the same slot
	maxKeyBytes = 256     // longer keys get no grant
	// maxValueBytes is the longest value whose SET can be a local touch. Hashing longer values at every read would
	// mostly be wasted.
	maxValueBytes = 64 << 10
)

// Client is what a Cache needs to know about the connection that commands come from.
type Client interface {
	// User returns the ACL user whose permissions apply. Users are compared by pointer, so a change of permissions
	// invalidates the user's grants.
	User() *fsm.User

	// Rights returns the digest of the user's permissions, which is the first argument of GRANT.
	Rights() []byte

	// ReadsStale reports whether the connection's reads may come from a stale copy, as after READONLY. Such reads yield
	// no grants.
	ReadsStale() bool
}

// Cache holds the grants of one agent or node. It is safe for concurrent use. The zero Cache has no local touch policy,
// and without one its methods cost only an atomic load.
type Cache struct{ table atomic.Pointer[table] }

// table has the grants under one set of local touch policies. tick is a logical clock that advances whenever a Use
// begins or ends.
type table struct {
	prefixes fsm.Prefixes

	mu    sync.Mutex
	tick  uint64
	all   changes // tracks the commands that may concern any key, and so invalidate all grants
	slots [slotCount]slot
}

// changes tracks the commands that invalidate the grants of a slot or of the whole table. It shows whether a grant that
// arrives from the cluster may be older than what a client of this server has seen or done.
type changes struct {
	running int    // number of invalidating commands that are in flight
	last    uint64 // the tick at which an invalidating command last began or ended, or a read for a grant ended
}

// since reports whether an invalidating command is in flight, or changes.last is later than tick. A read that began at
// tick may then have seen an outdated state.
func (c *changes) since(tick uint64) bool { return c.running > 0 || c.last > tick }

// slot holds at most one grant for the keys with one hash. The hash ignores the database, because MOVE and COPY change
// a key of another database.
type slot struct {
	changes
	requestedAt uint64 // tick of the last pipeline that requested a grant; 0 if a later command invalidated the slot
	cachedGrant cachedGrant
}

// cachedGrant is a grant with the key, the user and the read that it belongs to. The zero value means no grant.
type cachedGrant struct {
	key string
	db  uint8
	// user is the ACL user who has read the key. No other user gets a local answer, because it could tell a user who
	// may not read the key whether a guess equals the value.
	user  *fsm.User
	grant fsm.Grant
	value [sha256.Size]byte // digest of the value; zero unless the read was a GET of a value of at most maxValueBytes
	sent  time.Time
	tick  uint64 // the table's tick at which the read began
}

// SetPrefixes sets the key prefixes that have a local touch policy, and whose reads therefore request grants. A change
// discards all grants.
func (m *Cache) SetPrefixes(prefixes fsm.Prefixes) {
	switch t := m.table.Load(); {
	case prefixes == "":
		m.table.Store(nil)
	case t == nil || t.prefixes != prefixes:
		m.table.Store(&table{prefixes: prefixes})
	}
}

// On reports whether there is a local touch policy.
func (m *Cache) On() bool { return m.table.Load() != nil }

// Answer returns the replies to the longest prefix of group that consists of touches that cached grants cover. The
// result is nil if the first request is no such touch.
func (m *Cache) Answer(c Client, group []fsm.Request) (replies []fsm.Reply) {
	t := m.table.Load()
	if t == nil || group[0].Read {
		return nil
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range group {
		reply, _ := t.answer(c.User(), &group[i], now)
		if reply == nil {
			break
		}
		if replies == nil {
			replies = make([]fsm.Reply, 0, len(group))
		}
		replies = append(replies, reply)
	}
	return replies
}

// slotOf returns the slot of a key. The hash has no random seed, so that simulation runs are repeatable. That is safe,
// because a key that is chosen to collide only sends another key's touch to the cluster.
func (t *table) slotOf(key []byte) *slot { return &t.slots[xxhash.Sum64(key)%slotCount] }

// answer returns the reply to a request if it is a touch that a cached grant covers, or else nil. changesValue means
// that the request stores another value than was read, so it certainly needs the log. The caller holds mu.
func (t *table) answer(user *fsm.User, r *fsm.Request, now time.Time) (reply fsm.Reply, changesValue bool) {
	call := r.Calls[0]
	if r.Read || len(call.Args) < 3 || !t.prefixes.Match(call.Args[1]) {
		return nil, false
	}
	h := &t.slotOf(call.Args[1]).cachedGrant
	age := now.Sub(h.sent)
	if h.user != user || h.key != string(call.Args[1]) || h.db != call.DB || age > MaxAge || t.all.since(h.tick) {
		return nil, false
	}
	cmd, err := fsm.Lookup(call.Args)
	if err != nil || !cmd.Accepts(len(call.Args)) {
		return nil, false
	}
	touch, ok := cmd.ParseTouch(call.Args)
	if !ok || user.CheckIn(fsm.Place{DB: int(call.DB)}, cmd, call.Args) != nil {
		return nil, false
	}
	if touch.Saves && h.value == noValue {
		return nil, false
	}
	if touch.Saves && h.value != digest(touch.Value) {
		return nil, true
	}
	// Add 1 ms, because both the age and the leader's clock are truncated to whole milliseconds.
	if !h.grant.Covers(touch, fsm.Millis(age.Milliseconds())+1) {
		return nil, false
	}
	return touch.Reply(), false
}

var noValue [sha256.Size]byte

// digest returns the SHA-256 of a value, or noValue if the value is longer than maxValueBytes.
func digest(value []byte) [sha256.Size]byte {
	if len(value) > maxValueBytes {
		return noValue
	}
	return sha256.Sum256(value)
}
