package session

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"holdfast/fsm/session/scan"
)

// Handle identifies a session to clients without revealing its key, which often contains the cookie. It is the first 64
// bits of the key's SHA-256.
type Handle uint64

// HandleOf returns the handle of a key.
func HandleOf(key []byte) Handle {
	sum := sha256.Sum256(key)
	return Handle(binary.BigEndian.Uint64(sum[:]))
}

// String returns the handle as 16 hexadecimal digits.
func (h Handle) String() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(h)))
}

// ParseHandle is the inverse of Handle.String. It returns false if text is not 16 hexadecimal digits.
func ParseHandle(text []byte) (Handle, bool) {
	var b [8]byte
	if len(text) != 2*len(b) {
		return 0, false
	}
	_, err := hex.Decode(b[:], text)
	return Handle(binary.BigEndian.Uint64(b[:])), err == nil
}

// ID identifies a key by two hashes, without storing its name.
type ID struct {
	Handle Handle
	Hash   uint64 // locates the key in the keyspace; not a one-way hash, so clients never see it
}

func (a ID) compare(b ID) int {
	if a.Handle != b.Handle {
		return cmp.Compare(a.Handle, b.Handle)
	}
	return cmp.Compare(a.Hash, b.Hash)
}

// User identifies an application's user by the first 128 bits of the SHA-256 of the user id. With that many bits,
// nobody can choose an id that shares another user's sessions.
type User [2]uint64

// Nobody is the user of an anonymous session.
var Nobody User

// UserOf returns the User for a user id, or Nobody if the id is empty.
func UserOf(id []byte) User {
	if len(id) == 0 {
		return Nobody
	}
	sum := sha256.Sum256(id)
	return User{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

func (a User) compare(b User) int {
	if a[0] != b[0] {
		return cmp.Compare(a[0], b[0])
	}
	return cmp.Compare(a[1], b[1])
}

// Limit names the session policy, if any, that has made a key's deadline earlier than the application asked for.
type Limit uint8

const (
	NoLimit Limit = iota
	Lifetime
	Idle
	Probation
)

// Record is the session index's entry for one key under a rule.
type Record struct {
	ID
	User  User
	Began int64 // when the key began to name User, or became anonymous, in Unix milliseconds
	Asked int64 // unless Limit is NoLimit: the deadline that the application asked for, or 0 for none
	// Used is the session's last use, in milliseconds of the clock that is never set back, if the policy ANONYMOUS allows
	// evicting it, and otherwise 0. It may lie ahead by UseSlack.
	Used  int64
	Limit Limit

	Named      bool // User was set by SESSION SETUSER rather than found in the value
	Unreadable bool // the value cannot be decoded, and User is the last known user
	Adopted    bool // User was found by reindexing or in an imported value, so the real login may be earlier than Began
	Unread     bool // the anonymous session is known not to have been read since its creation: see Rule.TracksUnread

	Traits Traits
	Group  Group
}

// Traits is a bit set of further flags of a Record, which has only one byte left for them.
type Traits uint8

const (
	Foreign  Traits = 1 << iota // the key is not a session, so limits and revokes ignore it
	Marked                      // the value has the fencing token of a login
	Unmarked                    // the login on this fenced key had no fencing token, so the next login would lack one too

	predatesProbation // the session was Unread before its rule had the policy PROBATION, which therefore spares it

	Continued  // the session has come from another key, which still existed then
	SavedOnce  // the request that has logged in may have saved the session again, without knowing its mark
	SavedTwice // it may have done so twice

	portableTraits = Foreign | Marked | Unmarked // those that a Past has
)

// Has reports whether the record has a trait.
func (r *Record) Has(t Traits) bool { return r.Traits&t != 0 }

// Set sets the trait t if has is true, and clears it otherwise.
func (r *Record) Set(t Traits, has bool) {
	r.Traits &^= t
	if has {
		r.Traits |= t
	}
}

func (r Record) lead() uint64         { return uint64(r.Handle) }
func (r Record) compare(b Record) int { return r.ID.compare(b.ID) }

// See updates the record with the result of scanning the key's value, by the rules of cluster version 3. An unreadable
// value keeps the record's user.
func (r *Record) See(found scan.Result, now int64) {
	r.Unreadable = found.Outcome == scan.Unreadable
	switch {
	case found.Outcome == scan.User:
		r.Named = false
		r.become(UserOf(found.User), now)
	case r.Unreadable:
		r.Unread = false // somebody may be logged in
	case !r.Named:
		r.become(Nobody, now)
	}
}

// Classify is See for cluster version 4 and later. It also sets the record's Group, and the trait Foreign if the key is
// not a session.
func (r *Record) Classify(rule *Rule, found scan.Result, now int64) {
	foreign := found.Reason == scan.Stray
	if foreign || rule.User == "" {
		found = scan.Result{Outcome: scan.None}
	}
	r.See(found, now)
	if guest := []byte(rule.Guest); (r.Named || r.Unreadable) && rule.IsGuest(guest) && r.User == UserOf(guest) {
		r.Name(Nobody, now) // the record's user id has since been declared anonymous by the policy GUEST
	}
	if rule.User == "" {
		r.Unread = false // without the policy USER, nobody can tell whether somebody is logged in
	} else if rule.Prefix == "" && found.Reason != scan.Unfit {
		foreign = true // under the empty prefix, only a value that names a user shows that a key is a session
	}
	foreign = foreign && r.User == Nobody
	if r.Has(Foreign) && !foreign {
		r.Began = now // the session policies' time limits count from when the key became a session
	}
	r.Set(Foreign, foreign)
	r.Group, r.Unreadable = rule.Group, r.Unreadable && !foreign
}

// Name sets the record's user as SESSION SETUSER does, whatever the value says.
func (r *Record) Name(user User, now int64) {
	r.become(user, now)
	r.Named = user != Nobody
}

func (r *Record) become(user User, now int64) {
	if user != r.User {
		r.User, r.Began = user, now
		r.Adopted, r.Unread = false, false
		r.Set(Unmarked|Continued|SavedOnce|SavedTwice, false)
	}
}

// Wanted returns the deadline that the application asked for, given the key's actual deadline.
func (r *Record) Wanted(deadline int64) int64 {
	if r.Limit != NoLimit {
		return r.Asked
	}
	return deadline
}

// BeganBefore reports whether the login may have happened before the given time, at. If Began is later than now, the
// clock has since been set back, so the login may have happened at any time.
func (r *Record) BeganBefore(at, now int64) bool { return r.Adopted || r.Began < at || r.Began > now }
