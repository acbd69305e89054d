package transfer

import (
	"errors"
	"fmt"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
)

// OpenUndo returns a Source that undoes an operator's mistake, usually a flush. It has the keys of an earlier state,
// except those written, deleted or revoked after the flush. Sessions are imported with their entries in the session
// index. Importing from this Source makes Run fail if the target drops a session because its user is blocked, or
// because of a logout fence that the mistake may have set.
func OpenUndo(u *backups.Undo) Source {
	r := openState(u.Keys.All(), u.Keys.Superseded, u.Notes)
	r.plan.undo = u
	return r
}

// shortfall counts what an undo could not restore.
type shortfall struct {
	fenced, blocked int       // number of sessions dropped by a logout fence, and by a block of their user
	until           time.Time // when the last of those fences and blocks ends; zero if the target does not report it
	refusal         error     // the target's refusal to restore session records; nil if it accepted them
}

// note counts a session that the target has dropped because of a logout fence or a block of its user. Fenced sessions
// are not counted if no client wrote between the imported state and the flush (backups.Undo.Clean), because only a real
// logout can then have set the fence.
func (s *shortfall) note(e keycopy.Event, u *backups.Undo) {
	switch {
	case u == nil:
		return
	case e.Outcome == keycopy.Blocked:
		s.blocked++
	case u.Clean:
		return
	default:
		s.fenced++
	}
	if e.Until.After(s.until) {
		s.until = e.Until
	}
}

// err returns an error that describes the shortfall and tells the operator how to proceed, or nil if the undo was
// complete.
func (s *shortfall) err() error {
	var all []error
	when := "when they have ended"
	if !s.until.IsZero() {
		when = "after " + backups.FormatTime(s.until)
	}
	if s.fenced > 0 {
		all = append(all, fmt.Errorf("undo incomplete: fences keep out %s, because a mistaken deletion or revoke looks like a logout. "+
			"If it was a mistake, repeat the import %s, or at once while the policy's FENCE has the mode observe. "+
			"Either also brings back those that were really logged out", plural.Of(s.fenced, "session"), when))
	}
	if s.blocked > 0 {
		all = append(all, fmt.Errorf("undo incomplete: blocks of users keep out %s. Repeat the import %s, or after SESSION UNFENCE USER",
			plural.Of(s.blocked, "session"), when))
	}
	if s.refusal != nil {
		all = append(all, fmt.Errorf("undo incomplete: the target takes sessions only as new logins (%w). So LIFETIME, CAP and BEFORE "+
			"count from the import, reads do not extend a session under IDLE, SESSION SETUSER is forgotten, and a dry run meets no fence. "+
			"To avoid that, raise the cluster to version 5 before the import; afterwards, SESSION REVOKEALL ends such sessions", s.refusal))
	}
	return errors.Join(all...)
}
