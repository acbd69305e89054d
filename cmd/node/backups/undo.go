package backups

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// UndoOptions configure Restore.Undo.
type UndoOptions struct {
	Through Point // where a mistaken deletion of several commands ends; the zero value means that it is one command
	Replace bool  // the import overwrites keys, so it needs no mistake

	// MarkLog, if set, sends a command with the given key through the log of the import's target, and returns the id of
	// that cluster, or "" if it cannot. A leader archives such an entry at once. When the undo has replayed it, it knows
	// every logout from before the call.
	MarkLog func(ctx context.Context, marker string) (cluster string, err error)
}

// markerPrefix begins the keys that UndoOptions.MarkLog gets.
const markerPrefix = fsm.ImportTag + "archive:"

const (
	markerTimeout = 30 * time.Second // how long an undo waits for its marker to be archived
	pointTimeout  = 3 * time.Second  // how long it waits for the archive to reach the restore point
)

// Undo holds the keys of an earlier state that are to be imported into a running cluster, usually to undo a flush.
type Undo struct {
	Keys     *fsm.Undo
	From     Position    // the position of the earlier state
	Mistake  string      // describes what is undone; "" if nothing is
	Deletion fsm.Removal // the mistake, unless it is a flush
	Notes    []string    // messages for the operator
	Replaces bool        // UndoOptions.Replace

	IsCopy bool // see State.IsCopy
	IsLive bool // the archive is that of the import's target, and was read up to the present

	options UndoOptions
	state   *State
	flushes []Position // the flushes after From
	through Position   // the last entry up to UndoOptions.Through
	marker  []byte     // the marker that the replay has yet to meet, or nil
}

// Undo restores the state at the restore point, and replays the rest of the archive to find the mistake, and to learn
// which keys were written, deleted or revoked otherwise. undo_mistake.go says what counts as the mistake.
func (r *Restore) Undo(ctx context.Context, o UndoOptions) (*Undo, error) {
	if !o.Through.IsEnd() && r.until.IsEnd() {
		return nil, errors.New("--through needs --until")
	}
	u, err := r.undo(ctx, o, fsm.Removal{})
	if err != nil {
		return nil, err
	}
	if len(u.flushes) > 0 && o.Through.IsEnd() {
		u.describeFlush()
		return u, nil
	}
	if r.until.IsEnd() {
		return u, nil
	}
	deletion, notes, err := u.findDeletion()
	if err != nil || deletion.First == 0 {
		return u, err
	}
	u, err = r.undo(ctx, o, deletion)
	if err != nil {
		return nil, err
	}
	u.Mistake = describeDeletion(deletion)
	u.Notes = append(u.Notes, notes...)
	return u, nil
}

// undo loads the state and replays the archive once, for a given mistake: see fsm.Machine.BeginUndo.
func (r *Restore) undo(ctx context.Context, o UndoOptions, mistake fsm.Removal) (*Undo, error) {
	u := &Undo{Deletion: mistake, Replaces: o.Replace, options: o}
	target, err := u.markLog(ctx)
	if err != nil {
		return nil, err
	}
	s, err := r.Read(ctx)
	for begun := time.Now(); errors.Is(err, errBeyondArchive) && target != "" && time.Since(begun) < pointTimeout; {
		ctxtime.Sleep(ctx, flushDelay)
		s, err = r.Read(ctx)
	}
	if err != nil {
		return nil, err
	}
	u.state, u.From, u.IsCopy = s, s.Position, s.IsCopy()
	u.Keys = s.Machine.BeginUndo(mistake)
	if s.unlisted {
		s.findArchive(ctx)
	}
	s.onApply = u.noteEntry
	awaits := target == s.Machine.Formed() && s.logChain != ""
	if err := u.follow(ctx, awaits); err != nil {
		return nil, fmt.Errorf("read the logouts after %v: %w; nothing was imported, so repeat the command", s.Position, err)
	}
	u.IsLive = awaits && u.marker == nil
	u.Notes = s.Warnings
	if err := s.fault(); err != nil {
		u.Notes = append(u.Notes, err.Error())
	}
	if !u.IsLive {
		u.Notes = append(u.Notes, fmt.Sprintf("the backups show logouts and revokes up to %v; of later ones, the import knows those in the "+
			"target's history of sessions", s.Position))
	}
	return u, nil
}

func (u *Undo) markLog(ctx context.Context) (cluster string, err error) {
	if u.options.MarkLog == nil {
		return "", nil
	}
	u.marker = []byte(markerPrefix + rand.Text())
	return u.options.MarkLog(ctx, string(u.marker))
}

func (u *Undo) noteEntry(entry archived, flushes []fsm.Flush) {
	if len(flushes) > 0 {
		u.flushes = append(u.flushes, entry.position())
	}
	if u.options.Through.compare(entry.position()) >= 0 {
		u.through = u.state.Position
	}
	if u.marker != nil && bytes.Contains(entry.data, u.marker) {
		u.marker = nil
	}
}

// follow replays the archive to its end. If awaitsMarker is set, it goes on with new segments until it has met the marker,
// a segment is missing, or none has arrived for markerTimeout.
func (u *Undo) follow(ctx context.Context, awaitsMarker bool) error {
	s := u.state
	for progress := time.Now(); ; {
		before := s.Index
		if _, err := s.replay(ctx, Point{}); err != nil {
			return err
		}
		if s.Index > before {
			progress = time.Now()
		}
		if !awaitsMarker || u.marker == nil || s.fault() != nil || time.Since(progress) > markerTimeout {
			return nil
		}
		if !ctxtime.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
		if err := s.findNewSegments(ctx); err != nil {
			return err
		}
	}
}

// ReadLate replays what the target has logged since Restore.Undo has returned, for fsm.Undo.Late. IsLive must be true.
func (u *Undo) ReadLate(ctx context.Context) error {
	if _, err := u.markLog(ctx); err != nil {
		return err
	}
	u.Keys.Watch()
	if err := u.follow(ctx, true); err != nil || u.marker == nil {
		return err
	}
	return fmt.Errorf("the archive ends at %v", u.state.Position)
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

// findNewSegments replaces the state's segments by those that end after its position.
func (s *State) findNewSegments(ctx context.Context) error {
	names, err := s.destination.list(ctx, logFolder, segmentsFrom(s.logChain, s.Index+1))
	c := catalogOf(names)
	s.segments = c.segments[s.logChain]
	if end := c.end(s.logChain); end.Index > s.end.Index {
		s.end = end
	}
	return err
}

func (u *Undo) describeFlush() {
	flush, later := u.flushes[0], u.flushes[1:]
	u.Mistake = fmt.Sprintf("the flush at %v", flush)
	if len(later) > 0 {
		u.Notes = append(u.Notes, fmt.Sprintf("the archive shows %s after that one, the last with --until %d: each needs an import of its own",
			plural.Of(len(later), "flush"), later[len(later)-1].Index-1))
	}
}
