package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"sync"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
)

// State is what a restore has reached.
type State struct {
	Machine  *fsm.Machine
	Position        // of the last entry applied
	Backup   string // the name of the one that it began with
	Bytes    int64  // of that
	Entries  int    // replayed on it
	Warnings []string

	destination destination
	segments    []segment // of its chain, less those that cannot be read
	end         Position  // of its chain
	mark        uint32    // of the last entry applied; 0 for that of the backup
	damage      error     // of the last segment that could not be read
	lastFlush   Flush
	unlisted    bool                        // it may have an archive, for which nobody has looked
	onApply     func(archived, []fsm.Flush) // may be nil
}

// follow lets a state continue in the archive.
func (s *State) follow(c *catalog, base label) {
	s.segments = slices.Clone(c.segments[base.chain])
	s.end = c.end(base.chain)
}

// replay applies entries up to a point, and reports whether it has met one beyond it. Otherwise it has gone as far as it
// can, which fault judges.
func (s *State) replay(ctx context.Context, until Point) (passed bool, err error) {
	for f := range s.destination.readAhead(ctx, follow(s.segments, s.Index)) {
		if f.err == nil && !s.isContinuedBy(f) {
			f.err = fmt.Errorf("%s: %w", s.destination.Address(f.name()), errOtherHistory)
		}
		if isRefused(f.err) || errors.Is(f.err, fs.ErrNotExist) {
			s.damage = f.err
			s.segments = slices.DeleteFunc(s.segments, func(other segment) bool { return other == f.segment })
			return s.replay(ctx, until) // another segment may have the same entries
		}
		if f.err != nil {
			return false, f.err
		}
		for _, entry := range f.entries {
			if entry.index <= s.Index {
				continue
			}
			if until.compare(entry.position()) < 0 {
				return true, nil
			}
			s.apply(entry)
		}
		s.damage = nil
	}
	return false, ctx.Err()
}

// isContinuedBy reports whether a segment belongs to the history of the last entry applied, as far as their marks can tell.
func (s *State) isContinuedBy(f fetched) bool {
	mark := f.before
	i := slices.IndexFunc(f.entries, func(a archived) bool { return a.index == s.Index })
	if i >= 0 {
		mark = markOf(f.entries[i].data)
	} else if f.after != s.Index {
		return false
	}
	return mark == 0 || s.mark == 0 || mark == s.mark
}

func (s *State) apply(entry archived) {
	s.Machine.Apply(entry.index, entry.data)
	s.Position = Position{entry.index, later(s.Time, entry.position().Time)}
	s.mark = markOf(entry.data)
	s.Entries++
	flushes := s.Machine.Flushes(entry.index - 1)
	if len(flushes) > 0 {
		s.lastFlush = flushOf(entry.position(), flushes)
	}
	if s.onApply != nil {
		s.onApply(entry, flushes)
	}
}

// fault returns why a replay has ended before the archive does, or nil.
func (s *State) fault() error {
	switch {
	case s.Index >= s.end.Index:
		return nil
	case s.damage != nil:
		return s.damage
	}
	return fmt.Errorf("the archive goes on to %v, but the segment after index %d is missing from %s",
		s.end, s.Index, s.destination.Address(logFolder))
}

// IsCopy reports whether the state is from a time when a migration had made the old Redis the truth.
func (s *State) IsCopy() bool {
	text, _ := s.Machine.Setting(fsm.MigrationSetting)
	record, _ := status.ParseMigration(text)
	return record.Truth() == status.Source
}

func (s *State) warn() {
	if f := s.lastFlush; f.Index != 0 {
		const flushed = "this state includes a flush of %s at %v: the state before it is that of index %d"
		s.Warnings = append(s.Warnings, fmt.Sprintf(flushed, plural.Of(f.Keys, "key"), f.Position, f.Index-1))
	}
	if s.IsCopy() {
		s.Warnings = append(s.Warnings, "at that time the old Redis of a migration was authoritative, and this cluster only held a copy")
	}
}

// fetched is the outcome of readSegment.
type fetched struct {
	segment
	content
	err error
}

// readAheadSegments hide the latency of a bucket, and bound the memory of a restore beside its state.
const readAheadSegments = 4

// readAhead reads segments in order.
func (d destination) readAhead(ctx context.Context, path []segment) iter.Seq[fetched] {
	return func(yield func(fetched) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var queue []chan fetched
		for len(path)+len(queue) > 0 {
			for ; len(path) > 0 && len(queue) < readAheadSegments; path = path[1:] {
				s := path[0]
				result := make(chan fetched, 1)
				reading.Go(func() {
					c, err := d.readSegment(ctx, s)
					result <- fetched{s, c, err}
				})
				queue = append(queue, result)
			}
			if !yield(<-queue[0]) {
				return
			}
			queue = queue[1:]
		}
	}
}
