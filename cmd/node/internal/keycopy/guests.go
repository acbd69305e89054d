package keycopy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// rank says how much a key matters to an import. The lowest rank is written first.
type rank uint8

const (
	essential   rank = iota // the session of a user, a session that cannot be decoded, or any other key
	companion               // a key that Spring keeps beside a session that is not a guest's
	guest                   // a session in which the target's policies find no user, or its companion key
	unreadGuest             // the same, if a backup knows that the session was never read
	ranks
)

// passes orders the writes of an import, so that guests take no room from users. There is one pass for each rank that
// occurs, across all databases. A key that is not due yet is read again later, so that no values pile up in memory.
// guests_room.go says what happens when the target is full.
type passes struct {
	rules   *session.Rules // the target's session rules when the Copier was opened
	finder  fsm.UserFinder
	current rank
	awaited [ranks]bool          // the ranks of the keys that were postponed
	seen    map[sessionName]rank // the lowest rank of the sessions with each name; merged databases can have several
	names   map[DB][]string      // the keys that Copy has postponed
}

// sessionName identifies a session at the target, in less memory than its key would take.
type sessionName struct {
	db     int
	handle session.Handle
}

func nameOf(db int, key string) sessionName { return sessionName{db, session.HandleOf([]byte(key))} }

// rulesOf compiles the session policies among a target's policies. It returns no rules if it does not understand a
// policy, as may happen with the cluster of a later release.
func rulesOf(policies []session.Policy) *session.Rules {
	policies = slices.DeleteFunc(policies, func(p session.Policy) bool { return !session.IsKind(p.Kind) })
	if slices.ContainsFunc(policies, func(p session.Policy) bool { return session.CheckValue(p.Kind, p.Value) != nil }) {
		return session.Compile(nil)
	}
	return session.Compile(policies)
}

// rankOf returns the rank of a key at the target, whose value has been read.
func (p *passes) rankOf(db int, key string, v *value) rank {
	if owner, ok := fsm.SessionOfCompanion(p.rules, key); ok {
		p.awaited[companion] = true // the session's rank is not final before the first pass has ended
		return max(companion, p.seen[nameOf(db, owner)])
	}
	rule := p.rules.Match(key)
	if rule == nil || rule.User == "" {
		return essential
	}
	var past session.Past
	if len(v.record) > 0 && !past.Decode(v.record) {
		return essential
	}
	past.Classify(rule, p.findUser(rule, v), 0)
	r := guest
	if !past.IsAnonymous() {
		r = essential
	} else if past.Unread {
		r = unreadGuest
	}
	name := nameOf(db, key)
	if other, ok := p.seen[name]; !ok || r < other {
		p.seen[name] = r
	}
	return r
}

func (p *passes) findUser(rule *session.Rule, v *value) scan.Result {
	switch {
	case v.dump != nil:
		return p.finder.InDump(rule, v.dump)
	case v.kind == "string" && len(v.elements) == 1:
		return p.finder.InString(rule, []byte(text(v.elements[0].args[0])))
	case v.kind != "hash":
		return scan.Result{Outcome: scan.Unreadable}
	}
	fields := map[string][]byte{}
	for _, e := range v.elements {
		if e.verb == "HSET" {
			fields[text(e.args[0])] = []byte(text(e.args[1]))
		}
	}
	return p.finder.InHash(rule, fields)
}

// isOutranked reports whether the import has written a more important session under a key's name at the target.
func (p *passes) isOutranked(db int, key string) bool {
	r, ok := p.seen[nameOf(db, key)]
	return ok && r < p.current
}

// ordersWrites reports whether the Copier writes in several passes. A dry run needs no order.
func (c *Copier) ordersWrites() bool { return !c.passes.rules.Empty() && !c.options.DryRun }

// IsExpendable reports whether an import may go on without a value for a database of the target: it is a guest's
// session, or a companion key, which may be a guest's.
func (c *Copier) IsExpendable(db int, v Value) bool {
	return c.passes.rankOf(db, c.options.Prefix+v.Key, new(v.value())) != essential
}

// Turn says in which pass a value must be given to Store: 0 means the current one, a negative result an earlier one,
// and a positive result a later one, for which the caller must present the value again. See NextPass.
func (c *Copier) Turn(db int, v Value) int {
	if !c.ordersWrites() {
		return 0
	}
	p := &c.passes
	r := p.rankOf(db, c.options.Prefix+v.Key, new(v.value()))
	p.awaited[r] = true
	return cmp.Compare(r, p.current)
}

// NextPass begins the next pass of an import, and returns false if no key has been postponed to one.
func (c *Copier) NextPass() bool {
	p := &c.passes
	for p.current+1 < ranks {
		p.current++
		if p.awaited[p.current] {
			return true
		}
	}
	return false
}

// postpone takes those items out of the current pass of Copy whose values have been read and belong to a later one.
func (c *Copier) postpone(db DB, items []*item) {
	if !c.ordersWrites() {
		return
	}
	p := &c.passes
	for _, it := range where(items, (*item).isRead) {
		it.rank = p.rankOf(db.To, c.options.Prefix+it.key, &it.value)
		if it.rank > p.current {
			it.outcome, p.awaited[it.rank] = ignored, true
			p.names[db] = append(p.names[db], it.key)
		}
	}
}

// CopyPostponed copies the keys that Copy has postponed under Options.Imports. Call it after Copy has covered all
// databases.
func (c *Copier) CopyPostponed(ctx context.Context) error {
	for c.NextPass() {
		names := c.passes.names
		c.passes.names = map[DB][]string{}
		for _, db := range slices.SortedFunc(maps.Keys(names), func(a, b DB) int { return cmp.Compare(a.From, b.From) }) {
			if err := c.each(ctx, db, names[db], c.copyOrReportGone); err != nil {
				return err
			}
		}
	}
	return nil
}
