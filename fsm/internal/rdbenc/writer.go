package rdbenc

import (
	"encoding/binary"
	"io"

	"holdfast/fsm/internal/pieces"
)

// Writer encodes an RDB file or a DUMP payload. It buffers the output, writes it to To in large blocks, and computes
// the checksum.
type Writer struct {
	To  io.Writer
	Buf []byte // output that is not flushed yet; callers may append to it

	n   int64  // number of bytes passed to To
	crc uint64 // checksum of the bytes passed to To
	err error  // the first error from To; later output is discarded
}

// Written returns the number of bytes flushed.
func (w *Writer) Written() int64 { return w.n }

// Err returns the first error of a flush.
func (w *Writer) Err() error { return w.err }

// FlushIfLarge flushes the buffer if it holds more than 16 KiB. The encoders of collections call it after each element.
func (w *Writer) FlushIfLarge() {
	if len(w.Buf) > 16<<10 {
		w.Flush()
	}
}

// Flush writes the buffer and empties it.
func (w *Writer) Flush() {
	if w.err == nil {
		w.crc = UpdateCRC(w.crc, w.Buf)
		_, w.err = w.To.Write(w.Buf)
		w.n += int64(len(w.Buf))
	}
	w.Buf = w.Buf[:0]
}

// FinishFile ends a file with OpEOF and the checksum, and flushes it.
func (w *Writer) FinishFile() {
	w.Buf = append(w.Buf, OpEOF)
	w.checksum()
}

// FinishDump ends a DUMP payload with the version and the checksum, and flushes it.
func (w *Writer) FinishDump(version uint16) {
	w.Buf = binary.LittleEndian.AppendUint16(w.Buf, version)
	w.checksum()
}

func (w *Writer) checksum() {
	w.Flush()
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, w.crc)
	w.Flush()
}

// Length writes a number of elements or bytes.
func (w *Writer) Length(n int) { w.Buf = AppendLength(w.Buf, uint64(n)) }

// String writes a string after its length. It flushes a long one in pieces, so that the buffer never holds a second copy of it.
func (w *Writer) String(s []byte) {
	w.Length(len(s))
	for ; len(s) > pieces.Size; s = s[pieces.Size:] {
		w.Buf = append(w.Buf, s[:pieces.Size]...)
		w.Flush()
	}
	w.Buf = append(w.Buf, s...)
}

// Aux writes an auxiliary field.
func (w *Writer) Aux(name, value string) {
	w.Buf = AppendString(AppendString(append(w.Buf, OpAux), name), value)
}

// AppendString appends a string after its length, uncompressed.
func AppendString[T string | []byte](buf []byte, s T) []byte {
	return append(AppendLength(buf, uint64(len(s))), s...)
}

// AppendLength appends an RDB length, which takes 1, 2, 5 or 9 bytes. The first byte determines which.
func AppendLength(buf []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(buf, byte(n))
	case n < 1<<14:
		return append(buf, 0x40|byte(n>>8), byte(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(buf, 0x80), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(buf, 0x81), n)
}
