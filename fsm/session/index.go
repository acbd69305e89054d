package session

import (
	"cmp"
	"iter"
	"slices"
)

// Undo is a callback that receives the inverse of each change, so that the caller can roll the change back.
type Undo func(inverse func())

// Index is the session index of one database. It has a Record for each key that a session policy covers, and finds
// records by key and by user. The zero value is empty.
type Index struct {
	Pass Pass

	records setData[Record]
	members setData[member] // the index by user, derived from the records that have a user
	checks  setData[Check]

	origins setData[origin] // the users from whom sessions have passed to others: see Origins
	heirs   setData[heir]   // the same by user

	evictables       setData[evictable] // the index by last use, derived from the records that have a time in Used
	unreadEvictables int                // how many of those records are Unread

	revokes    []*Revoke       // the revokes in force, oldest first; never changed in place
	spared     setData[spared] // the records that those revokes would select, had they not been stored later
	lastRevoke uint64          // the number of the latest revoke; 0 while none is in force
	fencedUpTo uint64          // the sessions of the revokes up to this number have their fences: see SetFenced

	all    Census
	groups map[Group]*Census
}

// Pass is the progress of the reindexing pass: the incremental scan of all keys that follows a change of the session
// policies.
type Pass struct {
	Running     bool
	Incomplete  bool   // the policy change may affect who owns which session, so lookups can miss sessions until the pass ends
	Cursor      uint64 // keys whose hashes are lower than this have been reindexed
	KeepsValues bool   // the pass writes no marks, because it follows a rise of the cluster version and not a policy change
}

// Pending reports whether a running pass has yet to reach the key with the given hash.
func (p *Pass) Pending(hash uint64) bool { return p.Running && hash >= p.Cursor }

// member is an entry of the index by user. It maps the leading bits of a user's hash to the handle of one of that
// user's sessions. The record with that handle has the user's full hash and the key's full ID.
type member struct {
	user   uint64 // the first 54 bits of the user's hash, with the record's Group in the bits of groupMask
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

// Check is a scheduled count of a user's sessions against the policy CAP, due at the time At.
type Check struct {
	At   int64
	User User
}

func (c Check) lead() uint64        { return uint64(c.At) }
func (c Check) compare(b Check) int { return cmp.Or(cmp.Compare(c.At, b.At), c.User.compare(b.User)) }

// Bytes that each item counts for against maxmemory, including the spare capacity of its chunk. Changing these numbers
// needs a new cluster version.
const (
	recordBytes = 64
	memberBytes = 20
	checkBytes  = 28
	fenceBytes  = 110

	evictableBytes = 36
	originBytes    = 72

	extensionBytes = 18 // added to fenceBytes for a fence that has its own fencing token (Fence.Since), and again for Fence.Began
)

// Bytes returns the memory that the index counts for against maxmemory. It depends only on the content, so it is the
// same on every node.
func (x *Index) Bytes() int {
	return x.records.len*recordBytes + x.members.len*memberBytes + x.checks.len*checkBytes + x.evictables.len*evictableBytes +
		x.origins.len*originBytes
}

// Counts returns the number of records, of records with a user, of distinct users (told apart by 54 bits of their
// hash), and of unreadable values whose user was not set with SESSION SETUSER.
func (x *Index) Counts() (keys, sessions, users, unreadable int) {
	return x.all.Keys, x.all.Sessions, x.all.Users, x.all.Unreadable
}

// Census returns the counts of keys, sessions and users under the rule that g identifies.
func (x *Index) Census(g Group) Census { return *cmp.Or(x.groups[g], new(Census)) }

// Get returns a key's record.
func (x *Index) Get(id ID) (Record, bool) { return asSet(&x.records).get(Record{ID: id}) }

// From iterates over the records in the order of their handles, starting at h. The index must not change during the
// iteration.
func (x *Index) From(h Handle) iter.Seq[Record] {
	return asSet(&x.records).from(Record{ID: ID{Handle: h}})
}

// Of iterates over a user's records in the order of their groups and handles. The index must not change during the
// iteration.
func (x *Index) Of(user User) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, r := range x.Walk(user, Position{}) {
			if user == Nobody || !yield(r) {
				return
			}
		}
	}
}

