package health

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// memoryRemedy returns advice for full memory. Only its last resort can log anybody out, and says so.
func (e *examination) memoryRemedy() string {
	return strings.Join(slices.Concat([]string{"Add memory."}, e.fenceRemedies(), e.otherKeysRemedies(), e.anonymousRemedies()), " ")
}

func (e *examination) fenceRemedies() []string {
	if !e.Memory.isNotable(e.bytesOf(sessionFences)) {
		return nil
	}
	remedies := []string{"Fences are no keys, and each takes its memory until its FENCE has passed."}
	var commands []string
	for _, p := range e.Sessions.Policies {
		if p.Fence > time.Minute && len(commands) < namedShares {
			commands = append(commands, fmt.Sprintf("POLICY SET %s FENCE 1m%s", p.Argument, p.FenceMode))
		}
	}
	if commands == nil {
		return remedies
	}
	return append(remedies, fmt.Sprintf("If no request takes over a minute, shorten new fences with %s.", strings.Join(commands, ", ")))
}

// otherKeysRemedies proposes eviction only if every known session can be protected from it first.
func (e *examination) otherKeysRemedies() []string {
	m, prefixes := e.Memory, e.Sessions.Prefixes
	if !m.isNotable(e.bytesOf(otherKeys, singleKey, unsampledMemory)) {
		return nil
	}
	remedies := []string{"Or delete keys that are no sessions; redis-cli --memkeys finds large ones."}
	switch {
	case len(prefixes) == 0 || len(e.Sessions.Gaps) > 0:
		return append(remedies, "If sessions fill the memory, run holdfast sessions detect --apply, and then ask for the status again.")
	case m.Evicts || len(prefixes) > namedShares || slices.ContainsFunc(prefixes, isUnsafePrefix):
		return remedies
	}
	var commands []string
	for _, prefix := range prefixes {
		commands = append(commands, fmt.Sprintf("POLICY SET %q EVICT never", prefix))
	}
	return append(remedies, fmt.Sprintf("If all other keys are a cache, run %s, and then CONFIG SET maxmemory-policy allkeys-lru.",
		strings.Join(commands, ", ")))
}

func (e *examination) anonymousRemedies() (remedies []string) {
	if e.evictsYoung() && e.Memory.isNotable(e.bytesOf(evictableSessions)) {
		remedies = append(remedies, "Or limit the rate at which crawlers create sessions.")
	}
	share, policy, found := e.largestAnonymousShare()
	if !found {
		return remedies
	}
	if !policy.EvictsUnread && e.Memory.isNotable(share.Bytes) {
		remedies = append(remedies, e.unreadRemedy(policy))
	}
	if !e.isLastResort(share) {
		return remedies
	}
	remedies = append(remedies, fmt.Sprintf("If nothing else makes room, run POLICY SET %s ANONYMOUS evict. That also removes sessions which "+
		"browsers have come back to, so it empties carts, and logs out people whose login the policy cannot see.", policy.Argument))
	if !policy.HasShape {
		remedies = append(remedies, "Give the policy a SHAPE first, or it also removes other records under the prefix.")
	}
	return remedies
}

func (e *examination) unreadRemedy(p SessionPolicy) string {
	first := "Or run"
	switch {
	case e.Sessions.LacksUnread:
		first = "Or finish the upgrade if you will not roll back, and run"
	case !p.HasShape:
		first = "Or give the policy a SHAPE, so that it spares other records, and run"
	}
	remedy := fmt.Sprintf("%s POLICY SET %s ANONYMOUS unread. At the limit, that evicts the sessions created from then on which have no user "+
		"and were never read: a crawler's, but also the cart or login form of a visitor who has made only one request.", first, p.Argument)
	if p.KeepsAnonymous {
		return remedy
	}
	return remedy + fmt.Sprintf(" POLICY SET %s ANONYMOUS keep declines.", p.Argument)
}

// largestAnonymousShare returns the largest share of anonymous sessions that ANONYMOUS evict would free, with its policy.
func (e *examination) largestAnonymousShare() (MemoryShare, SessionPolicy, bool) {
	for _, share := range e.MemoryShares {
		for _, p := range e.Sessions.Policies {
			if share.Kind == anonymousSessions && p.Prefix == share.Prefix && p.FoundUsers && !p.EvictsAnonymous {
				return share, p, true
			}
		}
	}
	return MemoryShare{}, SessionPolicy{}, false
}

// isLastResort reports whether logins already suffer, and evicting a share would free more than any harmless step.
func (e *examination) isLastResort(share MemoryShare) bool {
	harmless := e.bytesOf(evictableSessions)
	if others := e.bytesOf(otherKeys, singleKey, unsampledMemory); e.Memory.isNotable(others) {
		harmless += others
	}
	return (e.Memory.Refuses || e.evictsYoung()) && share.Bytes > max(harmless, e.Memory.Used/100)
}

// isUnsafePrefix reports whether advice must not name a prefix: the empty one would protect all keys from eviction, and
// redis-cli would misread Go's escapes for other than printable ASCII.
func isUnsafePrefix(prefix string) bool {
	return prefix == "" || strings.ContainsFunc(prefix, func(r rune) bool { return r < ' ' || r > '~' })
}
