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
	singleKey         MemoryKind = "key"
	companionKeys     MemoryKind = "companion"
	evictableFences   MemoryKind = "evictable-fences"
	sessionFences     MemoryKind = "fences"
	unsampledMemory   MemoryKind = "unsampled"
)

const (
	notableShare = 10 // percentage of the used memory from which a share is named, and has a remedy
	namedShares  = 3
)

// IsTight reports whether memory may be full enough for a finding, which then needs Facts.MemoryShares.
func (m Memory) IsTight() bool {
	return m.Refuses || m.Limit > 0 && 2*m.Used >= m.Limit
}

func (e *examination) checkMemory() {
	m := e.Memory
	kept := float64(m.Used - e.bytesOf(evictableSessions, evictableFences))
	switch {
	case m.Refuses && m.Evicts:
		e.critical(MemoryFull, "", e.memoryRemedy(), "Memory is full and no key may be evicted, so writes fail with OOM.%s", e.memoryContents())
	case m.Refuses:
		e.critical(MemoryFull, "", e.memoryRemedy(), "Memory is full, so writes fail with OOM.%s", e.memoryContents())
	case e.evictsYoung():
		e.critical(MemoryFull, "", e.memoryRemedy(), "Memory is so full that sessions are evicted within minutes of their last use, "+
			"so logins in progress can fail.%s", e.memoryContents())
	case m.Limit > 0 && !m.Evicts && kept >= fullMemory*float64(m.Limit):
		e.warn(MemoryNearlyFull, "", "Writes fail with OOM at the limit. "+e.memoryRemedy(),
			"Memory is %d%% full.%s", 100*m.Used/m.Limit, e.memoryContents())
	case m.Limit > 0 && 2*e.bytesOf(sessionFences) >= m.Limit:
		e.warn(MemoryNearlyFull, "", e.memoryRemedy(), "Fences fill the memory, so keys are evicted early.%s", e.memoryContents())
	case e.anonymousMayFill():
		e.warn(MemoryNearlyFull, "", e.memoryRemedy(), "Sessions without a user take more memory than is free, so a crawler can fill it.%s",
			e.memoryContents())
	}
	e.checkAnonymousEvictions()
}

// anonymousMayFill reports whether it is time to decide on the policy ANONYMOUS. It can evict only the sessions that are
// created after it, so it must be set while there is room for those.
func (e *examination) anonymousMayFill() bool {
	share, policy, found := e.largestAnonymousShare()
	m := e.Memory
	return found && m.Limit > 0 && !policy.EvictsUnread && !policy.KeepsAnonymous && m.isNotable(share.Bytes) && share.Bytes >= m.Limit-m.Used
}

// evictsYoung reports whether sessions that may belong to logins in progress are being evicted. That ends as soon as the
// operator has made room.
func (e *examination) evictsYoung() bool {
	m := e.Memory
	return e.Sessions.LastYoungEvicted.After(e.Now.Add(-evictionTime)) && m.Limit > 0 && m.Used >= m.Limit-m.Limit/20
}

// checkAnonymousEvictions says what the policy ANONYMOUS has removed. A possible logout stays in the status for a day
// unless the operator narrows the policy, because nothing else shows it afterwards.
func (e *examination) checkAnonymousEvictions() {
	s, shownFor := e.Sessions, evictionTime
	var narrowings []string
	for _, p := range s.Policies {
		if p.EvictsAnonymous {
			shownFor = day
			narrowings = append(narrowings, fmt.Sprintf("POLICY SET %s ANONYMOUS unread", p.Argument))
		}
	}
	switch {
	case s.LastReadEvicted.After(e.Now.Add(-shownFor)):
		e.warn(AnonymousEvicted, "", e.narrowingRemedy(narrowings), "People may have been logged out: ANONYMOUS evict has removed sessions "+
			"that browsers may have come back to, last at %s. They can hold carts, or logins that the policy cannot see.",
			s.LastReadEvicted.UTC().Format("15:04 MST"))
	case s.LastAnonymousEvicted.After(e.Now.Add(-evictionTime)):
		e.warn(AnonymousEvicted, "", "They are usually a crawler's. Add memory, or keep crawlers from creating sessions.",
			"Anonymous sessions were evicted in the last 10 minutes, but only those that no browser had come back to.%s", e.memoryContents())
	}
}

// narrowingRemedy takes a command for each prefix that has ANONYMOUS evict.
func (e *examination) narrowingRemedy(commands []string) string {
	switch {
	case commands == nil:
		return "That policy has since been changed."
	case e.Sessions.LacksUnread:
		return "Add memory. Or, if you will not roll back, run holdfast upgrade finish, which then says how to narrow the policy."
	}
	return fmt.Sprintf("Add memory. Or evict only sessions that were never read: run %s.", strings.Join(commands[:min(len(commands), namedShares)], ", "))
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
			percent := min(100, (100*share.Bytes+m.Used/2)/max(m.Used, 1))
			parts = append(parts, fmt.Sprintf("%s (about %d%%)", share.describe(), percent))
		}
	}
	if parts == nil {
		return ""
	}
	return " The memory is used by " + strings.Join(parts, " and ") + "."
}

func (s MemoryShare) describe() string {
	switch {
	case s.Kind == userSessions:
		return fmt.Sprintf("users' sessions under %q", s.Prefix)
	case s.Kind == anonymousSessions || s.Kind == evictableSessions:
		return fmt.Sprintf("anonymous sessions under %q", s.Prefix)
	case s.Kind == companionKeys:
		return "companion keys of sessions"
	case s.Kind == sessionFences || s.Kind == evictableFences:
		return "fences of ended sessions"
	case s.Kind == unsampledMemory:
		return "functions, or keys that the sample has missed"
	case s.Kind == singleKey:
		return fmt.Sprintf("the key %q", s.Prefix)
	case s.Prefix == "":
		return "keys without a prefix that is safe to show"
	}
	return fmt.Sprintf("keys under %q", s.Prefix)
}
