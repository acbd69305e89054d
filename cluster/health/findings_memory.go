package health

import (
	"fmt"
	"slices"
	"strings"
)

// MemoryShare is an estimate of the memory that one kind of keys with a common prefix uses.
type MemoryShare struct {
	Kind   MemoryKind
	Prefix string // "" if the keys have no prefix that is safe to show
	Bytes  int64
}

// MemoryKind is a class of keys. Its values are those of fsm.MemoryKind, which describes them.
type MemoryKind string

const (
	userSessions      MemoryKind = "user"
	anonymousSessions MemoryKind = "anonymous"
	evictableSessions MemoryKind = "evictable"
	otherKeys         MemoryKind = "other"
	unsampledMemory   MemoryKind = "unsampled"
)

const (
	notableShare = 10 // percentage of the used memory from which a share is named, and has a remedy
	namedShares  = 3
)

// IsTight reports whether memory is full enough for a finding, which then needs Facts.MemoryShares.
func (m Memory) IsTight() bool {
	return m.Refuses || m.Limit > 0 && float64(m.Used) >= fullMemory*float64(m.Limit)
}

func (e *examination) checkMemory() {
	m := e.Memory
	kept := float64(m.Used - e.bytesOf(evictableSessions))
	switch {
	case m.Refuses && m.Evicts:
		e.critical(MemoryFull, "", e.memoryRemedy(), "Memory is full and no key may be evicted, so writes fail with OOM.%s", e.memoryContents())
	case m.Refuses:
		e.critical(MemoryFull, "", e.memoryRemedy(), "Memory is full, so writes fail with OOM.%s", e.memoryContents())
	case m.Limit > 0 && !m.Evicts && kept >= fullMemory*float64(m.Limit):
		e.warn(MemoryNearlyFull, "", "Writes fail with OOM at the limit. "+e.memoryRemedy(),
			"Memory is %d%% full.%s", 100*m.Used/m.Limit, e.memoryContents())
	}
	if e.Sessions.LastAnonymousEvicted.After(e.Now.Add(-evictionTime)) {
		remedy := "Sessions with a user stay, but idle visitors lose their carts. Add memory, or keep crawlers from creating sessions."
		if len(e.Sessions.Gaps) > 0 {
			remedy = "Logins that a session policy misses look anonymous, so fix the gaps in the coverage now."
		}
		e.warn(AnonymousEvicted, "", remedy, "Anonymous sessions were evicted in the last 10 minutes, to make room for other sessions.%s", e.memoryContents())
	}
}

// bytesOf returns the sum of the shares of the given kinds.
func (e *examination) bytesOf(kinds ...MemoryKind) (bytes int64) {
	for _, share := range e.MemoryShares {
		if slices.Contains(kinds, share.Kind) {
			bytes += share.Bytes
		}
	}
	return bytes
}

func (m Memory) isNotable(bytes int64) bool { return bytes > 0 && 100*bytes >= notableShare*m.Used }

// memoryContents returns a sentence, with a leading space, that names the largest shares of the memory, or "" if none is
// known.
func (e *examination) memoryContents() string {
	m := e.Memory
	var parts []string
	for i, share := range e.MemoryShares[:min(len(e.MemoryShares), namedShares)] {
		if m.isNotable(share.Bytes) || i == 0 && share.Bytes > 0 {
			parts = append(parts, fmt.Sprintf("%d%% %s", min(100, (100*share.Bytes+m.Used/2)/max(m.Used, 1)), share.describe()))
		}
	}
	if parts == nil {
		return ""
	}
	return " The memory holds about " + strings.Join(parts, ", ") + "."
}

func (s MemoryShare) describe() string {
	switch {
	case s.Kind == userSessions:
		return fmt.Sprintf("users' sessions under %q", s.Prefix)
	case s.Kind == anonymousSessions || s.Kind == evictableSessions:
		return fmt.Sprintf("anonymous sessions under %q", s.Prefix)
	case s.Kind == unsampledMemory:
		return "a few large keys or fences"
	case s.Prefix == "":
		return "keys without a common prefix"
	}
	return fmt.Sprintf("keys under %q", s.Prefix)
}

// memoryRemedy returns advice for full memory that logs nobody out. It proposes eviction only if every known session
// can be protected from it first.
func (e *examination) memoryRemedy() string {
	m, prefixes := e.Memory, e.Sessions.Prefixes
	remedies := []string{"Add memory."}
	if m.isNotable(e.bytesOf(anonymousSessions)) {
		remedies = append(remedies, "Or run holdfast sessions detect --apply, so that anonymous sessions make room for users.")
	}
	if !m.isNotable(e.bytesOf(otherKeys, unsampledMemory)) {
		return strings.Join(remedies, " ")
	}
	remedies = append(remedies, "Or delete keys that are no sessions; redis-cli --memkeys finds large ones.")
	switch {
	case len(prefixes) == 0 || len(e.Sessions.Gaps) > 0:
		remedies = append(remedies, "If sessions fill the memory, run holdfast sessions detect --apply, so that anonymous ones make room for users.")
	case !m.Evicts && len(prefixes) <= namedShares && !slices.ContainsFunc(prefixes, isUnsafePrefix):
		var commands []string
		for _, prefix := range prefixes {
			commands = append(commands, fmt.Sprintf("POLICY SET %q EVICT never", prefix))
		}
		remedies = append(remedies, fmt.Sprintf("If all other keys are a cache, run %s, and then CONFIG SET maxmemory-policy allkeys-lru.",
			strings.Join(commands, ", ")))
	}
	return strings.Join(remedies, " ")
}

// isUnsafePrefix reports whether advice must not name a prefix: the empty one would protect all keys from eviction, and
// redis-cli would misread Go's escapes for other than printable ASCII.
func isUnsafePrefix(prefix string) bool {
	return prefix == "" || strings.ContainsFunc(prefix, func(r rune) bool { return r < ' ' || r > '~' })
}
