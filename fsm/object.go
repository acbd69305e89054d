package fsm

import (
	"slices"
	"unsafe"

	"holdfast/fsm/internal/rdbenc"
)

// object is a key with its value. Most values are short strings, such as sessions. Their key and string follow the
// object directly, in the same allocation, which has no pointers and so is not scanned by the garbage collector. For
// any other value, the object is the first field of the struct boxed.
type object struct {
	isBoxed      bool
	keyLen, text uint16 // lengths in bytes of a short string's key and text; unused if isBoxed
	room         uint16 // length of the longest text that fits into a short string's allocation
}

// boxed is an object whose value is a collection or a long string.
type boxed struct {
	object
	bytes int // the memory that the keyspace has counted for the object; 0 while it is not in a keyspace
	key   string
	value value
}

const (
	headerBytes = int(unsafe.Sizeof(object{}))
	maxShort    = 1 << 10 // maximum bytes of a short string and its key together
	minBlock    = 16      // minimum allocation in bytes, because Go does not align smaller ones
)

// newObject returns an object for a key and a value. It copies a short string, and keeps a reference to any other
// value.
func newObject(key []byte, v value) *object {
	if s, ok := bytesOf(v); ok && len(key)+len(s) <= maxShort {
		return newShort(key, s)
	}
	return &(&boxed{object: object{isBoxed: true}, key: string(key), value: v}).object
}

func newShort(key, s []byte) *object {
	size := headerBytes + len(key) + len(s)
	block := slices.Grow([]byte(nil), max(size, minBlock))
	o := (*object)(unsafe.Pointer(unsafe.SliceData(block)))
	*o = object{keyLen: uint16(len(key)), room: uint16(min(cap(block)-headerBytes-len(key), maxShort-len(key)))}
	copy(unsafe.Slice(o.byteAt(0), len(key)), key)
	o.setText(s)
	return o
}

// byteAt returns the address of the byte at offset at after the object's header, where a short string's key and text
// are stored.
func (o *object) byteAt(at int) *byte {
	return (*byte)(unsafe.Add(unsafe.Pointer(o), headerBytes+at))
}

func (o *object) box() *boxed { return (*boxed)(unsafe.Pointer(o)) }

// key returns the object's key, which never changes.
func (o *object) key() string {
	if o.isBoxed {
		return o.box().key
	}
	return unsafe.String(o.byteAt(0), int(o.keyLen))
}

// keyBytes returns the key without copying it. The caller must not modify the bytes.
func (o *object) keyBytes() []byte {
	key := o.key()
	return unsafe.Slice(unsafe.StringData(key), len(key))
}

func (o *object) value() value {
	if o.isBoxed {
		return o.box().value
	}
	return short{o}
}

// shortBytes returns the text of a short string without copying it. The bytes are valid until the string changes.
func (o *object) shortBytes() []byte {
	start := headerBytes + int(o.keyLen)
	end := start + int(o.text)
	return unsafe.Slice((*byte)(unsafe.Pointer(o)), start+int(o.room))[start:end:end]
}

// setText overwrites the text of a short string in place. s must not be longer than o.room.
func (o *object) setText(s []byte) {
	o.text = uint16(len(s))
	copy(o.shortBytes(), s)
}

// clone returns a copy of the object for the caller to change. The original must not be changed afterwards.
func (o *object) clone() *object {
	if !o.isBoxed {
		return newShort(o.keyBytes(), o.shortBytes())
	}
	b := o.box()
	return &(&boxed{object: b.object, bytes: b.bytes, key: b.key, value: b.value.clone()}).object
}

// short wraps an object that holds a short string, so that it implements the interface named value.
type short struct{ *object }

func (s short) kind() string              { return "string" }
func (s short) clone() value              { return s } // no copy is needed, because newObject copies a short string
func (s short) memory() int               { return stringMemory(s.shortBytes()) }
func (s short) rdbType() byte             { return rdbString }
func (s short) writeRDB(w *rdbenc.Writer) { w.String(s.shortBytes()) }

// bytesOf returns the bytes of a string value, or false if v has another type.
func bytesOf(v value) ([]byte, bool) {
	switch v := v.(type) {
	case short:
		return v.shortBytes(), true
	case *str:
		return v.b, true
	}
	return nil, false
}
