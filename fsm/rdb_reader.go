package fsm

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"

	"holdfast/fsm/internal/rdbenc"
)

// rdbReader reads the parts of an RDB file. It does not trust lengths: it allocates memory
// only for data that it has read.
type rdbReader struct {
	r   io.Reader // should be buffered: most reads are small
	crc uint64    // without window[:taken]
	n   int64
	tmp [16]byte

	// If r is a bufio.Reader, small reads are served from its buffer, and checksummed together.
	window []byte
	taken  int

	valkey bool // the types from 22 on, and the opcode 0xf3, are those of Valkey 9

	recounts  bool // take a stream by its entries if its stored length differs, as Redis does
	recounted bool // that has happened to the last value

	short str // the last value, if it was a short string

	unpackLimit uint64 // how many bytes compressed strings may still produce
	overLimit   bool   // one has asked for more
}

// take returns the next n bytes if the window has them. They are valid until the next read.
func (r *rdbReader) take(n uint64) ([]byte, bool) {
	if n > uint64(len(r.window)-r.taken) {
		return nil, false
	}
	b := r.window[r.taken:][:n]
	r.taken += int(n)
	r.n += int64(n)
	return b, true
}

// closeWindow brings r.r and r.crc up to date.
func (r *rdbReader) closeWindow() {
	if buffered, ok := r.r.(*bufio.Reader); ok {
		r.crc = updateCRC(r.crc, r.window[:r.taken])
		buffered.Discard(r.taken)
		r.window, r.taken = nil, 0
	}
}

func (r *rdbReader) openWindow() {
	if buffered, ok := r.r.(*bufio.Reader); ok {
		r.window, _ = buffered.Peek(buffered.Buffered())
	}
}

// fixed reads up to 16 bytes. They are valid until the next read.
func (r *rdbReader) fixed(n int) ([]byte, error) {
	if b, ok := r.take(uint64(n)); ok {
		return b, nil
	}
	r.closeWindow()
	defer r.openWindow()
	b := r.tmp[:n]
	if _, err := io.ReadFull(r.r, b); err != nil {
		return nil, err
	}
	r.crc = updateCRC(r.crc, b)
	r.n += int64(n)
	return b, nil
}

func (r *rdbReader) byte() (byte, error) {
	b, err := r.fixed(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

// read reads n bytes into buf, or into new memory if it is too small. Memory grows with what was really read.
func (r *rdbReader) read(buf []byte, n uint64) ([]byte, error) {
	const chunk = 1 << 20
	if n > 1<<32 {
		return nil, fmt.Errorf("string of %d bytes", n)
	}
	b := buf[:0]
	if uint64(cap(b)) < n || b == nil {
		b = make([]byte, 0, min(n, chunk))
	}
	if data, ok := r.take(n); ok {
		return append(b, data...), nil
	}
	r.closeWindow()
	defer r.openWindow()
	for uint64(len(b)) < n {
		part := int(min(n-uint64(len(b)), chunk))
		b = slices.Grow(b, part)
		got, err := io.ReadFull(r.r, b[len(b):len(b)+part])
		if err != nil {
			return nil, err
		}
		b = b[:len(b)+got]
	}
	r.crc = updateCRC(r.crc, b)
	r.n += int64(n)
	return b, nil
}

// lengthOrEncoding reads a length, or the number of a special encoding of strings.
func (r *rdbReader) lengthOrEncoding() (n uint64, encoded bool, err error) {
	first, err := r.byte()
	if err != nil {
		return 0, false, err
	}
	switch first >> 6 {
	case 0:
		return uint64(first & 0x3f), false, nil
	case 1:
		next, err := r.byte()
		return uint64(first&0x3f)<<8 | uint64(next), false, err
	case 3:
		return uint64(first & 0x3f), true, nil
	}
	switch first {
	case 0x80:
		b, err := r.fixed(4)
		if err != nil {
			return 0, false, err
		}
		return uint64(binary.BigEndian.Uint32(b)), false, nil
	case 0x81:
		b, err := r.fixed(8)
		if err != nil {
			return 0, false, err
		}
		return binary.BigEndian.Uint64(b), false, nil
	}
	return 0, false, fmt.Errorf("invalid length prefix %#x", first)
}

func (r *rdbReader) length() (uint64, error) {
	n, encoded, err := r.lengthOrEncoding()
	if err == nil && encoded {
		err = fmt.Errorf("expected a length, got encoding %d", n)
	}
	return n, err
}

func (r *rdbReader) lengths(n int) error {
	for range n {
		if _, err := r.length(); err != nil {
			return err
		}
	}
	return nil
}

// string reads a string. It may be stored as it is, as an integer, or compressed.
func (r *rdbReader) string() ([]byte, error) { return r.stringInto(nil) }

// stringInto is like string, but uses the memory of buf if the string fits there.
func (r *rdbReader) stringInto(buf []byte) ([]byte, error) {
	n, encoded, err := r.lengthOrEncoding()
	if err != nil {
		return nil, err
	}
	if !encoded {
		return r.read(buf, n)
	}
	switch n {
	case 0, 1, 2: // an integer of 1, 2 or 4 bytes
		b, err := r.fixed(1 << n)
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

func (r *rdbReader) compressed() ([]byte, error) {
	packed, err := r.length()
	if err != nil {
		return nil, err
	}
	size, err := r.length()
	if err != nil {
		return nil, err
	}
	data, err := r.read(nil, packed)
	if err != nil {
		return nil, err
	}
	if size > r.unpackLimit {
		r.overLimit = size <= 88*uint64(len(data)) // LZF does no better, so more is damage
		return nil, fmt.Errorf("compressed string of %d bytes exceeds the remaining limit of %d", size, r.unpackLimit)
	}
	r.unpackLimit -= size
	return rdbenc.DecompressLZF(data, size)
}
