package storage

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// watchedLog is a log store that measures its writes for Health, and keeps Raft from retrying what raft-wal cannot
// recover from. When the disk is full it does not even attempt a write, because once raft-wal has failed to create its
// next file, it accepts nothing until it is reopened.
type watchedLog struct {
	raft.LogStore
	health   *Health
	late     *lateSync
	sizes    *entrySizes
	segments *segmentFiles

	// cutAt and broken are guarded by late.lock.
	cutAt  uint64 // index of the first entry that was truncated from the log's end; 0 after the next append
	broken error  // the fatal error after which the log accepts no further change; nil while the log works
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
	switch {
	case errors.Is(err, wal.ErrSealed):
		return l.fail(fmt.Errorf("the log could not start its next segment; it can after a restart: %w", err))
	case err != nil && replaces:
		// The old entries are truncated, but their replacements were not stored. Raft still takes the truncated entries
		// for its last ones, in elections too, and would refuse every further entry (see the TODO in its
		// appendEntries).
		return l.fail(fmt.Errorf("the log could not replace its entries from %d on; it can after a restart: %w", entries[0].Index, err))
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
		return l.fail(fmt.Errorf("the log could not remove its entries %d to %d; it can continue after a restart: %w", min, max, err))
	}
	return nil
}

func (l *watchedLog) lock() error {
	err := l.late.lock()
	if err == nil && l.broken != nil {
		err = l.broken
		l.late.unlock()
	}
	return err
}

// fail stops the node with err, and returns err. Stopping takes a while, so the log refuses every change meanwhile.
func (l *watchedLog) fail(err error) error {
	l.broken = err
	l.health.Fatal(err)
	return err
}
