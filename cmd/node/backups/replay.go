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

// State is the result of a restore: a state machine that was loaded from a backup and advanced by replaying archived
// entries.
type State struct {
	Machine  *fsm.Machine
	Position        // position of the last applied entry
	Backup   string // file name of the backup that was loaded
	Bytes    int64  // stored size of the backup file
	Entries  int    // number of archived entries replayed on the backup
	Warnings []string

	destination destination
	segments    []segment // segments of the backup's log chain, except those found unreadable
	end         Position  // last position that the backup's log chain is known to have reached
	checksum    uint32    // entryChecksum of the last replayed entry; 0 before the first
	damage      error     // error of the last unreadable segment; reset once another segment has been replayed
	lastFlush   Flush
	// The backup was loaded by name without listing the destination, so it may have an archive that is not attached
	// yet.
	unlisted bool
	onApply  func(archived, []fsm.Flush) // called after each replayed entry with the flushes it caused; may be nil
	logChain string                      // id of the attached log chain, if no later backup has begun another; otherwise ""
}

// attachArchive gives the state the segments of its backup's log chain, so that replay can apply them. base is the
// backup's label.
func (s *State) attachArchive(c *catalog, base label) {
	s.segments = slices.Clone(c.segments[base.logChain])
	s.end = c.end(base.logChain)
	if len(c.backups) == 0 {
		return
	}
	if newest, _ := c.label(c.backups[0]); newest.logChain == base.logChain && base.logChain != noLogChain {
		s.logChain = base.logChain
	}
}

// replay applies archived entries up to the restore point. passed is true if replay stopped because the next entry lies
// beyond that point. If passed is false, replay ran out of usable segments, and State.fault reports whether that was
// before the end of the archive.
func (s *State) replay(ctx context.Context, until Point) (passed bool, err error) {
	for f := range s.destination.readAhead(ctx, contiguousSegments(s.segments, s.Index)) {
		if f.err == nil && !s.isContinuedBy(f) {
			f.err = fmt.Errorf("%s: %w", s.destination.Address(f.name()), errOtherHistory)
		}
		if f.err == nil && !f.encrypted && hasEncryptedName(s.Backup) {
			f.err = fmt.Errorf("%s: %w", s.destination.Address(f.name()), errPlainSegment)
		}
		if isRefused(f.err) || errors.Is(f.err, fs.ErrNotExist) {
			s.damage = f.err
			s.segments = slices.DeleteFunc(s.segments, func(other segment) bool { return other == f.segment })
			return s.replay(ctx, until) // retry without the unreadable segment, because an overlapping one may have the same entries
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

// isContinuedBy reports whether a fetched segment continues the state's history: it must contain or directly follow the
// last applied entry, and have the same checksum for that entry. A checksum of 0 is unknown and matches any other.
func (s *State) isContinuedBy(f fetched) bool {
	checksum := f.before
	i := slices.IndexFunc(f.entries, func(a archived) bool { return a.index == s.Index })
	if i >= 0 {
		checksum = entryChecksum(f.entries[i].data)
	} else if f.after != s.Index {
		return false
	}
	return checksum == 0 || s.checksum == 0 || checksum == s.checksum
}

func (s *State) apply(entry archived) {
	s.Machine.Apply(entry.index, entry.data)
	s.Position = Position{entry.index, later(s.Time, entry.position().Time)}
	s.checksum = entryChecksum(entry.data)
	s.Entries++
	flushes := s.Machine.Flushes(entry.index - 1)
	if len(flushes) > 0 {
		s.lastFlush = flushOf(entry.position(), flushes)
	}
	if s.onApply != nil {
		s.onApply(entry, flushes)
	}
}

// fault returns the reason why replay stopped before the end of the archive (a damaged or missing segment), or nil if
// it reached the end.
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

// IsCopy reports whether the state dates from a phase of a migration in which the old Redis was authoritative, so that
// the cluster held only a copy of the keys.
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

// fetched is a segment together with the result of readSegment: its entries, or an error.
type fetched struct {
	segment
	content
	err error
}

// readAheadSegments is the number of segments that are downloaded concurrently. Reading ahead hides the latency of a
// bucket, and the limit bounds the memory that a restore needs in addition to the restored state.
const readAheadSegments = 4

// readAhead yields the segments of path in order, downloading up to readAheadSegments of them concurrently.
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