// Count returns how many sessions a user has in a group. It compares only 54 bits of the user's hash.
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

// recordsOf iterates over the records that an entry of the index by user refers to: one, unless hashes collide.
func (x *Index) recordsOf(m member) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for r := range x.From(m.handle) {
			if r.Handle != m.handle || r.User != Nobody && r.member() == m && !yield(r) {
				return
			}
		}
	}
}

// Put adds or replaces a record. The revokes in force spare it.
func (x *Index) Put(r Record, undo Undo) {
	x.spare(&r, undo)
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
		x.unspare(id, undo)
		x.SetOrigins(id, nil, undo)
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
	x.reorder(old, r)
	return old, replaced
}

func (x *Index) delete(id ID) (old Record, found bool) {
	old, found = asSet(&x.records).delete(Record{ID: id})
	if found {
		x.count(old, -1)
	}
	x.derive(old, Record{})
	x.reorder(old, Record{})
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

// derive updates Index.members and the counts of users after a record has changed from old to now. The zero Record
// stands for no record.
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

// release removes an entry from the index by user, unless it still refers to some record.
func (x *Index) release(m member) {
	for range x.recordsOf(m) {
		return
	}
	asSet(&x.members).delete(m)
	x.countUser(m, -1)
}

// countUser adds n to the number of distinct users in m's Group if m's user has no other entry in that Group in the
// index by user. It does the same for the overall number of users if the user has no other entry at all. Call it while
// m itself is not in Index.members.
func (x *Index) countUser(m member, n int) {
	if x.has(m.user, 0) {
		return
	}
	x.group(Group(m.user & groupMask)).Users += n
	if !x.has(m.user, groupMask) {
		x.all.Users += n
	}
}

// has reports whether the index by user has an entry whose field member.user equals the given value, disregarding the
// bits set in ignored.
func (x *Index) has(user, ignored uint64) bool {
	for m := range asSet(&x.members).from(member{user: user &^ ignored}) {
		return (m.user^user)&^ignored == 0
	}
	return false
}

// Schedule adds a check of the policy CAP, unless the same check is already scheduled.
func (x *Index) Schedule(c Check, undo Undo) {
	_, there := asSet(&x.checks).put(c)
	if !there {
		undo(func() { asSet(&x.checks).delete(c) })
	}
}

// NextCheck returns the earliest scheduled check of the policy CAP, or false if there is none.
func (x *Index) NextCheck() (Check, bool) { return asSet(&x.checks).first() }

// IsScheduled reports whether a check of the policy CAP is scheduled.
func (x *Index) IsScheduled(c Check) bool {
	_, there := asSet(&x.checks).get(c)
	return there
}

// Checked removes a check of the policy CAP from the schedule. The removal cannot be rolled back.
func (x *Index) Checked(c Check) { asSet(&x.checks).delete(c) }

// Equal reports whether two indexes have the same records, and the same counts and the same indexes by user and by last use.
func (x *Index) Equal(other *Index) bool {
	for g := range Group(groupMask + 1) {
		if x.Census(g) != other.Census(g) {
			return false
		}
	}
	return x.all == other.all && x.unreadEvictables == other.unreadEvictables &&
		slices.Equal(slices.Collect(x.From(0)), slices.Collect(other.From(0))) &&
		slices.Equal(slices.Collect(asSet(&x.members).from(member{})), slices.Collect(asSet(&other.members).from(member{}))) &&
		slices.Equal(slices.Collect(asSet(&x.evictables).from(evictable{})), slices.Collect(asSet(&other.evictables).from(evictable{})))
}
