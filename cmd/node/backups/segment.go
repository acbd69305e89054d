package backups

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// segmentMagic begins the content of a segment of the log archive. A segment file is one zstd frame with a checksum. In
// the encoding of package wire, the frame holds
//
//	segmentMagic | log chain id | after | entryChecksum of the entry at index after, or 0 | { index delta | entry | count | { db | keys } }
//
// The field "after" is the log index that precedes the segment. The index delta is an entry's index minus that of the
// preceding entry. Each entry is followed by the number of databases that it flushed and, for each of them, the
// database number and how many keys it had. Entries are stored as in the Raft log, so each carries the cluster version
// by whose rules it is replayed.
const segmentMagic = "holdfast-log 1"

const (
	// segmentBytes is the size at which a segment is full, where each entry counts as its length plus entryBytes. A
	// segment thus holds at most a quarter of the log that a node keeps after a Raft snapshot by default, and a restore
	// can keep several segments in memory.
	segmentBytes = 16 << 20
	entryBytes   = 256

	maxSegmentBytes = 4 << 30 // limit for a decompressed segment; far above segmentBytes plus the longest entry
)

var errOtherHistory = errors.New("it does not continue this log: two copies of one cluster have written this archive")

// entryChecksum returns the CRC-32 of a log entry. It distinguishes the entry from one that a clone of the cluster has
// written at the same index.
func entryChecksum(entry []byte) uint32 { return crc32.ChecksumIEEE(entry) }

// draft is the archive segment that is being filled and compressed in memory, before its upload.
type draft struct {
	segment
	writes       bool // the draft contains a client's write, and not only housekeeping entries
	isAwaited    bool // the draft contains the marker of an undo, which waits for it
	countedBytes int  // uncompressed size so far, counted as for segmentBytes

	encoder    *zstd.Encoder
	compressed bytes.Buffer
	scratch    wire.Encoder
	sealed     bool
}

func newEncoder() *zstd.Encoder {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		panic(err) // cannot happen: the options are constant
	}
	return encoder
}

// newDraft starts a segment. after and checksum are the log index and the entryChecksum of the entry that precedes the
// segment. The draft resets encoder and uses it exclusively until it is sealed. Writes to the encoder cannot fail,
// because its output goes to memory.
func newDraft(encoder *zstd.Encoder, logChain string, after uint64, checksum uint32) *draft {
	d := &draft{segment: segment{logChain: logChain, after: after, Position: Position{Index: after}, checksum: checksum}, encoder: encoder}
	encoder.Reset(&d.compressed)
	d.scratch.String(segmentMagic)
	d.scratch.String(logChain)
	d.scratch.Uint(after)
	d.scratch.Uint(uint64(checksum))
	return d
}

func (d *draft) full() bool { return d.countedBytes >= segmentBytes }

func (d *draft) add(index uint64, entry []byte, flushes []fsm.Flush) {
	e := &d.scratch
	e.Uint(index - d.Index)
	e.Uint(uint64(len(entry)))
	d.encoder.Write(e.Buf)
	d.encoder.Write(entry)
	e.Buf = e.Buf[:0]
	e.Uint(uint64(len(flushes)))
	for _, f := range flushes {
		e.Uint(uint64(f.DB))
		e.Uint(uint64(f.Keys))
	}
	d.Position = Position{index, later(d.Time, timeOf(fsm.TimeOf(entry)))}
	d.checksum = entryChecksum(entry)
	d.flushes = d.flushes || len(flushes) > 0
	d.isAwaited = d.isAwaited || bytes.Contains(entry, []byte(markerPrefix))
	d.writes = d.writes || !fsm.IsHousekeeping(entry)
	d.countedBytes += entryBytes + len(entry)
}

// seal completes the draft and returns the compressed file. It may be called repeatedly, but no entry may be added
// afterwards.
func (d *draft) seal() []byte {
	if !d.sealed {
		d.encoder.Write(d.scratch.Buf)
		d.encoder.Close()
		d.sealed = true
	}
	return d.compressed.Bytes()
}

// content is a decoded segment of the log archive.
type content struct {
	before  uint32 // entryChecksum of the entry that precedes the segment; 0 if unknown
	entries []archived
}

type archived struct {
	index   uint64
	data    []byte
	flushes []fsm.Flush
}

func (a archived) position() Position { return Position{a.index, timeOf(fsm.TimeOf(a.data))} }

// readSegment downloads and decodes a segment. It verifies that the content matches the segment's name, and that this
// release can apply every entry.
func (d destination) readSegment(ctx context.Context, s segment) (c content, err error) {
	_, err = d.read(ctx, s.name(), func(compressed io.Reader) error {
		decoder, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer decoder.Close()
		plain, err := io.ReadAll(io.LimitReader(decoder, maxSegmentBytes))
		if err == nil {
			c, err = decodeSegment(plain, s)
		}
		return err
	})
	return c, err
}

func decodeSegment(plain []byte, s segment) (c content, err error) {
	d := wire.Decoder{Buf: plain}
	magic := d.String()
	if magic != segmentMagic && strings.HasPrefix(magic, "holdfast-log ") {
		return content{}, fsm.ErrUnsupported
	}
	logChain := d.String()
	after := d.Uint()
	if magic != segmentMagic || logChain != s.logChain || after != s.after {
		return content{}, fsm.ErrDamagedBackup
	}
	c.before = uint32(d.Uint())
	last := archived{index: s.after}
	for d.Left() > 0 && d.Err == nil {
		next := archived{index: last.index + d.Uint(), data: d.Bytes()}
		for range d.Count() {
			next.flushes = append(next.flushes, fsm.Flush{Index: next.index, DB: int(d.Uint()), Keys: int(d.Uint())})
		}
		err := fsm.CheckEntry(next.data)
		if errors.Is(err, fsm.ErrUnsupported) {
			return content{}, fsm.ErrUnsupported // return the bare error, because the text of CheckEntry's error may quote a key
		}
		if err != nil || next.index <= last.index {
			d.Fail()
		}
		c.entries = append(c.entries, next)
		last = next
	}
	if d.Err != nil || last.index != s.Index || entryChecksum(last.data) != s.checksum {
		return content{}, fsm.ErrDamagedBackup
	}
	return c, nil
}
