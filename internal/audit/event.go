// Package audit writes the audit trail: the log lines that say who has administered the cluster, revoked sessions, read
// secrets or failed to log in, and how the members have changed. See docs/operate/audit.md.
package audit

import (
	"encoding/binary"
	"hash/maphash"
	"log/slog"
	"strings"
)

// Event is one action or login. None of its fields may hold a key, a value or a password.
type Event struct {
	Source  Source
	Class   Class
	Action  string // the command's full name, such as "acl|setuser", or the API's route
	User    string // the ACL user, Unknown or Cluster
	Client  string // the client's address; behind an agent, the address that the agent has reported
	Agent   string // the address of the agent's connection; "" for a direct client
	Outcome string // OK, Undone, or the code of an error, such as NOPERM
	Reason  string // why the outcome is Uncertain
	Details []slog.Attr

	// Arguments tells apart actions whose Details are equal because they hide something, such as two passwords.
	Arguments Fingerprint
	// NoEffect means that the action has succeeded, but found nothing to change.
	NoEffect bool
}

// The values of Event.User that name no ACL user.
const (
	Unknown = "(unknown)" // the client has not logged in, or has named a user that does not exist
	Cluster = "(cluster)" // the nodes have made the change
)

// The outcomes that are not refusals.
const (
	OK        = "OK"
	Undone    = "UNDONE"    // a script has run the command, and was rolled back
	Uncertain = "UNCERTAIN" // the error code for an unknown outcome
)

// MayHaveRun reports whether the action has or may have taken effect.
func (e *Event) MayHaveRun() bool { return e.Outcome == OK || e.Outcome == Uncertain }

// MayHaveChanged reports whether the action has or may have changed anything.
func (e *Event) MayHaveChanged() bool { return e.MayHaveRun() && !e.NoEffect && e.Class != Poll }

// Fail sets the outcome from the text of an error that begins with its code. Of the rest, which may quote the arguments, it
// keeps only the first clause of an UNCERTAIN.
func (e *Event) Fail(text string) {
	e.Outcome, text, _ = strings.Cut(strings.TrimSpace(text), " ")
	if e.Outcome == Uncertain {
		text, _, _ = strings.Cut(text, ": ")
		e.Reason, _, _ = strings.Cut(text, "; ")
	}
}

// Source selects the message of an event's line.
type Source uint8

// The sources of events.
const (
	Command       Source = iota // a command of a Redis client or of its script
	Console                     // a call of the console's API
	ConsoleLogin                // a login at the console
	FailedLogin                 // a wrong password or certificate
	NodeStart                   // a node's start with a changed setting; Event.Client is the node's id
	ClusterChange               // a change of the members or of the cluster version; Event.Client is the node's id
)

// Class says how often an action can occur, and thus when it is summarized: see Trail.
type Class uint8

// The classes of actions.
const (
	Routine Class = iota // an action that applications and their scripts take too, or that changes nothing lasting
	Change               // an administrator's change of users, settings or members
	Poll                 // a read that monitoring repeats
)

// Fingerprint is a hash of an action's arguments. It is never logged, and its key never leaves the process.
type Fingerprint uint64

var seed = maphash.MakeSeed()

// FingerprintOf returns the fingerprint of a list of arguments.
func FingerprintOf(args ...[]byte) Fingerprint {
	var h maphash.Hash
	h.SetSeed(seed)
	var length [8]byte
	for _, arg := range args {
		binary.BigEndian.PutUint64(length[:], uint64(len(arg)))
		h.Write(length[:])
		h.Write(arg)
	}
	return Fingerprint(h.Sum64())
}

// identity is equal for two events if the same user has done the same with the same result.
func (e *Event) identity() uint64 {
	type content struct {
		action, user, outcome, details string
		arguments                      Fingerprint
	}
	return maphash.Comparable(seed, content{e.Action, e.User, e.Outcome, slog.GroupValue(e.Details...).String(), e.Arguments})
}

// subject returns the first word of the action, such as "acl". Actions on one subject can undo each other.
func (e *Event) subject() string {
	if end := strings.IndexAny(e.Action, "|/"); end >= 0 {
		return e.Action[:end]
	}
	return e.Action
}
