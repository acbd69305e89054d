package storage

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/hashicorp/raft"
)

// watchedLog is a log store that measures its writes for Health, and keeps Raft from retrying what raft-wal cannot
// recover from. When the disk is full it does not even attempt a write, which keeps the rest of the last segment free
// for the entries of elections.
type watchedLog struct {
	raft.LogStore
	health   *Health
	late     *lateSync
	sizes    *entrySizes
	segments *segmentFiles

	cutAt uint64 // index of the first entry that was truncated from the log's end; 0 after the next append; guarded by late.lock
}

// GetLog stops the node if the disk cannot read an entry. Many callers take any error to mean that the log lacks the
// entry, and a restart would refuse the log as well.
func (l *watchedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if errors.As(err, new(syscall.Errno)) {
		return l.health.fail(fmt.Errorf("read entry %d of the log: %w", index, err))
	}
	return err
}

func (l *watchedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *watchedLog) StoreLogs(entries []*raft.Log) error {
	bytes := 0
	for _, entry := range entries {
		bytes += len(entry.Data) + 64
		l.sizes.set(entry)
	}
	if err := l.lock(); err != nil {
		return err
	}
	replaces := entries[0].Index == l.cutAt
	l.cutAt = 0
	err := l.health.begin(bytes, l.late.leading())
	if err == nil {
		l.late.permit(entries)
		err = l.LogStore.StoreLogs(entries)
		if l.late.begin() {
			return err
		}
		l.health.end(err)
	}
	defer l.late.unlock()
	if err != nil && replaces {
		// The old entries are truncated, but their replacements were not stored. Raft still takes the truncated entries
		// for its last ones, in elections too, and would refuse every further entry (see the TODO in its
		// appendEntries).
		return l.health.fail(fmt.Errorf("replace the log's entries from %d on: %w", entries[0].Index, err))
	}
	return err
}

// DeleteRange removes entries from the beginning or the end of the log. A failure of raft-wal is fatal, because
// raft-wal does not roll back: a retry would succeed with a segment whose index was never written, or append to a
// segment that is missing from the stored list of segments.
func (l *watchedLog) DeleteRange(min, max uint64) error {
	if err := l.lock(); err != nil {
		return err
	}
	defer l.late.unlock()
	first, firstErr := l.FirstIndex()
	last, lastErr := l.LastIndex()
	if err := errors.Join(firstErr, lastErr, l.health.Gone()); err != nil {
		return err
	}
	if max >= last { // truncating the log's end starts a new segment, so check for disk space before changing anything
		if min > first && l.health.IsFull() {
			return l.health.Unfit()
		}
		if err := l.segments.prepare(); err != nil {
			l.health.Refuse(err)
			return err
		}
		l.cutAt = min
	}
	if err := l.LogStore.DeleteRange(min, max); err != nil {
		return l.health.fail(fmt.Errorf("remove entries %d to %d from the log: %w", min, max, err))
	}
	return nil
}

// lock acquires the right to change the log. It fails, without holding the lock, once the storage has failed.
func (l *watchedLog) lock() error {
	if err := l.late.lock(); err != nil {
		return err
	}
	err := l.health.Failure()
	if err != nil {
		l.late.unlock()
	}
	return err
}
