package fsm

import (
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// This file tells how much of the sessions an ACL user may see, so that no command takes "hidden" for "none".

var errSessionsHidden = NewError("NOPERM", "this user may read no key under the session policies in question")

// rulesInScope returns the rules that a filter's option PREFIX selects.
func (f *sessionFilter) rulesInScope(all []*session.Rule) []*session.Rule {
	if f.prefix == nil {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(rule *session.Rule) bool { return *f.prefix != rule.App && *f.prefix != rule.Prefix })
}

// hidesAllSessions reports whether a user's key and database rules exclude every session that a filter could select.
func hidesAllSessions(u *User, f *sessionFilter, rules []*session.Rule) bool {
	if u == nil || u.Unrestricted() {
		return false
	}
	for _, rule := range f.rulesInScope(rules) {
		for _, s := range u.Selectors {
			if (f.db < 0 || s.AllowsDatabase(f.db)) && mayReadSomeUnder(&s, rule.Prefix) {
				return false
			}
		}
	}
	return true
}

// mayReadSomeUnder reports whether a selector might read a key that begins with prefix. It judges each pattern by its text up to
// the first wildcard.
func mayReadSomeUnder(s *Selector, prefix string) bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(k KeyPattern) bool {
		literal, isOpenEnded := k.Pattern, false
		i := strings.IndexAny(k.Pattern, `*?[\`)
		if i >= 0 {
			literal, isOpenEnded = k.Pattern[:i], true
		}
		return k.Read && (strings.HasPrefix(literal, prefix) || isOpenEnded && strings.HasPrefix(prefix, literal))
	})
}

// readsAllUnder reports whether a selector may read every key that begins with prefix. The history has no keys to match
// a narrower pattern against.
func readsAllUnder(s *Selector, prefix string) bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(k KeyPattern) bool {
		isOpenEnded := strings.HasSuffix(k.Pattern, "*") && !strings.HasSuffix(k.Pattern, `\*`)
		return k.Read && isOpenEnded && Match([]byte(k.Pattern), []byte(prefix))
	})
}

// HidesSessions reports whether a user's ACL rules may hide sessions from a subcommand of SESSION, such as "LIST". prefix and db
// are its options PREFIX and DB, or nil and -1.
func HidesSessions(u *User, rules []*session.Rule, subcommand string, prefix *string, db int) bool {
	args := [][]byte{[]byte("SESSION"), []byte(subcommand)}
	command, err := Lookup(args)
	return err != nil || hidesSomeSessions(u, &sessionFilter{prefix: prefix, db: db}, rules, command, args)
}

// hidesSomeSessions reports whether a user's ACL rules may hide from a command any session that its filter could select.
func hidesSomeSessions(u *User, f *sessionFilter, rules []*session.Rule, command *Command, args [][]byte) bool {
	if u == nil || u.Unrestricted() {
		return false
	}
	return slices.ContainsFunc(f.rulesInScope(rules), func(rule *session.Rule) bool {
		seesAll := func(s Selector) bool {
			return s.AllowsDatabase(f.db) && readsAllUnder(&s, rule.Prefix) && allowsCommand(&s, command, args)
		}
		return !rule.Exempt && !slices.ContainsFunc(u.Selectors, seesAll)
	})
}
