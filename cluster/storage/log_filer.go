package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentFiler opens segments like raft-wal's segment.Filer, but reads their entries with an entryReader.
type segmentFiler struct {
	*segment.Filer
	dir   string
	files types.VFS
	ahead readAhead
}

func newSegmentFiler(dir string, files types.VFS) *segmentFiler {
	return &segmentFiler{Filer: segment.NewFiler(dir, files), dir: dir, files: files}
}

// Open opens a full segment, whose index has the file offset of each entry in four bytes.
func (f *segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	opener := &fileOpener{VFS: f.files}
	full, err := segment.NewFiler(f.dir, opener).Open(info)
	if err != nil {
		return nil, err
	}
	offsetOf := func(index uint64) (uint32, error) {
		var offset [4]byte
		if _, err := opener.file.ReadAt(offset[:], int64(info.IndexStart+4*(index-info.BaseIndex))); err != nil {
			return 0, fmt.Errorf("read the index of a segment: %w", err)
		}
		return binary.LittleEndian.Uint32(offset[:]), nil
	}
	last := func() uint64 { return info.MaxIndex }
	return fullSegment{full, &entryReader{opener.file, &f.ahead, f.ahead.readers.Add(1), info.MinIndex, last, offsetOf}}, nil
}

type fullSegment struct {
	io.Closer
	*entryReader
}

// Create creates a segment for appending.
func (f *segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.openTail(info, (*segment.Filer).Create, nil)
}

// recoverTail opens the last segment for appending, given the content of its file. raft-wal would otherwise make a
// system call for each frame.
func (f *segmentFiler) recoverTail(info types.SegmentInfo, content []byte) (types.SegmentWriter, error) {
	return f.openTail(info, (*segment.Filer).RecoverTail, content)
}

func (f *segmentFiler) openTail(info types.SegmentInfo, open func(*segment.Filer, types.SegmentInfo) (types.SegmentWriter, error),
	content []byte) (types.SegmentWriter, error) {
	opener := &fileOpener{VFS: f.files, content: bytes.NewReader(content)}
	defer opener.content.Reset(nil) // the writer would keep the content in memory
	opened, err := open(segment.NewFiler(f.dir, opener), info)
	if err != nil {
		return nil, err
	}
	w := opened.(*segment.Writer)
	return growingSegment{w, &entryReader{opener.file, &f.ahead, f.ahead.readers.Add(1), info.MinIndex, w.LastIndex, w.OffsetForFrame}}, nil
}

type growingSegment struct {
	types.SegmentWriter
	reader *entryReader
}

func (s growingSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	return s.reader.GetLog(index)
}

// fileOpener opens the file of one segment for raft-wal, and keeps it for the segment's entryReader. A second handle on
// the last segment would not do: see directFile.ReadAt.
type fileOpener struct {
	types.VFS
	file    types.ReadableFile
	content *bytes.Reader // answers raft-wal's own reads of the file from OpenWriter
}

func (o *fileOpener) OpenReader(dir, name string) (types.ReadableFile, error) {
	file, err := o.VFS.OpenReader(dir, name)
	o.file = file
	return file, err
}

func (o *fileOpener) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := o.VFS.Create(dir, name, size)
	o.file = file
	return file, err
}

func (o *fileOpener) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := o.VFS.OpenWriter(dir, name)
	o.file = file
	return preloadedFile{file, o.content}, err
}

type preloadedFile struct {
	types.WritableFile
	content io.ReaderAt
}

func (f preloadedFile) ReadAt(b []byte, offset int64) (int, error) {
	return f.content.ReadAt(b, offset)
}
