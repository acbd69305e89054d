package fsm

import (
	"math"

	"holdfast/fsm/internal/endings"
)

const (
	maxEvictions = 4096 // keys that one entry evicts at most; if that is not enough, the following entries continue

	// keysPerSample is how many adjacent keys are examined for each unit of maxmemory-samples. Redis examines only one,
	// because its keys are scattered in memory.
	keysPerSample = 4

	maxScanForFirst = 256  // keys examined at most in search of one that has the policy EVICT first
	maxScanForAny   = 4096 // keys examined at most in search of any evictable key
)

// makeRoom evicts keys until the used memory is within the limit. It returns false if commands that take memory must be
// refused, because no key may be evicted, or because the memory is still far above the limit after maxEvictions.
func (tx *Tx) makeRoom() bool {
	m, limit := tx.m, tx.m.memory.limit
	m.evictable = false
	tx.reapForRoom()
	for used := m.usedMemory(); limit > 0 && used > limit; used = m.usedMemory() {
		if tx.evictions == maxEvictions {
			m.evictable = true
			return used <= limit+limit/overshootDivisor
		}
		tx.noVictims = tx.noVictims || m.memory.eviction.first == noKeys
		if tx.noVictims {
			return false
		}
		if !m.evict(&tx.rand) {
			tx.noVictims = true
			return false
		}
		tx.evictions++
	}
	return true
}

// admit makes room for a request, and sets Tx.full. It returns the OOM error if the request must be refused, or nil.
// An eviction policy of Redis acts first, so that its order decides between a cache and the sessions.
func (tx *Tx) admit(request *Request) Reply {
	tx.full, tx.freed = !tx.makeRoom(), 0
	if tx.full || tx.m.memory.eviction.first == noKeys || tx.restoresSession(request) {
		tx.makeRoomForSessions(request)
	}
	if !tx.full {
		return nil
	}
	return request.refuse(errOOM, func(c *Command, args [][]byte) bool { return c.Flags&DenyOOM != 0 && !tx.runsAtLimit(c, args) })
}

// evict evicts one key under the maxmemory-policy, or frees other memory in its place: see Machine.evictUnderRule. It
// returns false if no key may be evicted.
func (m *Machine) evict(rng *Rand) bool {
	db, s := m.victim(rng)
	switch {
	case s.missing():
		return false
	case m.sessions.on && m.ruleOf(s.key()) != nil:
		m.evictUnderRule(db, s)
	default:
		m.evictKey(db, s)
	}
	return true
}

// evictKey deletes a key to free its memory, and notifies clients of the eviction.
func (m *Machine) evictKey(db int, s slot) {
	if m.endIfRevoked(db, s) {
		return
	}
	m.dbs[db].delete(s.hash, s.keyBytes(), m.epoch)
	m.sessionLost(db, s, endings.Eviction)
	m.evicted++
	m.signalModifiedByStore(db, s.keyBytes())
	m.emit(db, evictedEvent, "evicted", s.key())
}

// victim returns the key to evict next and its database, or an empty slot if no key may be evicted.
func (m *Machine) victim(rng *Rand) (db int, best slot) {
	if m.memory.eviction.first == anyKey {
		db = m.randomDatabase(rng)
		best, _ = m.victimIn(db, rng)
		if !best.missing() {
			return db, best
		}
	}
	var highest evictionPriority
	for i, d := range m.dbs {
		if d.keys.keys == 0 || m.memory.eviction.timed && d.keys.expires == 0 {
			continue
		}
		if s, priority := m.victimIn(i, rng); !s.missing() && m.goesBefore(&s, priority, &best, highest) {
			db, best, highest = i, s, priority
		}
	}
	return db, best
}

// randomDatabase chooses a database at random, weighted by its number of keys that the eviction policy covers.
func (m *Machine) randomDatabase(rng *Rand) (db int) {
	count := func(k *keyspace) int {
		if m.memory.eviction.timed {
			return k.expires
		}
		return k.keys
	}
	all := 0
	for _, d := range m.dbs {
		all += count(d.keys)
	}
	if all == 0 {
		return 0
	}
	at := rng.IntN(all)
	for at >= count(m.dbs[db].keys) {
		at -= count(m.dbs[db].keys)
		db++
	}
	return db
}

