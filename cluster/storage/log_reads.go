package storage

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// entryReader reads the entries of one segment. It replaces raft-wal's reader, which reads 64 KiB for each entry, however
// short. An entryReader reads as much, but keeps the following entries in a readAhead, because nearly all reads of the
// log are sequential: a start, a follower that catches up, the archive.
//
// Invariant: a cached entry is never stale. Only entries whose append has succeeded are cached, and those never change
// within their segment, because raft-wal starts a new segment when it truncates the log's end.
type entryReader struct {
	file     io.ReaderAt
	ahead    *readAhead
	id       uint64                             // unique among the readers of ahead
	first    uint64                             // log index of the segment's first entry
	last     func() uint64                      // returns the log index of the segment's last entry
	offsetOf func(index uint64) (uint32, error) // returns the file offset of an entry's frame
}

const (
	readAheadBytes = 64 << 10
	maxRuns        = 8 // enough for a sequential reader for each follower, the state machine and the archive
)

// GetLog returns an entry as raft-wal has encoded it. The bytes are valid until the buffer is closed.
func (r *entryReader) GetLog(index uint64) (*types.PooledBuffer, error) {
	last := r.last()
	if index < r.first || index > last {
		return nil, types.ErrNotFound
	}
	run := r.ahead.take(r, index)
	if !run.has(r, index) {
		if err := r.fill(run, index, last); err != nil {
			return nil, err
		}
	}
	run.lent.Bs = run.entries[index-run.first]
	return &run.lent, nil
}

// fill reads the entry at index into a run, followed by as many entries up to last as fit.
func (r *entryReader) fill(run *entryRun, index, last uint64) error {
	offset, err := r.offsetOf(index)
	if err != nil {
		return err
	}
	n, err := r.file.ReadAt(run.block, int64(offset))
	if err != nil && err != io.EOF {
		return err
	}
	frames := run.block[:n]
	run.long = false
	if length := entryLength(frames); length > n-frameAlign && length <= segment.MaxEntrySize {
		frames, run.long = make([]byte, frameAlign+length), true
		copy(frames, run.block[:n])
		if _, err := r.file.ReadAt(frames[n:], int64(offset)+int64(n)); err != nil {
			return err
		}
	}
	run.reader, run.first, run.entries = r.id, index, appendEntries(run.entries[:0], frames, index, last)
	if len(run.entries) == 0 {
		return fmt.Errorf("%w: entry %d is not at offset %d of its segment", types.ErrCorrupt, index, offset)
	}
	return nil
}

// entryLength returns the length of the entry whose frame begins the given bytes, or -1 if they begin with no such frame.
func entryLength(frames []byte) int {
	if len(frames) < frameAlign || frames[0] != entryFrame {
		return -1
	}
	return int(binary.LittleEndian.Uint32(frames[4:]))
}

// appendEntries appends the entries from index to last that frames holds completely. An encoded entry begins with its
// index, which is compared so that a damaged length cannot make one entry pass for another.
func appendEntries(entries [][]byte, frames []byte, index, last uint64) [][]byte {
	for ; index <= last; index++ {
		length := entryLength(frames)
		if length < 0 || length > len(frames)-frameAlign {
			break
		}
		entry := frames[frameAlign:][:length]
		if stored, _ := binary.Uvarint(entry); stored != index {
			break
		}
		entries = append(entries, entry)
		frames = frames[min(frameBytes(length), len(frames)):]
		if len(frames) >= frameAlign && frames[0] == commitFrame {
			frames = frames[frameAlign:]
		}
	}
	return entries
}

// entryRun holds consecutive entries of one segment.
type entryRun struct {
	reader  uint64   // the id of its entryReader; a pointer would keep the buffers of a finished segment's writer in memory
	first   uint64   // log index of entries[0]
	entries [][]byte // slices of block, unless long is set
	long    bool     // the run is a single entry that does not fit into block
	block   []byte
	lent    types.PooledBuffer // what GetLog returns; closing it gives the run back to its readAhead
}

func (r *entryRun) has(reader *entryReader, index uint64) bool {
	return r.reader == reader.id && r.first <= index && index-r.first < uint64(len(r.entries))
}

// readAhead caches the runs of entries that were read last from any segment of a log. A run is out of the cache while
// it is in use, so no reader waits for another's disk read.
type readAhead struct {
	readers atomic.Uint64 // the last id of an entryReader

	mu   sync.Mutex
	runs []*entryRun // at most maxRuns, the most recently used first
}

// take removes and returns the run that has an entry. If none has, it returns a run to be filled.
func (a *readAhead) take(reader *entryReader, index uint64) *entryRun {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, run := range a.runs {
		if run.has(reader, index) || i == maxRuns-1 {
			a.runs = slices.Delete(a.runs, i, i+1)
			return run
		}
	}
	run := &entryRun{block: make([]byte, readAheadBytes)}
	run.lent.CloseFn = func() { a.put(run) }
	return run
}

// put gives back a run that take has returned. It drops a long entry, which may have many megabytes.
func (a *readAhead) put(run *entryRun) {
	if run.long {
		run.entries, run.lent.Bs = nil, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.runs = slices.Insert(a.runs[:min(len(a.runs), maxRuns-1)], 0, run)
}
