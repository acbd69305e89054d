package session

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"holdfast/fsm/session/scan"
)

// Handle names a session to clients: the first 64 bits of the SHA-256 of its key, which is often the cookie.
type Handle uint64

// HandleOf returns the handle of a key.
func HandleOf(key []byte) Handle {
	sum := sha256.Sum256(key)
	return Handle(binary.BigEndian.Uint64(sum[:]))
}

// String returns 16 hexadecimal digits.
func (h Handle) String() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(h)))
}

// ParseHandle is the inverse of String.
func ParseHandle(text []byte) (Handle, bool) {
	var b [8]byte
	if len(text) != 2*len(b) {
		return 0, false
	}
	_, err := hex.Decode(b[:], text)
	return Handle(binary.BigEndian.Uint64(b[:])), err == nil
}

// ID identifies a key without holding it.
type ID struct {
	Handle Handle
	Hash   uint64 // locates the key in the keyspace; it is not one-way, so clients never see it
}

func (a ID) compare(b ID) int {
	if a.Handle != b.Handle {
		return cmp.Compare(a.Handle, b.Handle)
	}
	return cmp.Compare(a.Hash, b.Hash)
}

// User is the first 128 bits of the SHA-256 of a user's id, so that nobody can choose a name that shares another's sessions.
type User [2]uint64

// Nobody is the user of an anonymous session.
var Nobody User

// UserOf returns the user with an id, and Nobody for an empty one.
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

// Limit is a policy that has brought a key's deadline forward.
type Limit uint8

const (
	NoLimit Limit = iota
	Lifetime
	Idle
	Probation
)

// Record is what the index knows of a key under a rule.
type Record struct {
	ID
	User  User
	Began int64 // when the key began to name User, or to name nobody
	Asked int64 // unless Limit is NoLimit: the deadline that the application asked for, 0 for none
	Limit Limit

	Named      bool // the application has named User, rather than the value
	Unreadable bool // the value; User is the last one known
	Adopted    bool // the key is older than its policy, so the login may be earlier than Began
	Unread     bool // on probation

	Traits Traits
	Group  Group
}

// Traits are further flags of a record, which has only one byte left for them.
type Traits uint8

const (
	Foreign  Traits = 1 << iota // the key is no session, so limits and revokes spare it
	Marked                      // the value has a mark, as it should under MarkLogin
	Unmarked                    // the login has discarded the mark that a fence needs, so another login would too
)

// Has reports whether the record has a trait.
func (r *Record) Has(t Traits) bool { return r.Traits&t != 0 }

// Set gives the record a trait, or takes it.
func (r *Record) Set(t Traits, has bool) {
	r.Traits &^= t
	if has {
		r.Traits |= t
	}
}

func (r Record) lead() uint64         { return uint64(r.Handle) }
func (r Record) compare(b Record) int { return r.ID.compare(b.ID) }

// See updates the record with what the key's value says.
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

// Classify is See as of cluster version 4, which also tells sessions from other keys.
func (r *Record) Classify(rule *Rule, found scan.Result, now int64) {
	foreign := found.Reason == scan.Stray
	if foreign || rule.User == "" {
		found = scan.Result{Outcome: scan.None}
	}
	r.See(found, now)
	if guest := []byte(rule.Guest); (r.Named || r.Unreadable) && rule.IsGuest(guest) && r.User == UserOf(guest) {
		r.Name(Nobody, now) // the record is older than GUEST
	}
	if rule.User == "" {
		r.Unread = false // somebody may be logged in
	} else if rule.Prefix == "" && found.Reason != scan.Unfit {
		foreign = true // without a prefix, only a user shows that a key is a session
	}
	foreign = foreign && r.User == Nobody
	if r.Has(Foreign) && !foreign {
		r.Began = now // its limits count from when it became a session
	}
	r.Set(Foreign, foreign)
	r.Group, r.Unreadable = rule.Group, r.Unreadable && !foreign
}

// Name sets the user on the application's word.
func (r *Record) Name(user User, now int64) {
	r.become(user, now)
	r.Named = user != Nobody
}

func (r *Record) become(user User, now int64) {
	if user != r.User {
		r.User, r.Began = user, now
		r.Adopted, r.Unread = false, false
		r.Set(Unmarked, false)
	}
}

// Wanted returns the deadline that the application asked for, given the key's actual one.
func (r *Record) Wanted(deadline int64) int64 {
	if r.Limit != NoLimit {
		return r.Asked
	}
	return deadline
}

// BeganBefore reports whether the login may have been before a time. A Began after now is from a clock that has since
// been set back, and says nothing.
func (r *Record) BeganBefore(at, now int64) bool { return r.Adopted || r.Began < at || r.Began > now }
