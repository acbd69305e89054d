package session

import (
	"slices"

	"holdfast/fsm/internal/glob"
)

// Revoke selects the sessions of one database that a large revoke has ended. It is in force in that database's Index
// until the revoke's job has removed their keys. Its fields never change, so it selects the same sessions whatever
// happens to policies and ACL users meanwhile.
type Revoke struct {
	Job      uint64   // the id of the job that removes the keys
	At       int64    // when the revoke began
	By       string   // the ACL user that has sent the revoke; "" if unknown
	Policies []Policy // the session policies at that time
	Patterns []string // glob patterns of the keys that the revoke's client may delete

	User   User    // Nobody selects all sessions that have a user or an unreadable value
	Before int64   // if not 0, sessions that began at this time or later are spared
	Except *Handle // if not nil, this session is spared
	Prefix *string // if not nil, only sessions whose rule has this Prefix or App are selected

	number uint64 // counts the index's revokes in the order in which they began
	rules  *Rules // compiled from Policies
}

// selects reports whether the revoke's options select a record, as far as that does not depend on the key.
func (v *Revoke) selects(r *Record) bool {
	switch {
	case v.User != Nobody && v.User != r.User,
		r.User == Nobody && !r.Unreadable,
		r.Has(Foreign),
		v.Except != nil && *v.Except == r.Handle:
		return false
	}
	return v.Before == 0 || r.BeganBefore(v.Before, v.At)
}

// ruleOf returns the rule that a key had when the revoke began, or nil if the revoke spares the key.
func (v *Revoke) ruleOf(key string) *Rule {
	rule := v.rules.Match(key)
	if rule == nil || v.Prefix != nil && *v.Prefix != rule.App && *v.Prefix != rule.Prefix {
		return nil
	}
	matches := func(pattern string) bool { return pattern == "*" || glob.Match([]byte(pattern), []byte(key)) }
	if !slices.ContainsFunc(v.Patterns, matches) {
		return nil
	}
	return rule
}

// spared exempts a record from the revokes up to the given number, because the record was stored after they began.
type spared struct {
	ID
	upTo uint64
}

func (s spared) lead() uint64         { return uint64(s.Handle) }
func (s spared) compare(b spared) int { return s.ID.compare(b.ID) }

// Revoked is a session that a Revoke has ended, and whose key has yet to be removed.
type Revoked struct {
	Record
	Revoke *Revoke // the first revoke that has selected the session
	Rule   *Rule   // the session's rule when that revoke began
	Fenced bool    // the session has its fence already: see Index.SetFenced
}

// BeginRevoke puts a revoke in force. The caller must then remove a Revoked session before it stores a record for the
// same key, because a revoke spares every record that is stored after its start.
func (x *Index) BeginRevoke(v Revoke, undo Undo) {
	earlier, last := x.revokes, x.lastRevoke
	x.lastRevoke++
	v.number = x.lastRevoke
	x.addRevoke(v)
	undo(func() { x.revokes, x.lastRevoke = earlier, last })
}

func (x *Index) addRevoke(v Revoke) {
	v.rules = Compile(v.Policies)
	x.revokes = append(slices.Clip(x.revokes), &v)
}

// EndRevoke forgets the revoke of a job that has removed all its sessions. It cannot be rolled back.
func (x *Index) EndRevoke(job uint64) {
	x.revokes = slices.DeleteFunc(slices.Clone(x.revokes), func(v *Revoke) bool { return v.Job == job })
	if len(x.revokes) == 0 {
		x.spared, x.lastRevoke, x.fencedUpTo = setData[spared]{}, 0, 0
	}
}

// Revokes returns the number of revokes in force.
func (x *Index) Revokes() int { return len(x.revokes) }

// Revoked reports whether a revoke in force has ended the session of record r. key and expiry are the name of the
// record's key and the time at which it expires, or 0.
func (x *Index) Revoked(r Record, key string, expiry int64) (Revoked, bool) {
	exemption, _ := asSet(&x.spared).get(spared{ID: r.ID})
	for _, v := range x.revokes {
		if v.number <= exemption.upTo || !v.selects(&r) || expiry != 0 && expiry <= v.At {
			continue
		}
		if rule := v.ruleOf(key); rule != nil {
			return Revoked{r, v, rule, v.number <= x.fencedUpTo}, true
		}
	}
	return Revoked{}, false
}

// MayBeRevoked reports whether Revoked could be true for a record. It needs no key, so it is quicker.
func (x *Index) MayBeRevoked(r *Record) bool {
	return slices.ContainsFunc(x.revokes, func(v *Revoke) bool { return v.selects(r) })
}

// Fenced reports whether SetFenced was called after the start of every revoke in force.
func (x *Index) Fenced() bool { return x.fencedUpTo == x.lastRevoke }

// SetFenced records that the caller has set the fences of all Revoked sessions.
func (x *Index) SetFenced(undo Undo) {
	old := x.fencedUpTo
	x.fencedUpTo = x.lastRevoke
	undo(func() { x.fencedUpTo = old })
}

// spare exempts a record that has just been stored from the revokes in force.
func (x *Index) spare(r *Record, undo Undo) {
	if !x.MayBeRevoked(r) {
		return
	}
	added := spared{r.ID, x.lastRevoke}
	old, replaced := asSet(&x.spared).put(added)
	undo(func() {
		asSet(&x.spared).delete(added)
		if replaced {
			asSet(&x.spared).put(old)
		}
	})
}

// unspare removes the exemption of a deleted record, so that there are never more exemptions than records.
func (x *Index) unspare(id ID, undo Undo) {
	if old, found := asSet(&x.spared).delete(spared{ID: id}); found {
		undo(func() { asSet(&x.spared).put(old) })
	}
}
