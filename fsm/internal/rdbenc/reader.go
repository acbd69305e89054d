package rdbenc

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"

	"holdfast/fsm/internal/pieces"
)

// Reader reads the parts of an RDB file. It does not trust lengths: it allocates memory
// only for data that it has read.
type Reader struct {
	r   io.Reader
	n   int64    // bytes consumed, including window[:taken]
	crc uint64   // checksum of the bytes consumed, excluding window[:taken]
	tmp [16]byte // backs the result of Fixed when the window is too short

	// If r is a bufio.Reader, small reads are served from its buffer, and checksummed together.
	window []byte // the bytes that r has buffered and not yet discarded, or nil
	taken  int    // window[:taken] is consumed, but r still holds it

	unpackLimit uint64 // remaining budget, in bytes, for the decompressed size of LZF strings
	overLimit   bool   // a compressed string that does not look corrupt has exceeded unpackLimit: see OverLimit
}

// NewReader returns a Reader of r, which should be in memory or a bufio.Reader, because most reads are small.
// unpackLimit bounds the total decompressed size of all compressed strings, in bytes.
func NewReader(r io.Reader, unpackLimit uint64) Reader { return Reader{r: r, unpackLimit: unpackLimit} }

// Offset returns the number of bytes consumed.
func (r *Reader) Offset() int64 { return r.n }

// OverLimit reports whether a read has failed because a compressed string exceeded the unpackLimit of NewReader. It is
// false if the string's declared size is impossible for its data, which indicates corruption.
func (r *Reader) OverLimit() bool { return r.overLimit }

// take consumes and returns the next n bytes if they are already in r.window. The bytes are valid until the next read.
func (r *Reader) take(n uint64) ([]byte, bool) {
	if n > uint64(len(r.window)-r.taken) {
		return nil, false
	}
	b := r.window[r.taken:][:n]
	r.taken += int(n)
	r.n += int64(n)
	return b, true
}

// Release discards the consumed bytes from the underlying bufio.Reader, if there is one, and adds them to the checksum.
// Call it before reading directly from the underlying reader.
func (r *Reader) Release() {
	if buffered, ok := r.r.(*bufio.Reader); ok {
		r.crc = UpdateCRC(r.crc, r.window[:r.taken])
		buffered.Discard(r.taken)
		r.window, r.taken = nil, 0
	}
}

func (r *Reader) openWindow() {
	if buffered, ok := r.r.(*bufio.Reader); ok {
		r.window, _ = buffered.Peek(buffered.Buffered())
	}
}

// Fixed reads exactly n bytes, where n is at most 16. The bytes are valid until the next read.
func (r *Reader) Fixed(n int) ([]byte, error) {
	if b, ok := r.take(uint64(n)); ok {
		return b, nil
	}
	r.Release()
	defer r.openWindow()
	b := r.tmp[:n]
	if _, err := io.ReadFull(r.r, b); err != nil {
		return nil, err
	}
	r.crc = UpdateCRC(r.crc, b)
	r.n += int64(n)
	return b, nil
}