// evictionPriority orders the candidates for eviction by class and then by rank. The greatest is evicted first.
type evictionPriority struct {
	class evictionClass
	rank  uint64
}

func (u evictionPriority) less(other evictionPriority) bool {
	return u.class < other.class || u.class == other.class && u.rank < other.rank
}

// goesBefore reports whether the key in s is a better victim than the best one so far, which may be empty.
func (m *Machine) goesBefore(s *slot, priority evictionPriority, best *slot, highest evictionPriority) bool {
	switch {
	case best.missing():
		return true
	case m.memory.eviction.first == nextToExpire && priority.class == highest.class && m.differBySlack(s, best):
		return s.used < best.used
	}
	return highest.less(priority)
}

// differBySlack reports whether two keys are sessions whose deadlines may differ only by the slack of a touch policy. The
// deadlines then do not show which of them the application wants to expire first: a new session has no slack yet, so
// volatile-ttl would evict it before those that were last used long ago.
func (m *Machine) differBySlack(a, b *slot) bool {
	if !m.since(slacklessEviction) || m.ruleOf(a.key()) == nil || m.ruleOf(b.key()) == nil {
		return false
	}
	if a.deadline > b.deadline {
		a, b = b, a
	}
	touch := m.policies().find(touchPolicy, b.keyBytes())
	used := min(a.deadline, Millis(a.used)*1000-m.setBack)
	return touch != nil && b.deadline <= withSlack(a.deadline, used, touch.number)
}

// victimIn samples the keys of a database that follow a random hash, and returns the best candidate for eviction with
// its priority. The choice depends only on the keys, and not on how the table stores them.
func (m *Machine) victimIn(db int, rng *Rand) (best slot, highest evictionPriority) {
	all, classes := m.policies(), m.policies().has(evictPolicy)
	looks, left := 0, max(1, m.memory.samples*keysPerSample)
	m.dbs[db].keys.around(rng.Uint64(), m.memory.eviction.timed, func(s *slot) bool {
		looks++
		priority := evictionPriority{normalClass, m.rank(s, rng)}
		if classes {
			priority.class = all.evictionClass(s.keyBytes())
		}
		if priority.class != neverClass && (priority.class == firstClass || left > 0) {
			left--
			if m.goesBefore(s, priority, &best, highest) {
				best, highest = *s, priority
			}
		}
		return left > 0 && looks < maxScanForAny || classes && highest.class != firstClass && looks < maxScanForFirst
	})
	return best, highest
}

// rank scores a key under the maxmemory-policy. Keys with a higher score are evicted earlier.
func (m *Machine) rank(s *slot, rng *Rand) uint64 {
	now := m.steady(m.clock).seconds()
	idle := uint64(now - min(now, m.memory.usedAt(s)))
	switch m.memory.eviction.first {
	case leastRecent:
		return idle
	case leastFrequent:
		return uint64(maxUses-m.memory.frequency(s, now))<<32 | idle
	case nextToExpire:
		return math.MaxUint64 - uint64(s.deadline)
	}
	return rng.Uint64() // rank randomly: always evicting the first sampled key would favour keys whose hash follows a wide gap
}

// evictPolicy is the kind of key policy (POLICY SET ... EVICT) that makes keys be evicted before all others, or never.
const evictPolicy = "evict"

type evictionClass int64

const (
	neverClass evictionClass = iota
	normalClass
	firstClass
)

var errEvictionClass = NewError("ERR", "the value is not first, normal or never")

func parseEvictionClass(text string) (int64, error) {
	for class, name := range []string{"never", "normal", "first"} {
		if is([]byte(text), name) {
			return int64(class), nil
		}
	}
	return 0, errEvictionClass
}

func (p policies) evictionClass(key []byte) evictionClass {
	if rule := p.find(evictPolicy, key); rule != nil {
		return evictionClass(rule.number)
	}
	return normalClass
}
