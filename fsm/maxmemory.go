package fsm

import (
	"math"
	"slices"
	"strings"
)

// Names of settings about memory.
const (
	MaxMemorySetting       = "maxmemory"        // bytes; 0: as much as the nodes have
	MaxMemoryPolicySetting = "maxmemory-policy" // what is deleted when memory is full: "noeviction", "allkeys-lru", ...
	NodeMemorySetting      = "node-memory"      // bytes that the smallest node has for keys; the leader sets it

	samplesSetting   = "maxmemory-samples"
	lfuFactorSetting = "lfu-log-factor"
	lfuDecaySetting  = "lfu-decay-time"
	usedSinceSetting = "maxmemory-policy-since" // see memoryRules.since
)

// Memory is what the keys, the function libraries and the session index take, and how much they may take. All nodes count alike, from the content of the
// keys. So every node refuses the same commands, and deletes the same keys.
type Memory struct {
	Used    int64
	Limit   int64 // 0: none
	Policy  string
	Evicted uint64 // keys that were deleted for others since this node started

	SessionEvicted Millis // when the last of them with a session policy was, by the log's clock; 0 if none was
}

// Memory returns the present use of memory.
func (m *Machine) Memory() Memory {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return Memory{Used: int64(m.usedMemory()), Limit: int64(m.memory.limit), Policy: m.memory.eviction.String(), Evicted: m.evicted,
		SessionEvicted: m.sessionEvicted}
}

func (m *Machine) usedMemory() (bytes int) {
	for _, d := range m.dbs {
		bytes += d.keys.bytes
	}
	return bytes + m.functions.Load().bytes + m.sessionBytes()
}

// evictionPolicy says which keys are deleted when memory is full.
type evictionPolicy struct {
	timed bool // only keys with a deadline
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

// memoryRules are the settings about memory.
type memoryRules struct {
	limit    int // 0: none
	eviction evictionPolicy
	samples  int // how many keys are compared before one of them is deleted

	lfuFactor, lfuDecay int

	since uint32 // when the policy was set, in Unix seconds
}

// memoryRules reads the rules from the settings. The limit is that of CONFIG SET maxmemory, or else that of the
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

// overrun is how much of the limit one command may exceed it by. Redis has no such rule: there a short command such as
// SETBIT or SUNIONSTORE can take any amount of memory if it comes just before the limit. Here this would end
// every node, and again at every start, because the command is in the log.
const overrun = 8 // an eighth

// hasRoom reports whether a command may take so many bytes more.
func (m *Machine) hasRoom(bytes int) bool {
	return bytes <= littleRoom || bytes <= m.room()
}

const littleRoom = 64 << 10 // that every command has

// room returns how many bytes more a command may take. It is negative if the keys take far more than they may.
func (m *Machine) room() int {
	if m.memory.limit == 0 {
		return math.MaxInt
	}
	return m.memory.limit + m.memory.limit/overrun - m.usedMemory()
}

// hasRoomFor reports whether there is room for what a command stores that combines the values of several keys.
func (tx *Tx) hasRoomFor(cmd *Command, call Call) bool {
	const combines = Write | DenyOOM | LongValue
	if tx.multi && tx.m.room() < 0 { // a long transaction is checked on its way, too
		tx.full = true
		if cmd.Flags&DenyOOM != 0 {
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
