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

// A segment is one zstd frame with a checksum. In the encoding of package wire, it holds
//
//	segmentMagic | chain | after | mark of the entry at after, or 0 | { index, less the one before | entry | count | { db | keys } }
//
// The pairs at the end of an entry are the databases that it has flushed. Entries are as the Raft log has them, each with the
// cluster version by whose rules it is replayed.
const segmentMagic = "holdfast-log 1"

const (
	// A segment ends at segmentBytes, where an entry counts for entryBytes more than its length. So it has at most a quarter
	// of what a snapshot leaves in the log by default, and a restore can hold a few in memory.
	segmentBytes = 16 << 20
	entryBytes   = 256

	maxSegmentBytes = 4 << 30 // far above segmentBytes and the longest entry
)

var errOtherHistory = errors.New("it does not continue this log: two copies of one cluster have written this archive")

// markOf tells an entry from that of another history at the same index.
func markOf(entry []byte) uint32 { return crc32.ChecksumIEEE(entry) }

// draft is a segment that is being filled.
type draft struct {
	segment
	writes bool // it has a write of a client
	effort int  // see segmentBytes

	encoder    *zstd.Encoder
	compressed bytes.Buffer
	scratch    wire.Encoder
	sealed     bool
}

func newEncoder() *zstd.Encoder {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		panic(err) // the options are constant
	}
	return encoder
}

// newDraft takes over the encoder. Writes to it cannot fail, since they end in memory.
func newDraft(encoder *zstd.Encoder, chain string, after uint64, mark uint32) *draft {
	d := &draft{segment: segment{chain: chain, after: after, Position: Position{Index: after}, mark: mark}, encoder: encoder}
	encoder.Reset(&d.compressed)
	d.scratch.String(segmentMagic)
	d.scratch.String(chain)
	d.scratch.Uint(after)
	d.scratch.Uint(uint64(mark))
	return d
}

func (d *draft) full() bool { return d.effort >= segmentBytes }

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
	d.mark = markOf(entry)
	d.flushes = d.flushes || len(flushes) > 0
	d.writes = d.writes || !fsm.IsHousekeeping(entry)
	d.effort += entryBytes + len(entry)
}

// seal returns the file. Nothing may be added afterwards.
func (d *draft) seal() []byte {
	if !d.sealed {
		d.encoder.Write(d.scratch.Buf)
		d.encoder.Close()
		d.sealed = true
	}
	return d.compressed.Bytes()
}

// content is what a segment holds.
type content struct {
	before  uint32 // the mark of the entry that precedes it, or 0
	entries []archived
}

type archived struct {
	index   uint64
	data    []byte
	flushes []fsm.Flush
}

func (a archived) position() Position { return Position{a.index, timeOf(fsm.TimeOf(a.data))} }

// readSegment returns entries that are what the name says, and that can all be applied.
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
	chain := d.String()
	after := d.Uint()
	if magic != segmentMagic || chain != s.chain || after != s.after {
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
			return content{}, fsm.ErrUnsupported // the rest of the error may quote a key
		}
		if err != nil || next.index <= last.index {
			d.Fail()
		}
		c.entries = append(c.entries, next)
		last = next
	}
	if d.Err != nil || last.index != s.Index || markOf(last.data) != s.mark {
		return content{}, fsm.ErrDamagedBackup
	}
	return c, nil
}
