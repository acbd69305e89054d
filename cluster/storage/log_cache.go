package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// cachedLog keeps the newest entries of a log in memory. Raft reads an entry again soon after writing it: to send it to
// each follower, to apply it, and to find its term when it sends the next entry. raft.LogCache is not used because it
// limits only the number of entries, and an entry may be very large.
type cachedLog struct {
	raft.LogStore

	mu      sync.Mutex
	entries []*raft.Log // the cached entries, with consecutive indexes, oldest first
	bytes   int         // total size of the cached entries' data

	scanned []commandSpan // what Storage.ScanCommands has found, in order; nil after any truncation
}

const (
	minCachedEntries = 4 // this many entries stay cached even if they exceed maxCachedBytes
	maxCachedEntries = 256
	maxCachedBytes   = 4 << 20
)

// newCachedLog returns a cache for log that already holds its last entry. Other nodes ask for that entry's term, and
// need an answer even while the disk stalls.
func newCachedLog(log raft.LogStore) *cachedLog {
	c := &cachedLog{LogStore: log}
	var last raft.Log
	if index, err := log.LastIndex(); err == nil && log.GetLog(index, &last) == nil {
		c.add(last)
	}
	return c
}

func (c *cachedLog) GetLog(index uint64, l *raft.Log) error {
	if entry := c.find(index); entry != nil {
		*l = *entry
		return nil
	}
	return c.LogStore.GetLog(index, l)
}

func (c *cachedLog) find(index uint64) *raft.Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) == 0 || index < c.entries[0].Index || index > c.entries[len(c.entries)-1].Index {
		return nil
	}
	return c.entries[index-c.entries[0].Index]
}

// ErrNotStored is wrapped by the error for entries that could not be written to the log. Raft passes that error on to
// the entries' futures.
var ErrNotStored = errors.New("write to the log")

func (c *cachedLog) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

func (c *cachedLog) StoreLogs(entries []*raft.Log) error {
	if err := c.LogStore.StoreLogs(entries); err != nil {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	for _, entry := range entries {
		c.add(*entry)
	}
	return nil
}

// add appends an entry to the cache and evicts old ones. It takes a copy, because at the leader the entry is part of a
// Raft future, and a pointer would keep all of that future's replies alive.
func (c *cachedLog) add(entry raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.entries); n > 0 && c.entries[n-1].Index+1 != entry.Index {
		c.entries, c.bytes = nil, 0
	}
	c.entries, c.bytes = append(c.entries, &entry), c.bytes+len(entry.Data)
	for len(c.entries) > maxCachedEntries || len(c.entries) > minCachedEntries && c.bytes > maxCachedBytes {
		c.bytes -= len(c.entries[0].Data)
		c.entries[0], c.entries = nil, c.entries[1:]
	}
}

// DeleteRange removes entries from the beginning or the end of the log. The cache drops them last, so it can still
// serve them while the deletion waits for the disk.
func (c *cachedLog) DeleteRange(first, last uint64) error {
	err := c.LogStore.DeleteRange(first, last)
	c.mu.Lock()
	c.scanned = nil
	c.entries = slices.DeleteFunc(c.entries, func(l *raft.Log) bool { return first <= l.Index && l.Index <= last })
	c.bytes = 0
	for _, entry := range c.entries {
		c.bytes += len(entry.Data)
	}
	c.mu.Unlock()
	return err
}

// IsMonotonic tells raft that the log cannot have gaps: see raft.MonotonicLogStore.
func (c *cachedLog) IsMonotonic() bool { return true }
