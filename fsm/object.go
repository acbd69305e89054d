package fsm

import (
	"slices"
	"unsafe"

	"holdfast/fsm/internal/rdbenc"
)

// object is a key with its value. Most values are short strings, such as sessions. Then the key and the string
// are in the same piece of memory, right behind the object. This memory has no pointers, so the garbage
// collector does not look into it. Every other object is the beginning of a boxed.
type object struct {
	isBoxed      bool
	keyLen, text uint16 // bytes of a short string and its key
	room         uint16 // the longest string that fits into this memory
}

// boxed is an object whose value is a collection or a long string.
type boxed struct {
	object
	bytes int // what the keyspace counts for it; 0 while it is in none
	key   string
	value value
}

const (
	headerBytes = int(unsafe.Sizeof(object{}))
	maxShort    = 1 << 10 // bytes of a short string with its key
	minBlock    = 16      // Go puts smaller pieces of memory at any address
)

// newObject returns a new object. It copies a short string, and keeps any other value.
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
	copy(unsafe.Slice(o.behind(0), len(key)), key)
	o.setText(s)
	return o
}

// behind returns the address of a byte behind the object.
func (o *object) behind(at int) *byte {
	return (*byte)(unsafe.Add(unsafe.Pointer(o), headerBytes+at))
}

func (o *object) box() *boxed { return (*boxed)(unsafe.Pointer(o)) }

// key returns the key. It never changes.
func (o *object) key() string {
	if o.isBoxed {
		return o.box().key
	}
	return unsafe.String(o.behind(0), int(o.keyLen))
}

// keyBytes returns the key without copying it. It must not be changed.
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

// shortBytes returns a short string. It is valid until the string changes.
func (o *object) shortBytes() []byte {
	start := headerBytes + int(o.keyLen)
	end := start + int(o.text)
	return unsafe.Slice((*byte)(unsafe.Pointer(o)), start+int(o.room))[start:end:end]
}

// setText replaces a short string by one that is not longer than room.
func (o *object) setText(s []byte) {
	o.text = uint16(len(s))
	copy(o.shortBytes(), s)
}

// clone returns a copy of an object that must not be changed any more.
func (o *object) clone() *object {
	if !o.isBoxed {
		return newShort(o.keyBytes(), o.shortBytes())
	}
	b := o.box()
	return &(&boxed{object: b.object, bytes: b.bytes, key: b.key, value: b.value.clone()}).object
}

// short is a short string as a value.
type short struct{ *object }

func (s short) kind() string              { return "string" }
func (s short) clone() value              { return s } // newObject copies it
func (s short) memory() int               { return stringMemory(s.shortBytes()) }
func (s short) rdbType() byte             { return rdbString }
func (s short) writeRDB(w *rdbenc.Writer) { w.String(s.shortBytes()) }

// bytesOf returns the bytes of a string, and false for any other value.
func bytesOf(v value) ([]byte, bool) {
	switch v := v.(type) {
	case short:
		return v.shortBytes(), true
	case *str:
		return v.b, true
	}
	return nil, false
}
