package backups

import (
	"context"
	"fmt"

	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
)

// Undo is a state whose keys are to return to a running cluster.
type Undo struct {
	Keys  *fsm.Undo
	Notes []string // they say which logouts Keys knows of

	// Clean says that a flush is all that has happened to the keys between the state and what Keys knows. Otherwise a session
	// may have ended by the very mistake that is to be undone.
	Clean bool
}

// sequel is what the archive shows after the state that is imported.
type sequel struct {
	flushes []Position
	between bool // clients have written before the first
}

func (q *sequel) noteEntry(entry archived, flushes []fsm.Flush) {
	if len(flushes) > 0 {
		q.flushes = append(q.flushes, entry.position())
	} else if q.flushes == nil && !fsm.IsHousekeeping(entry.data) {
		q.between = true
	}
}

const comeBack = "come back unless a fence stops them"

// UndoAll returns the keys as they are in the state, whatever has happened since.
func (s *State) UndoAll() *Undo {
	revived := fmt.Sprintf("with --replace, sessions that were logged out since %v %s", s.Position, comeBack)
	return &Undo{Keys: s.Machine.BeginUndo(), Notes: append(s.Warnings, revived)}
}

// Undo replays the rest of the archive, to learn what was written, deleted or revoked after the next flush: to bring that back
// would not undo the flush, but a later write. The state moves on.
func (s *State) Undo(ctx context.Context) (*Undo, error) {
	from, keys := s.Position, s.Machine.BeginUndo()
	if s.unlisted {
		s.followAfterAll(ctx)
	}
	var q sequel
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

// followAfterAll looks for the archive of a backup that was named. The right to read that one file is enough to import it.
func (s *State) followAfterAll(ctx context.Context) {
	c, err := s.destination.catalog(ctx)
	if err != nil {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the archive was not read: %v", err))
		return
	}
	e, _ := parseName(s.Backup)
	if base, labelled := c.label(e); labelled {
		s.follow(c, base)
	}
}

// notes says which logouts are known, if the replay has led from one position to another.
func (q *sequel) notes(from, to Position) []string {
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

// ChangedSinceFlush is Undo for a caller that has a snapshot of the state. It tells which of its keys must not come back, and adds
// the notes to the warnings.
func (s *State) ChangedSinceFlush(ctx context.Context) (func(db int, key []byte) bool, error) {
	u, err := s.Undo(ctx)
	if err != nil {
		return nil, err
	}
	return u.Keys.Superseded, nil
}
