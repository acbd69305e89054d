package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// cachedLog keeps the newest entries of a log in memory. Raft reads an entry again soon after writing
// it: to send it to each follower, to apply it, and to find its term when it sends the next one.
// raft.LogCache limits only the number of entries, and an entry may be very long.
type cachedLog struct {
	raft.LogStore

	mu      sync.Mutex
	entries []*raft.Log // without gaps, the oldest first
	bytes   int         // of their data
}

const (
	minCachedEntries = 4 // however long they are
	maxCachedEntries = 256
	maxCachedBytes   = 4 << 20
)

// newCachedLog begins with the last entry. Other nodes ask for its term, and need an answer while the disk stalls.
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

// ErrNotStored is part of the error for entries that the log has not taken. Raft passes it on to their futures.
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

// add takes a copy, because at the leader an entry is part of a future, which has all the replies.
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

// DeleteRange removes entries from the beginning of the log, or from its end. The cache has them while the
// log waits for the disk.
func (c *cachedLog) DeleteRange(first, last uint64) error {
	err := c.LogStore.DeleteRange(first, last)
	c.mu.Lock()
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
