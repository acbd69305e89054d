package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"unsafe"

	"holdfast/fsm/internal/container"
)

// hashField is a field of a hash, with its value and deadline. If it was read from a hash, name and value point into
// the hash's memory: they must not be modified, and are valid only until the hash changes.
type hashField struct {
	name, value []byte
	deadline    Millis // 0 if the field never expires
}

// appendRecord writes a field as a record, the form in which hashes store it:
//
//	header uvarint | [deadline 8 bytes] | name | value
//
// The header is twice the length of the name, plus 1 if there is a deadline.
func appendRecord(buf []byte, f hashField) []byte {
	header := uint64(len(f.name)) << 1
	if f.deadline == 0 {
		buf = binary.AppendUvarint(buf, header)
	} else {
		buf = binary.BigEndian.AppendUint64(binary.AppendUvarint(buf, header|1), uint64(f.deadline))
	}
	return append(append(buf, f.name...), f.value...)
}

func (f hashField) recordLen() int {
	size := container.UvarintLen(len(f.name)<<1) + len(f.name) + len(f.value)
	if f.deadline != 0 {
		size += 8
	}
	return size
}

func readRecord(record []byte) (f hashField) {
	header, n := binary.Uvarint(record)
	record = record[n:]
	if header&1 != 0 {
		f.deadline = Millis(binary.BigEndian.Uint64(record))
		record = record[8:]
	}
	end := int(header >> 1)
	f.name, f.value = record[:end:end], record[end:]
	return f
}

// isRecordOf reports whether record is the encoded hash field with the given name. The record's first byte, which holds
// the name's length, rules out most mismatches.
func isRecordOf(record, name []byte) bool {
	if header := int(record[0]); header < 0x80 {
		from := 1 + header&1*8
		return header>>1 == len(name) && string(record[from:from+len(name)]) == string(name)
	}
	return bytes.Equal(readRecord(record).name, name)
}

// long returns how many of the field's name and value (0, 1 or 2) are longer than maxPackedBytes, the limit for a small
// hash.
func (f hashField) long() (n int) {
	if len(f.name) > maxPackedBytes {
		n++
	}
	if len(f.value) > maxPackedBytes {
		n++
	}
	return n
}

// fieldByHash is a field in a large hash. It is ordered by the hash of its name.
type fieldByHash struct {
	hash   uint64 // 64-bit hash of the field's name
	record string
}

func newFieldByHash(f hashField) fieldByHash {
	record := appendRecord(make([]byte, 0, f.recordLen()), f)
	return fieldByHash{hashOf(f.name), unsafe.String(unsafe.SliceData(record), len(record))}
}

func (a fieldByHash) recordBytes() []byte {
	return unsafe.Slice(unsafe.StringData(a.record), len(a.record))
}

func (a fieldByHash) field() hashField { return readRecord(a.recordBytes()) }

func (a fieldByHash) Compare(b fieldByHash) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return bytes.Compare(a.field().name, b.field().name)
}

func (a fieldByHash) hashOf() uint64 { return a.hash }

// fieldByTime is an item in a hash's index of field deadlines. It is ordered by deadline, then by the hash of the
// field's name, then by the name.
type fieldByTime struct {
	deadline Millis
	hash     uint64
	name     string
}

// byTime returns the field's item for the deadline index. The field must have a deadline. The name in the result shares
// memory with the field's record.
func (a fieldByHash) byTime() fieldByTime {
	f := a.field()
	from := len(a.record) - len(f.value) - len(f.name)
	return fieldByTime{f.deadline, a.hash, a.record[from : from+len(f.name)]}
}

func (a fieldByTime) Compare(b fieldByTime) int {
	return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.hash, b.hash), cmp.Compare(a.name, b.name))
}
