package backups

import (
	"context"
	"fmt"

	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
)

// Undo holds the keys of an earlier state that are to be imported into a running cluster, usually to undo a flush.
type Undo struct {
	Keys  *fsm.Undo
	Notes []string // messages for the operator, which say up to when logouts and revokes were taken into account

	// Clean reports that the archive shows a flush after the state being imported, and no client write between that
	// state and the flush. If Clean is false, what looks like a session's logout may be part of the mistake that is
	// being undone.
	Clean bool
}

// laterHistory summarizes what the log archive shows after the state that is being imported.
type laterHistory struct {
	flushes []Position
	between bool // clients wrote between the imported state and the first flush
}

func (q *laterHistory) noteEntry(entry archived, flushes []fsm.Flush) {
	if len(flushes) > 0 {
		q.flushes = append(q.flushes, entry.position())
	} else if q.flushes == nil && !fsm.IsHousekeeping(entry.data) {
		q.between = true
	}
}

const comeBack = "come back unless a fence stops them"

// UndoAll returns all keys of the state for an import, regardless of later writes, deletions and logouts.
func (s *State) UndoAll() *Undo {
	revived := fmt.Sprintf("with --replace, sessions that were logged out since %v %s", s.Position, comeBack)
	return &Undo{Keys: s.Machine.BeginUndo(), Notes: append(s.Warnings, revived)}
}

// Undo returns the keys of the state for an import that undoes the next flush. It replays the rest of the archive to
// learn which keys were written, deleted or revoked after that flush, because importing those keys would undo a later
// write instead. The replay advances s.
func (s *State) Undo(ctx context.Context) (*Undo, error) {
	from, keys := s.Position, s.Machine.BeginUndo()
	if s.unlisted {
		s.findArchive(ctx)
	}
	var q laterHistory
	s.onApply = q.noteEntry
	if _, err := s.replay(ctx, Point{}); err != nil {
		return nil, fmt.Errorf("read the logouts after %v: %w; nothing was imported, so repeat the command", s.Position, err)
	}
	if err := s.fault(); err != nil {
		s.Warnings = append(s.Warnings, err.Error())
	}
	s.Warnings = append(s.Warnings, q.notes(from, s.Position)...)
	return &Undo{Keys: keys, Notes: s.Warnings, Clean: q.flushes != nil && !q.between}, nil
}

// findArchive lists the destination and attaches the log archive of a backup that was restored by its file name. A
// failure only adds a warning, because permission to read that one file must be enough to import it.
func (s *State) findArchive(ctx context.Context) {
	c, err := s.destination.catalog(ctx)
	if err != nil {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the archive was not read: %v", err))
		return
	}
	e, _ := parseName(s.Backup)
	if base, labelled := c.label(e); labelled {
		s.attachArchive(c, base)
	}
}

// notes returns messages that tell the operator which logouts an undo takes into account. from is the position of the
// imported state, and to is where the replay of the archive ended.
func (q *laterHistory) notes(from, to Position) []string {
	if q.flushes == nil {
		return []string{fmt.Sprintf("logouts and revokes are known up to %v, so sessions that ended after that %s", from, comeBack)}
	}
	flush, later := q.flushes[0], q.flushes[1:]
	notes := []string{fmt.Sprintf("logouts and revokes are known from the flush at %v up to %v, so sessions that ended after that %s",
		flush, to, comeBack)}
	if q.between {
		notes = append(notes, fmt.Sprintf("sessions that were logged out between %v and that flush %s; the state just before it is index %d",
			from, comeBack, flush.Index-1))
	}
	if len(later) > 0 {
		notes = append(notes, fmt.Sprintf("the archive shows %s after that one, the last with --until %d: keys that were written in "+
			"between return only with an import for each, the latest first", plural.Of(len(later), "flush"), later[len(later)-1].Index-1))
	}
	return notes
}

// ChangedSinceFlush is a variant of Undo for a caller that has already taken a snapshot of the state. The returned
// function reports whether a key was written, deleted or revoked after the flush, and so must not be imported. The
// notes of the undo are appended to s.Warnings.
func (s *State) ChangedSinceFlush(ctx context.Context) (func(db int, key []byte) bool, error) {
	u, err := s.Undo(ctx)
	if err != nil {
		return nil, err
	}
	return u.Keys.Superseded, nil
}
