package endings

import (
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// coverage says from when a Log has been told of every ending under a rule. A Log has them in the order of their prefixes,
// never modifies that list in place, and has none for a rule whose sessions are still being indexed.
type coverage struct {
	prefix string
	since  int64 // on the clock that is never set back
}

// Covers returns from when the log has been told of every ending under the rule with a prefix, on the clock that is never set
// back, or false if it may still miss some.
func (l *Log) Covers(prefix string) (since int64, isCovered bool) {
	i, found := slices.BinarySearchFunc(l.coverage, prefix, func(c coverage, prefix string) int { return strings.Compare(c.prefix, prefix) })
	if !found {
		return 0, false
	}
	return l.coverage[i].since, true
}

// Cover notes that every session under the rules is indexed now, on the clock that is never set back. It cannot be rolled back.
func (l *Log) Cover(rules *session.Rules, now int64) {
	if len(l.coverage) == len(rules.All()) {
		return
	}
	var all []coverage
	for _, rule := range rules.All() {
		since, isCovered := l.Covers(rule.Prefix)
		if !isCovered {
			since = now
		}
		all = append(all, coverage{rule.Prefix, since})
	}
	l.coverage = all
}

// Follow ends the coverage of each rule that a change of policies has removed, or that can find other sessions or users than
// before, because it or a rule within its prefix has changed.
func (l *Log) Follow(before, after *session.Rules, undo session.Undo) {
	var changed []string
	for _, old := range before.All() {
		rule := after.Of(old.Prefix)
		if rule == nil || rule.Source != old.Source {
			changed = append(changed, old.Prefix)
		}
	}
	earlier := l.coverage
	undo(func() { l.coverage = earlier })
	l.coverage = slices.DeleteFunc(slices.Clone(earlier), func(c coverage) bool {
		return slices.ContainsFunc(changed, func(prefix string) bool { return strings.HasPrefix(prefix, c.prefix) })
	})
}

// Interrupt ends the coverage of all rules, because endings may have happened of which the log was not told.
func (l *Log) Interrupt() { l.coverage = nil }
