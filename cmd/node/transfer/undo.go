package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	fsmsession "holdfast/fsm/session"
	"holdfast/internal/infotext"
)

// OpenUndo returns a Source that undoes an operator's mistake, usually a flush. Sessions are imported with their entries
// in the session index. Importing from this Source makes Run fail if the target drops a session because its user is
// blocked, or because of a logout fence that the mistake has set.
func OpenUndo(u *backups.Undo) Source {
	keys, superseded := u.Keys.All(), u.Keys.Superseded
	if u.Replaces {
		keys, superseded = u.Keys.Original(), u.Keys.Ended
	}
	r := openState(keys, superseded, u.Notes)
	r.plan.undo = u
	return r
}

// MarkLog puts a marker into the log of the target, and returns the id of its cluster: see backups.UndoOptions.MarkLog.
// The id is "" if the target is not Holdfast, or refuses.
func (o *Options) MarkLog(ctx context.Context, marker string) (cluster string, err error) {
	server, _, err := o.server()
	if err != nil {
		return "", err
	}
	conn, err := server.Connect(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	info, err := redis.String(redis.DoContext(conn, ctx, "CLUSTER", "INFO"))
	cluster = infotext.Field(info, "cluster_id")
	if cluster != "" {
		_, err = redis.DoContext(conn, ctx, "DEL", marker) // no such key exists, so a dry run changes nothing either
	}
	if keycopy.IsDenied(err) {
		return "", nil
	}
	return cluster, err
}

// undoOption returns keycopy.Options.Undo for an undo, which may be nil. A flush has set no fence, and needs none.
func undoOption(u *backups.Undo) []any {
	if u == nil || u.Deletion.First == 0 {
		return nil
	}
	return []any{int64(u.Deletion.From), int64(u.Deletion.To), u.Keys.FencingToken()}
}

// takenKey identifies a key that was written, in less memory than its name would take.
type takenKey struct {
	db     int
	handle fsmsession.Handle
}

// undoesInPlace reports whether the import puts missing keys back where a mistake has removed them.
func (r *run) undoesInPlace() bool {
	return r.plan.undo != nil && r.plan.undo.IsLive && !r.DryRun && !r.Replace && r.Prefix == "" && r.DB < 0
}

func (r *run) noteTaken(e keycopy.Event) {
	if r.taken != nil {
		r.taken[takenKey{e.DB, fsmsession.HandleOf([]byte(e.Key))}] = true
	}
}

// removeLate deletes the keys that the undo has written although a client had deleted or revoked them a moment earlier.
// They were missing then, so only the log knows of it.
func (r *run) removeLate(ctx context.Context) error {
	u := r.plan.undo
	if err := u.ReadLate(ctx); err != nil {
		return fmt.Errorf("the logouts during the import are unknown: %w", err)
	}
	late := map[int][]string{}
	for db, key := range u.Keys.Late() {
		if r.taken[takenKey{db, fsmsession.HandleOf([]byte(key))}] {
			late[db] = append(late[db], key)
		}
	}
	r.isRemoving = true
	for db, keys := range late {
		if err := r.target.Remove(ctx, db, keys); err != nil {
			return err
		}
	}
	return nil
}

// shortfall counts what an undo could not restore.
type shortfall struct {
	fenced, blocked int       // number of sessions dropped by a logout fence, and by a block of their user
	until           time.Time // when the last of those fences and blocks ends; zero if the target does not report it
	refusal         error     // the target's refusal to restore session records; nil if it accepted them
}

// noteShortfall counts a session that an undo has lost to a block of its user, or to a fence of the mistake, which a target
// below cluster version 9 cannot pass.
func (r *run) noteShortfall(e keycopy.Event) {
	s := &r.shortfall
	switch u := r.plan.undo; {
	case u == nil:
		return
	case e.Outcome == keycopy.Blocked:
		s.blocked++
	case u.Deletion.First == 0, r.target.TakesUndo():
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
		all = append(all, fmt.Errorf("undo incomplete: the mistake's fences keep out %s. Repeat the import %s, or after holdfast upgrade finish",
			plural.Of(s.fenced, "session"), when))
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
