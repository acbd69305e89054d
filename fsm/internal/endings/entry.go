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

	// Counted is the number of causes that have a counter of ended sessions. They come first.
	Counted = Restore
)

var causeNames = [...]string{Logout: "logout", TTL: "ttl", Idle: "idle", Lifetime: "lifetime", Cap: "cap", Revoke: "revoke",
	Eviction: "eviction", Flush: "flush", Replaced: "replaced", Fence: "fence", NewID: "new-id", Moved: "moved", Restore: "restore",
	Dropped: "dropped", Blocked: "blocked"}

// String returns the name by which commands and metrics show the cause.
func (c Cause) String() string { return causeNames[c] }

// Entry is one ending of a session, or one dropped write.
type Entry struct {
	At    int64 // Unix milliseconds
	Began int64 // the login in Unix milliseconds, of which a Log keeps the whole seconds; 0 if unknown
	Cause Cause

	User   uint64 // the first 64 bits of the session.User
	Handle session.Handle
	DB     uint8
	Label

	// Unlisted means that the entry stands for all sessions under its prefix, and does not say whose they were.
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
