package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// checkedSegments opens the segments of a raft-wal log, and verifies each completely before it is used. raft-wal itself
// takes the first invalid frame for the end of the log, and checks only the checksum of the last batch. Damage in the
// middle of a file would thus silently shorten the log, or change its entries.
//
//	segment: header, 32 bytes | batch ... | zeros
//	batch:   frame ... | commit frame
//	frame:   type u8 | 0 0 0 | length u32 | payload | zeros up to a multiple of 8
//
// A batch is the entries of one write. A commit frame has no payload. In place of the length it has the CRC-32C of
// everything since the previous commit frame; the first commit frame's checksum covers the header too. All numbers are
// little-endian.
//
// Invariant: after its batches, a segment has only zeros. Files begin as zeros, and RecoverTail clears what a torn
// write leaves. The last valid batch can therefore be followed only by the remains of one torn batch, with no valid
// batch among them.
type checkedSegments struct {
	*segmentFiler
	disk FS
	dir  string
	log  *slog.Logger
}

const (
	segmentHeader = 32
	frameAlign    = 8

	entryFrame  = 1
	indexFrame  = 2
	commitFrame = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// hexChecksum returns the CRC-32C of a small file's text as eight hexadecimal digits.
func hexChecksum(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// Open verifies the checksums of a full segment, and opens it for reading.
func (c checkedSegments) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	path := c.path(info)
	data, err := readFile(c.disk, path)
	if err != nil {
		return nil, missingIsDamage(path, err)
	}
	// The segment's index is in its last batch, so the valid batches must extend beyond the start of the index.
	if end := validEnd(data); uint64(end) <= info.IndexStart {
		return nil, errDamaged("%s is damaged at offset %d", path, end)
	}
	return c.segmentFiler.Open(info)
}

// RecoverTail verifies and opens the last segment, where the log continues. It zeroes what a torn write has left after
// the last valid batch, and reports any other corruption as damage.
func (c checkedSegments) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	path := c.path(info)
	data, err := readFile(c.disk, path)
	if err != nil {
		return nil, err // if the file does not exist yet, raft-wal creates it
	}
	if len(data) < int(info.SizeLimit) {
		// A short file is damage, because a file gets a segment's name only once its full size is durable: see
		// segmentFiles.
		return nil, errDamaged("%s is truncated at offset %d of %d", path, len(data), info.SizeLimit)
	}
	begin, end := lastBatch(data)
	if torn := len(bytes.TrimRight(data[end:], "\x00")); torn > 0 {
		if later := laterWrite(data, end, end+torn); later > 0 {
			return nil, errDamaged("%s is damaged at offset %d, and continues at offset %d", path, end, later)
		}
		c.log.Warn("truncated a torn write at the end of the log", "file", path, "offset", end, "bytes", torn)
		clear(data[end:])
		if err := overwrite(c.disk, path, end, data[end:end+torn]); err != nil {
			return nil, err
		}
	}
	// Rewrite the last batch, because it may be only in the page cache: the previous process was killed before its
	// fsync, or the fsync failed. After a failed fsync Linux marks the pages clean, so that another fsync alone would
	// write nothing.
	if err := overwrite(c.disk, path, begin, data[begin:end]); err != nil {
		return nil, err
	}
	return c.recoverTail(info, data)
}

func (c checkedSegments) path(info types.SegmentInfo) string {
	return filepath.Join(c.dir, segment.FileName(info))
}

// validEnd returns the offset at which the run of valid batches at the beginning of a segment ends, or 0 if there is no
// valid batch.
func validEnd(data []byte) int {
	_, end := lastBatch(data)
	return end
}

// lastBatch returns the offsets at which the last batch in a segment's initial run of valid batches begins and ends.
// Both are 0 if there is no valid batch.
func lastBatch(data []byte) (begin, end int) {
	from := segmentHeader
	for {
		commit := findCommit(data, from)
		if commit < 0 || !checksumMatches(data, end, commit) {
			return begin, end
		}
		begin, end = end, commit+frameAlign
		from = end
	}
}

// findCommit follows the frames from offset at to the end of their batch. It returns the offset of
// the commit frame, or -1 if the frames do not lead to one.
func findCommit(data []byte, at int) int {
	for start := at; at+frameAlign <= len(data); {
		frame := data[at : at+frameAlign]
		if frame[1]|frame[2]|frame[3] != 0 {
			return -1
		}
		switch frame[0] {
		case entryFrame, indexFrame:
			at += frameBytes(int(binary.LittleEndian.Uint32(frame[4:])))
		case commitFrame:
			if at == start {
				return -1 // a commit frame without a preceding frame is invalid, because no batch is empty
			}
			return at
		default:
			return -1
		}
	}
	return -1
}

// frameBytes returns the size of a frame whose payload has the given length.
func frameBytes(length int) int { return frameAlign + (length+frameAlign-1)/frameAlign*frameAlign }

// checksumMatches reports whether the commit frame at offset commit has the checksum of everything
// between from and itself.
func checksumMatches(data []byte, from, commit int) bool {
	return binary.LittleEndian.Uint32(data[commit+4:]) == crc32.Checksum(data[from:commit], castagnoli)
}

// laterWrite distinguishes damage from a torn write. Only the last write can be torn, so an invalid batch is damage if
// something was written after it. laterWrite returns the offset of that later write, or 0 if there is none. The invalid
// batch begins at the offset bad, and the non-zero data ends at the offset last.
func laterWrite(data []byte, bad, last int) int {
	from := max(bad, segmentHeader)
	if commit := findCommit(data, from); commit >= 0 {
		// the frames of the batch that failed verification lead to a commit frame, so its end is known
		if next := commit + frameAlign; next < last {
			return next
		}
		return 0
	}
	for at := from + frameAlign; at < last; at += frameAlign {
		if commit := findCommit(data, at); commit >= 0 && checksumMatches(data, at, commit) {
			return at
		}
	}
	return 0
}

// overwrite replaces a part of a file, durably.
func overwrite(disk FS, path string, at int, data []byte) error {
	f, err := disk.Open(path, os.O_WRONLY)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, int64(at))
	if err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}
