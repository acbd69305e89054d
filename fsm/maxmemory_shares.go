package fsm

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/internal/keytext"
)

// MemoryKind is a class of keys in a MemoryShare.
type MemoryKind string

const (
	UserSessions      MemoryKind = "user"             // sessions that have a user, or are unreadable and so may have one
	AnonymousSessions MemoryKind = "anonymous"        // anonymous sessions that stay at the limit
	EvictableSessions MemoryKind = "evictable"        // anonymous sessions that the policy ANONYMOUS evicts at the limit
	OtherKeys         MemoryKind = "other"            // keys that are no sessions
	SingleKey         MemoryKind = "key"              // one large key that is no session and has no prefix
	CompanionKeys     MemoryKind = "companion"        // keys that a framework needs beside its sessions
	SessionFences     MemoryKind = "fences"           // the fences of ended sessions, which are no keys, and stay at the limit
	EvictableFences   MemoryKind = "evictable-fences" // the fences that the policy ANONYMOUS evicts at the limit
	UnsampledMemory   MemoryKind = "unsampled"        // what the sample does not explain, such as libraries
)

// MemoryShare is an estimate of the memory that one kind of keys with a common prefix uses.
type MemoryShare struct {
	Kind   MemoryKind
	Prefix string // "" if the keys have no prefix that is safe to show; for a SingleKey, its name as far as that is safe to show
	Bytes  int64
}

// MemoryShares estimates from a sample of the keys what uses the memory, and returns the largest share first. The
// result depends on this release's sampling, so no reply of the state machine may contain it.
func (m *Machine) MemoryShares() []MemoryShare {
	m.mu.RLock()
	defer m.mu.RUnlock()
	keys, large := 0, 0
	for _, d := range m.dbs {
		keys += d.keys.keys
		large += len(d.keys.large)
	}
	weight := max(1, float64(keys)/auditedKeys) // how many keys each sampled one stands for
	bytes := map[MemoryShare]float64{}
	for db := range m.dbs {
		m.sampleMemory(db, weight, bytes)
		m.sampleLargeKeys(db, max(1, float64(large)/auditedKeys), bytes)
	}
	all, evictable := m.sessions.fences.Bytes(), m.sessions.fences.EvictableBytes()
	if all > evictable {
		bytes[MemoryShare{Kind: SessionFences}] = float64(all - evictable)
	}
	if evictable > 0 {
		bytes[MemoryShare{Kind: EvictableFences}] = float64(evictable)
	}
	used, explained := float64(m.usedMemory()), 0.0
	for _, n := range bytes {
		explained += n
	}
	bytes[MemoryShare{Kind: UnsampledMemory}] = max(0, used-explained)
	var shares []MemoryShare
	for share, n := range bytes {
		share.Bytes = int64(n * used / max(used, explained, 1))
		shares = append(shares, share)
	}
	slices.SortFunc(shares, func(a, b MemoryShare) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Prefix, b.Prefix))
	})
	return shares
}

// sampleMemory adds the estimates for one database to bytes, from its first keys in hash order, and without its large keys.
// A key that is far larger than the others stands only for itself.
func (m *Machine) sampleMemory(db int, weight float64, bytes map[MemoryShare]float64) {
	d := m.dbs[db]
	sampled := max(1, int(float64(d.keys.keys)/weight))
	weight = float64(d.keys.keys) / float64(sampled)
	visits := sampled
	records, _, _, _ := d.sessions.Counts()
	d.keys.walk(0, func(s *slot) bool {
		visits--
		share, size := m.shareOf(db, s), float64(s.object.memory())
		if size >= largeKeyBytes {
			return visits > 0
		}
		if share.Kind != OtherKeys && share.Kind != CompanionKeys {
			size += float64(d.sessions.Bytes() / records)
		}
		if isOutlier := sampled > 100 && size*weight > float64(d.keys.bytes)/20; !isOutlier {
			size *= weight
		}
		bytes[share] += size
		return visits > 0
	})
}

// sampleLargeKeys adds the large keys of one database to bytes. Each visited key stands for about weight of them.
func (m *Machine) sampleLargeKeys(db int, weight float64, bytes map[MemoryShare]float64) {
	keys := m.dbs[db].keys
	visits := max(1, int(float64(len(keys.large))/weight))
	weight = float64(len(keys.large)) / float64(visits)
	notable := m.usedMemory() / 20
	keys.walkLarge(func(s *slot) bool {
		share, size := m.shareOf(db, s), s.object.memory()
		if share == (MemoryShare{Kind: OtherKeys}) && size >= notable {
			bytes[MemoryShare{Kind: SingleKey, Prefix: strings.Clone(keytext.Name(s.key()))}] += float64(size)
		} else {
			bytes[share] += float64(float64(size) * weight)
		}
		visits--
		return visits > 0
	})
}

// shareOf returns the kind and the prefix under which a key's memory counts.
func (m *Machine) shareOf(db int, s *slot) MemoryShare {
	if rule := m.ruleOf(s.key()); rule != nil {
		switch r, indexed := m.dbs[db].sessions.Get(idOf(s)); {
		case !indexed || r.Has(session.Foreign):
		case r.Used != 0 && m.evictsAnonymous(db, rule):
			return MemoryShare{Kind: EvictableSessions, Prefix: rule.App}
		case r.IsAnonymous() && rule.User != "":
			return MemoryShare{Kind: AnonymousSessions, Prefix: rule.App}
		default:
			return MemoryShare{Kind: UserSessions, Prefix: rule.App}
		}
	} else if m.belongsToSession(s.keyBytes()) {
		return MemoryShare{Kind: CompanionKeys}
	}
	return MemoryShare{Kind: OtherKeys, Prefix: namespaceOf(s.key())}
}

const maxNamespaceBytes = 256

// namespaceOf returns a copy of a key's name up to its first colon after the first byte, or "" if that part is missing
// or could be a session id.
func namespaceOf(key string) string {
	if len(key) < 2 {
		return ""
	}
	colon := strings.IndexByte(key[1:], ':')
	if colon < 0 || colon > maxNamespaceBytes || !keytext.IsPrefix(key[:colon+2]) {
		return ""
	}
	return strings.Clone(key[:colon+2])
}
