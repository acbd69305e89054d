package session

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// UseSlack is for how many milliseconds a use of an existing anonymous session counts ahead in Record.Used. Further
// reads in that time then need no log entry to keep it ahead of the sessions that a crawler creates meanwhile.
const UseSlack = 30_000

// YoungMillis is for how long after its last use a session counts as young: its visitor may still be filling in a form,
// or be away at an identity or payment provider. Changing it needs a new cluster version.
const YoungMillis = 15 * 60_000

// setAnonymous parses the policy ANONYMOUS, which says which sessions without a user are evicted at maxmemory.
func setAnonymous(r *Rule, value string) error {
	r.EvictsAnonymous = strings.EqualFold(value, "evict")
	r.EvictsUnread = r.EvictsAnonymous || strings.EqualFold(value, "unread")
	r.KeepsAnonymous = strings.EqualFold(value, "keep")
	if !r.EvictsUnread && !r.KeepsAnonymous {
		return errors.New("the value is none of unread, evict and keep")
	}
	return nil
}

// CompileV8 is Compile before cluster version 9, under which an empty value can be unreadable.
func CompileV8(policies []Policy) *Rules {
	rules := Compile(policies)
	for _, rule := range rules.all {
		rule.distrustsEmpty = true
	}
	return rules
}

// CompileV7 is CompileV8 before cluster version 8, under which ANONYMOUS evict does not track whether sessions are unread.
func CompileV7(policies []Policy) *Rules {
	rules := CompileV8(policies)
	rules.tracksReads = false
	for _, rule := range rules.all {
		rule.EvictsUnread = false
		rules.tracksReads = rules.tracksReads || rule.TracksUnread()
	}
	return rules
}

// IsAnonymous reports whether the record is that of a session whose value can be decoded and names nobody.
func (r *Record) IsAnonymous() bool { return r.User == Nobody && !r.Unreadable && !r.Has(Foreign) }

// Evicts reports whether the rule has ANONYMOUS unread or evict.
func (r *Rule) Evicts() bool { return r.EvictsUnread || r.EvictsAnonymous }

// MayEvict reports whether the policy ANONYMOUS allows evicting the session with the given record.
func (r *Rule) MayEvict(record *Record) bool {
	return record.IsAnonymous() && (r.EvictsAnonymous || r.EvictsUnread && record.Unread)
}

// NoteUse raises record.Used to the time at if the rule allows evicting the session, and otherwise clears it.
func (r *Rule) NoteUse(record *Record, at int64) {
	if r.MayEvict(record) {
		record.Used = max(record.Used, at, 1)
	} else {
		record.Used = 0
	}
}

// evictable is an entry of the index by last use, which lists the records whose Used is set.
type evictable struct {
	order uint64 // the record's Group, then readBit unless it is Unread, then usedBits bits of its Used
	id    ID
}

const (
	usedBits = 53
	readBit  = 1 << usedBits
)

// firstOrder returns the lowest evictable.order of a group's unread sessions, or of its other ones.
func firstOrder(g Group, unread bool) uint64 {
	if unread {
		return uint64(g) << (usedBits + 1)
	}
	return uint64(g)<<(usedBits+1) | readBit
}

func (r Record) evictable() evictable {
	return evictable{firstOrder(r.Group, r.Unread) | uint64(min(r.Used, readBit-1)), r.ID}
}

func (e evictable) lead() uint64 { return e.order }
func (e evictable) compare(b evictable) int {
	if e.order != b.order {
		return cmp.Compare(e.order, b.order)
	}
	return e.id.compare(b.id)
}

// LeastRecent returns the least recently used of a group's evictable sessions, or false if it has none.
func (x *Index) LeastRecent(g Group) (Record, bool) {
	unread, hasUnread := x.LeastRecentOf(g, true)
	read, hasRead := x.LeastRecentOf(g, false)
	if hasUnread && (!hasRead || cmp.Or(cmp.Compare(unread.Used, read.Used), unread.compare(read)) < 0) {
		return unread, true
	}
	return read, hasRead
}

// LeastRecentOf is like LeastRecent, but only for the sessions whose Record.Unread has the given value.
func (x *Index) LeastRecentOf(g Group, unread bool) (Record, bool) {
	order := firstOrder(g, unread)
	for e := range asSet(&x.evictables).from(evictable{order: order}) {
		if e.order>>usedBits == order>>usedBits {
			return x.Get(e.id)
		}
		break
	}
	return Record{}, false
}

// AppendEvictable appends the rules under which an index has evictable sessions, in the order of their prefixes. Its cost
// does not depend on the other rules.
func (r *Rules) AppendEvictable(rules []*Rule, x *Index) []*Rule {
	start := len(rules)
	for g, found := x.evictableGroup(0); found; g, found = x.evictableGroup(g + 1) {
		if rule := r.byGroup[g]; rule != nil {
			rules = append(rules, rule)
		}
	}
	slices.SortFunc(rules[start:], func(a, b *Rule) int { return cmp.Compare(a.Prefix, b.Prefix) })
	return rules
}

// evictableGroup returns the lowest group that has evictable sessions, beginning with the given one.
func (x *Index) evictableGroup(from Group) (g Group, found bool) {
	if from > groupMask {
		return 0, false
	}
	for e := range asSet(&x.evictables).from(evictable{order: firstOrder(from, true)}) {
		return Group(e.order >> (usedBits + 1)), true
	}
	return 0, false
}

// HasEvictable reports whether any record has a time in Used.
func (x *Index) HasEvictable() bool { return x.evictables.len > 0 }

// Evictables returns the number of records that have a time in Used, and how many of them are Unread.
func (x *Index) Evictables() (all, unread int) { return x.evictables.len, x.unreadEvictables }

// reorder updates the index by last use after a record has changed from old to now. The zero Record stands for no
// record.
func (x *Index) reorder(old, now Record) {
	if old.Used == now.Used && old.Group == now.Group && old.Unread == now.Unread {
		return
	}
	if old.Used != 0 {
		asSet(&x.evictables).delete(old.evictable())
	}
	if now.Used != 0 {
		asSet(&x.evictables).put(now.evictable())
	}
	if old.Used != 0 && old.Unread {
		x.unreadEvictables--
	}
	if now.Used != 0 && now.Unread {
		x.unreadEvictables++
	}
}
