package fsm

import (
	"math"
	"slices"
	"strings"
)

// Names of settings about memory.
const (
	MaxMemorySetting       = "maxmemory"        // limit in bytes; 0 means that NodeMemorySetting is the limit
	MaxMemoryPolicySetting = "maxmemory-policy" // the eviction policy: "noeviction", "allkeys-lru", ...
	NodeMemorySetting      = "node-memory"      // bytes that the smallest node has for keys; set by the leader

	samplesSetting   = "maxmemory-samples"
	lfuFactorSetting = "lfu-log-factor"
	lfuDecaySetting  = "lfu-decay-time"
	usedSinceSetting = "maxmemory-policy-since" // when the eviction policy was set: see memoryRules.since
)

// Memory reports the bytes that the keys, the function libraries and the session index use, and their limit. All nodes
// compute the same figure from the content, so every node refuses the same commands and evicts the same keys.
type Memory struct {
	Used    int64
	Limit   int64 // the memory limit in bytes; 0 if there is none
	Policy  string
	Evicted uint64 // keys evicted since this node started

	// SessionEvicted is when the maxmemory-policy last evicted a session that may have had a user, by the log's clock; 0 if
	// never.
	SessionEvicted Millis

	AnonymousEvicted   uint64 // those of the evicted keys that the policy ANONYMOUS has chosen
	AnonymousEvictedAt Millis // when the last of them was evicted, by the log's clock; 0 if never
	ReadEvictedAt      Millis // the same for those that a browser may have come back to: see also session.Tally

	// YoungEvictedAt is when a young session without a user (see session.YoungMillis) was last evicted for lack of older
	// ones, by the log's clock. It is 0 if that has not happened, or if older sessions are being evicted again.
	YoungEvictedAt Millis
}

// Memory returns the current memory use and limit.
func (m *Machine) Memory() Memory {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e := &m.sessionEvictions
	return Memory{Used: int64(m.usedMemory()), Limit: int64(m.memory.limit), Policy: m.memory.eviction.String(), Evicted: m.evicted,
		SessionEvicted: e.otherAt, AnonymousEvicted: e.anonymous, AnonymousEvictedAt: e.anonymousAt,
		ReadEvictedAt: e.readAt, YoungEvictedAt: e.youngAt}
}

func (m *Machine) usedMemory() (bytes int) {
	for _, d := range m.dbs {
		bytes += d.keys.bytes
	}
	return bytes + m.functions.Load().bytes + m.sessionBytes()
}

// evictionPolicy is the parsed maxmemory-policy, which says which keys are evicted when memory is full.
type evictionPolicy struct {
	timed bool // only keys with a deadline are evicted, as in the volatile-* policies
	first evictionOrder
}

type evictionOrder string

const (
	noKeys        evictionOrder = "noeviction"
	leastRecent   evictionOrder = "lru"
	leastFrequent evictionOrder = "lfu"
	nextToExpire  evictionOrder = "ttl"
	anyKey        evictionOrder = "random"
)

// String returns the policy as Redis writes it: "allkeys-lru".
func (p evictionPolicy) String() string {
	switch {
	case p.first == noKeys:
		return string(noKeys)
	case p.timed:
		return "volatile-" + string(p.first)
	}
	return "allkeys-" + string(p.first)
}

func parseEvictionPolicy(text string) evictionPolicy {
	keys, first, _ := strings.Cut(strings.ToLower(text), "-")
	p := evictionPolicy{timed: keys == "volatile", first: evictionOrder(first)}
	if !slices.Contains([]evictionOrder{leastRecent, leastFrequent, nextToExpire, anyKey}, p.first) {
		return evictionPolicy{first: noKeys}
	}
	return p
}

// memoryRules holds the parsed settings about maxmemory and eviction.
type memoryRules struct {
	limit    int // memory limit in bytes; 0 if there is none
	eviction evictionPolicy
	samples  int // maxmemory-samples, which scales how many keys are compared for each eviction

	lfuFactor, lfuDecay int

	since uint32 // when the eviction policy was set, in seconds of the clock that is never set back (state.steady)
}

// memoryRules parses the memory settings. The limit is maxmemory if that is set, and otherwise the capacity of the
// smallest node.
func (s settings) memoryRules() memoryRules {
	r := memoryRules{
		limit:     s.number(MaxMemorySetting, 0),
		eviction:  evictionPolicy{first: noKeys},
		samples:   s.number(samplesSetting, 5),
		lfuFactor: s.number(lfuFactorSetting, 10),
		lfuDecay:  s.number(lfuDecaySetting, 1),
		since:     uint32(s.number(usedSinceSetting, 0)),
	}
	if r.limit == 0 {
		r.limit = s.number(NodeMemorySetting, 0)
	}
	if i, found := s.find(MaxMemoryPolicySetting); found {
		r.eviction = parseEvictionPolicy(s[i].value)
	}
	return r
}

var errOOM = limitError("OOM", "command not allowed when used memory > 'maxmemory'.")

// overshootDivisor bounds how far one command may exceed the memory limit: by limit/overshootDivisor. Redis has no such
// bound: while its memory is just below the limit, a short command such as SETBIT or SUNIONSTORE can allocate any
// amount. In Holdfast that would crash every node, and again at every restart, because the command is in the log.
const overshootDivisor = 8

// hasRoom reports whether a command may allocate the given number of bytes: see overshootDivisor.
func (m *Machine) hasRoom(bytes int) bool {
	return bytes <= alwaysAllowedBytes || bytes <= m.room()
}

const alwaysAllowedBytes = 64 << 10 // a command may allocate this much however full the memory is

// room returns how many more bytes a command may allocate, including the overshoot that overshootDivisor allows. It is
// negative if the used memory is beyond even that.
func (m *Machine) room() int {
	if m.memory.limit == 0 {
		return math.MaxInt
	}
	return m.memory.limit + m.memory.limit/overshootDivisor - m.usedMemory()
}

// hasRoomFor reports whether there is enough memory for a call. It checks two kinds of call: those in a transaction,
// and those that combine several keys' values into a stored result, whose size it estimates as the sum of those values.
func (tx *Tx) hasRoomFor(cmd *Command, call Call) bool {
	const combines = Write | DenyOOM | LongValue
	if tx.multi && tx.m.room() < 0 { // a long transaction can fill the memory while it runs
		tx.full = true
		if cmd.Flags&DenyOOM != 0 && !tx.runsAtLimit(cmd, call.Args) {
			return false
		}
	}
	if cmd.Flags&combines != combines || tx.m.memory.limit == 0 {
		return true
	}
	keys, bytes := 0, 0
	cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
		keys++
		if s := tx.m.dbs[call.DB].keys.get(hashOf(key), key); !s.missing() {
			bytes += s.object.memory()
		}
	})
	return keys < 2 || tx.m.hasRoom(bytes)
}
