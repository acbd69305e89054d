package session

import (
	"cmp"
	"iter"
	"slices"
)

// Undo receives the inverse of each change.
type Undo func(inverse func())

// Index holds the records of one database. The zero value is empty.
type Index struct {
	Pass Pass

	records setData[Record]
	members setData[member] // derived from the records with a user
	checks  setData[Check]

	all    Census
	groups map[Group]*Census
}

// Pass is the progress of the walk over all keys that follows a change of the policies.
type Pass struct {
	Running    bool
	Incomplete bool   // the change may affect who owns which session
	Cursor     uint64 // keys with lower hashes are done
}

// Pending reports whether the pass has yet to reach a key's hash.
func (p *Pass) Pending(hash uint64) bool { return p.Running && hash >= p.Cursor }

// member leads from the start of a user's hash to the records with a handle. Those have the rest of both hashes.
type member struct {
	user   uint64 // with the record's group in the bits of groupMask
	handle Handle
}

func (r Record) member() member { return member{r.User[0]&^groupMask | uint64(r.Group), r.Handle} }

func (m member) lead() uint64 { return m.user }
func (m member) compare(b member) int {
	if m.user != b.user {
		return cmp.Compare(m.user, b.user)
	}
	return cmp.Compare(m.handle, b.handle)
}

// Check is an appointment to count a user's sessions against the cap.
type Check struct {
	At   int64
	User User
}

func (c Check) lead() uint64        { return uint64(c.At) }
func (c Check) compare(b Check) int { return cmp.Or(cmp.Compare(c.At, b.At), c.User.compare(b.User)) }

// What items count for against the memory limit, with the free room in their chunks. These belong to the cluster version.
const (
	recordBytes = 64
	memberBytes = 20
	checkBytes  = 28
	fenceBytes  = 110

	extensionBytes = 18 // more for a fence with a Since
)

// Bytes estimates the index's memory from its content alone.
func (x *Index) Bytes() int {
	return x.records.len*recordBytes + x.members.len*memberBytes + x.checks.len*checkBytes
}

// Counts returns the number of records, of those with a user, of distinct users (by 54 bits of their hash), and of
// unreadable values whose user the application has not named.
func (x *Index) Counts() (keys, sessions, users, unreadable int) {
	return x.all.Keys, x.all.Sessions, x.all.Users, x.all.Unreadable
}

// Census returns the counts of a group.
func (x *Index) Census(g Group) Census { return *cmp.Or(x.groups[g], new(Census)) }

// Get returns a key's record.
func (x *Index) Get(id ID) (Record, bool) { return asSet(&x.records).get(Record{ID: id}) }

// From visits the records in the order of their handles. The index must not change meanwhile.
func (x *Index) From(h Handle) iter.Seq[Record] {
	return asSet(&x.records).from(Record{ID: ID{Handle: h}})
}

// Of visits a user's records in the order of their groups and handles. The index must not change meanwhile.
func (x *Index) Of(user User) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for m := range asSet(&x.members).from(member{user: user[0] &^ groupMask}) {
			if (m.user^user[0])&^groupMask != 0 {
				return
			}
			for r := range x.behind(m) {
				if r.User == user && !yield(r) {
					return
				}
			}
		}
	}
}

// Count returns how many sessions a user has in a group, going by 54 bits of the user's hash.
func (x *Index) Count(user User, g Group) (n int) {
	first := Record{User: user, Group: g}.member()
	for m := range asSet(&x.members).from(first) {
		if m.user != first.user {
			break
		}
		n++
	}
	return n
}

// behind visits the records that a member stands for: one, unless hashes collide.
func (x *Index) behind(m member) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for r := range x.From(m.handle) {
			if r.Handle != m.handle || r.User != Nobody && r.member() == m && !yield(r) {
				return
			}
		}
	}
}

// Put adds or replaces a record.
func (x *Index) Put(r Record, undo Undo) {
	old, replaced := x.put(r)
	if !replaced {
		undo(func() { x.delete(r.ID) })
	} else if old != r {
		undo(func() { x.put(old) })
	}
}

// Delete removes a key's record, if there is one, and returns it.
func (x *Index) Delete(id ID, undo Undo) (Record, bool) {
	old, found := x.delete(id)
	if found {
		undo(func() { x.put(old) })
	}
	return old, found
}

func (x *Index) put(r Record) (old Record, replaced bool) {
	old, replaced = asSet(&x.records).put(r)
	if replaced {
		x.count(old, -1)
	}
	x.count(r, 1)
	x.derive(old, r)
	return old, replaced
}

func (x *Index) delete(id ID) (old Record, found bool) {
	old, found = asSet(&x.records).delete(Record{ID: id})
	if found {
		x.count(old, -1)
	}
	x.derive(old, Record{})
	return old, found
}

func (x *Index) count(r Record, n int) {
	x.all.count(r, n)
	x.group(r.Group).count(r, n)
}

func (x *Index) group(g Group) *Census {
	if c := x.groups[g]; c != nil {
		return c
	}
	if x.groups == nil {
		x.groups = map[Group]*Census{}
	}
	x.groups[g] = new(Census)
	return x.groups[g]
}

// derive follows a record's change in members and the counts of users. The zero Record stands for none.
func (x *Index) derive(old, now Record) {
	if old.User == now.User && old.Group == now.Group {
		return
	}
	if old.User != Nobody {
		x.release(old.member())
	}
	if now.User != Nobody {
		x.countUser(now.member(), 1)
		asSet(&x.members).put(now.member())
	}
}

// release removes a member unless another record needs it.
func (x *Index) release(m member) {
	for range x.behind(m) {
		return
	}
	asSet(&x.members).delete(m)
	x.countUser(m, -1)
}

// countUser adds n to those counts of users in which no member stands for the user of m.
func (x *Index) countUser(m member, n int) {
	if x.has(m.user, 0) {
		return
	}
	x.group(Group(m.user & groupMask)).Users += n
	if !x.has(m.user, groupMask) {
		x.all.Users += n
	}
}

// has reports whether a member has a value of user, whatever its ignored bits are.
func (x *Index) has(user, ignored uint64) bool {
	for m := range asSet(&x.members).from(member{user: user &^ ignored}) {
		return (m.user^user)&^ignored == 0
	}
	return false
}

// Schedule adds a check, unless it is there already.
func (x *Index) Schedule(c Check, undo Undo) {
	_, there := asSet(&x.checks).put(c)
	if !there {
		undo(func() { asSet(&x.checks).delete(c) })
	}
}

// NextCheck returns the earliest check.
func (x *Index) NextCheck() (Check, bool) { return asSet(&x.checks).first() }

// Checked removes a check. It cannot be undone.
func (x *Index) Checked(c Check) { asSet(&x.checks).delete(c) }

// Equal reports whether two indexes have the same records, and derive the same from them.
func (x *Index) Equal(other *Index) bool {
	for g := range Group(groupMask + 1) {
		if x.Census(g) != other.Census(g) {
			return false
		}
	}
	return x.all == other.all &&
		slices.Equal(slices.Collect(x.From(0)), slices.Collect(other.From(0))) &&
		slices.Equal(slices.Collect(asSet(&x.members).from(member{})), slices.Collect(asSet(&other.members).from(member{})))
}
