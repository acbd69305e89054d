// Package endings holds the replicated history of how users' sessions have ended. It knows keys and users only by their
// hashes. Times are in milliseconds. See docs/internals/keyspace.md#the-history-of-endings.
package endings

import "holdfast/fsm/session"

// Cause says why a session has ended, or why a write was dropped. Snapshots hold its number.
type Cause uint8

// The causes, which docs/reference/sessions.md#session-history explains.
const (
	Logout Cause = iota
	TTL
	Idle
	Lifetime
	Cap
	Revoke
	Eviction
	Flush
	Replaced
	Fence
	NewID
	Moved
	Restore
	Dropped
	Blocked

	// The remaining causes are notes, of which Log.Find returns only Continued. An order is a revoke itself, whether or not
	// it has found sessions. Its Began is the revoke's option BEFORE, and its Prefix the option PREFIX.

	UserOrder // for the sessions of the User, or of all users if that is 0, except the one with the Handle
	KeyOrder  // for the session with the Handle
	Undone    // an import has taken back the session's ending
	Continued // a mark has shown that the session's last Logout was a NewID

	// Counted is the number of causes that have a counter of ended sessions. They come first.
	Counted = Restore
)

var causeNames = [...]string{Logout: "logout", TTL: "ttl", Idle: "idle", Lifetime: "lifetime", Cap: "cap", Revoke: "revoke",
	Eviction: "eviction", Flush: "flush", Replaced: "replaced", Fence: "fence", NewID: "new-id", Moved: "moved", Restore: "restore",
	Dropped: "dropped", Blocked: "blocked", UserOrder: "user-order", KeyOrder: "key-order", Undone: "undone", Continued: "continued"}

// String returns the name by which commands and metrics show the cause.
func (c Cause) String() string { return causeNames[c] }

// IsOrder reports whether an entry with this cause is a revoke itself.
func (c Cause) IsOrder() bool { return c == UserOrder || c == KeyOrder }

// IsDeliberate reports whether the cause has ended a session because a client or a policy wanted that.
func (c Cause) IsDeliberate() bool { return c < Counted && c != TTL && c != Eviction && c != Flush }

// Entry is one ending of a session, or one dropped write.
type Entry struct {
	At    int64 // Unix milliseconds
	Until int64 // if the entry is a trace of many endings, the time of the last; otherwise 0
	Began int64 // the login in Unix milliseconds, of which a Log keeps the whole seconds; 0 if unknown
	Cause Cause

	User   uint64 // the first 64 bits of the session.User
	Handle session.Handle
	DB     uint8
	Label

	AllDatabases bool // the entry is an order that applies whatever DB says
	MayBeNewID   bool // the user logged in on another key within Window of this Logout, so it may have been a change of id

	// Unlisted means that the entry stands for many sessions under its prefix, and does not say whose they were.
	Unlisted bool
}

// Label holds the texts of an Entry, which many entries share.
type Label struct {
	Prefix, App string // those of the session's session.Rule
	Command     string // the command that has ended the session; "" if none has
	By          string // the ACL user that has sent that command; "" if unknown
}

// Query selects the entries of one user or, if User is session.Nobody, of one key.
type Query struct {
	User   session.User
	Handle session.Handle
}

// hash returns the value that Entry.User or Entry.Handle must have.
func (q Query) hash() uint64 {
	if q.User != session.Nobody {
		return q.User[0]
	}
	return uint64(q.Handle)
}

func (q Query) selects(user uint64, handle session.Handle) bool {
	if q.User != session.Nobody {
		return user == q.User[0]
	}
	return handle == q.Handle
}
