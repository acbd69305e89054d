package session

import (
	"cmp"
	"errors"
	"strings"
)

// UseSlack is for how many milliseconds a use of an existing anonymous session counts ahead in Record.Used. Further
// reads in that time then need no log entry to keep it ahead of the sessions that a crawler creates meanwhile.
const UseSlack = 30_000

// setAnonymous parses the policy ANONYMOUS, which says whether sessions without a user are evicted at maxmemory.
func setAnonymous(r *Rule, value string) error {
	r.EvictsAnonymous = strings.EqualFold(value, "evict")
	if !r.EvictsAnonymous && !strings.EqualFold(value, "keep") {
		return errors.New("the value is neither evict nor keep")
	}
	return nil
}

// IsAnonymous reports whether the record is that of a session whose value can be decoded and names nobody.
func (r *Record) IsAnonymous() bool { return r.User == Nobody && !r.Unreadable && !r.Has(Foreign) }

// MayEvict reports whether the policy ANONYMOUS allows evicting the session with the given record.
func (r *Rule) MayEvict(record *Record) bool { return r.EvictsAnonymous && record.IsAnonymous() }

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
	order uint64 // the record's Group, followed by usedBits bits of its Used
	id    ID
}

const usedBits = 54

func (r Record) evictable() evictable {
	return evictable{uint64(r.Group)<<usedBits | uint64(min(r.Used, 1<<usedBits-1)), r.ID}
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
	for e := range asSet(&x.evictables).from(evictable{order: uint64(g) << usedBits}) {
		if Group(e.order>>usedBits) == g {
			return x.Get(e.id)
		}
		break
	}
	return Record{}, false
}

// HasEvictable reports whether any record has a time in Used.
func (x *Index) HasEvictable() bool { return x.evictables.len > 0 }

// reorder updates the index by last use after a record has changed from old to now. The zero Record stands for no
// record.
func (x *Index) reorder(old, now Record) {
	if old.Used == now.Used && old.Group == now.Group {
		return
	}
	if old.Used != 0 {
		asSet(&x.evictables).delete(old.evictable())
	}
	if now.Used != 0 {
		asSet(&x.evictables).put(now.evictable())
	}
}