// Byte reads one byte, such as an opcode or a type.
func (r *Reader) Byte() (byte, error) {
	b, err := r.Fixed(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

// Raw reads n bytes into buf, or into new memory if buf is too small. It allocates in steps as data arrives, so a
// corrupt n cannot force a huge allocation.
func (r *Reader) Raw(buf []byte, n uint64) ([]byte, error) {
	if n > 1<<32 {
		return nil, fmt.Errorf("string of %d bytes", n)
	}
	b := buf[:0]
	if uint64(cap(b)) < n || b == nil {
		b = make([]byte, 0, nextCapacity(0, n))
	}
	if data, ok := r.take(n); ok {
		return append(b, data...), nil
	}
	r.Release()
	defer r.openWindow()
	for uint64(len(b)) < n {
		if len(b) == cap(b) {
			b = pieces.Grow(b, nextCapacity(len(b), n)-len(b))
		}
		part := int(min(n, uint64(cap(b)))) - len(b)
		got, err := io.ReadFull(r.r, b[len(b):len(b)+part])
		if err != nil {
			return nil, err
		}
		b = b[:len(b)+got]
	}
	r.crc = UpdateCRC(r.crc, b)
	r.n += int64(n)
	return b, nil
}

// nextCapacity returns the next size of a buffer that has the first bytes of a string of n bytes. The sizes grow fourfold and
// end at n, so the string has no spare capacity, and needs only a quarter more while it is read.
func nextCapacity(have int, n uint64) int {
	const first = 1 << 20 // the most that is allocated before any data has arrived
	for n > first && (n+3)/4 > uint64(have) {
		n = (n + 3) / 4
	}
	return int(n)
}

// lengthOrEncoding reads an RDB length. If encoded is true, n is instead the number of a special string encoding: an
// integer or LZF.
func (r *Reader) lengthOrEncoding() (n uint64, encoded bool, err error) {
	first, err := r.Byte()
	if err != nil {
		return 0, false, err
	}
	switch first >> 6 {
	case 0:
		return uint64(first & 0x3f), false, nil
	case 1:
		next, err := r.Byte()
		return uint64(first&0x3f)<<8 | uint64(next), false, err
	case 3:
		return uint64(first & 0x3f), true, nil
	}
	switch first {
	case 0x80:
		b, err := r.Fixed(4)
		if err != nil {
			return 0, false, err
		}
		return uint64(binary.BigEndian.Uint32(b)), false, nil
	case 0x81:
		b, err := r.Fixed(8)
		if err != nil {
			return 0, false, err
		}
		return binary.BigEndian.Uint64(b), false, nil
	}
	return 0, false, fmt.Errorf("invalid length prefix %#x", first)
}

// Length reads a number that AppendLength has written.
func (r *Reader) Length() (uint64, error) {
	n, encoded, err := r.lengthOrEncoding()
	if err == nil && encoded {
		err = fmt.Errorf("expected a length, got encoding %d", n)
	}
	return n, err
}

// SkipLengths skips n lengths.
func (r *Reader) SkipLengths(n int) error {
	for range n {
		if _, err := r.Length(); err != nil {
			return err
		}
	}
	return nil
}

// String reads an RDB string, which may be stored verbatim, as an integer, or compressed with LZF.
func (r *Reader) String() ([]byte, error) { return r.StringInto(nil) }

// StringInto is like String, but uses the memory of buf if the string fits there.
func (r *Reader) StringInto(buf []byte) ([]byte, error) {
	n, encoded, err := r.lengthOrEncoding()
	if err != nil {
		return nil, err
	}
	if !encoded {
		return r.Raw(buf, n)
	}
	switch n {
	case 0, 1, 2: // the string is stored as an integer of 1, 2 or 4 bytes
		b, err := r.Fixed(1 << n)
		if err != nil {
			return nil, err
		}
		var v int64
		switch n {
		case 0:
			v = int64(int8(b[0]))
		case 1:
			v = int64(int16(binary.LittleEndian.Uint16(b)))
		case 2:
			v = int64(int32(binary.LittleEndian.Uint32(b)))
		}
		return strconv.AppendInt(nil, v, 10), nil
	case 3:
		return r.compressed()
	}
	return nil, fmt.Errorf("unknown string encoding %d", n)
}

func (r *Reader) compressed() ([]byte, error) {
	packed, err := r.Length()
	if err != nil {
		return nil, err
	}
	size, err := r.Length()
	if err != nil {
		return nil, err
	}
	data, err := r.Raw(nil, packed)
	if err != nil {
		return nil, err
	}
	if size > r.unpackLimit {
		r.overLimit = size <= 88*uint64(len(data)) // LZF cannot expand data more than 88-fold, so a larger size is corruption
		return nil, fmt.Errorf("compressed string of %d bytes exceeds the remaining limit of %d", size, r.unpackLimit)
	}
	r.unpackLimit -= size
	return DecompressLZF(data, size)
}

// Repeat reads a count, and calls do that many times or until it returns an error.
func (r *Reader) Repeat(do func() error) error {
	n, err := r.Length()
	if err != nil {
		return err
	}
	for range n {
		if err := do(); err != nil {
			return err
		}
	}
	return nil
}
