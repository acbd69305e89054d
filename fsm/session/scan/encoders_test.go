package scan

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"unicode/utf16"
)

// encoders write a document in each format. Where the format has back-references, a repeated
// string is one, so that a miscounted item yields a wrong user.
var encoders = map[string]func(any) []byte{
	"json":       encodeJSON,
	"php":        func(v any) []byte { return newWriter().php(nil, v) },
	"phpsession": encodePHPSession,
	"pickle":     func(v any) []byte { return append(newWriter().pickle([]byte{0x80, 4}, v), '.') },
	"msgpack":    encodeMsgpack,
	"marshal":    encodeMarshal,
	"rails":      func(v any) []byte { return append([]byte{1}, deflate(encodeMarshal([]any{v}), zlib.HuffmanOnly)...) },
	"gob":        encodeGob,
	"java":       func(v any) []byte { return newWriter().java([]byte("\xac\xed\x00\x05"), v) },
}

var le, be = binary.LittleEndian, binary.BigEndian

// writer numbers the targets of back-references.
type writer struct {
	count int
	seen  map[any]int
}

func newWriter() *writer { return &writer{seen: map[any]int{}} }

// repeated returns the number of v if it was seen, and otherwise gives it the next one.
func (w *writer) repeated(v any) (int, bool) {
	n, ok := w.seen[v]
	if !ok {
		w.seen[v] = w.count
		w.count++
	}
	return n, ok
}

func (o object) MarshalJSON() ([]byte, error) {
	var members [][]byte
	for _, p := range o {
		members = append(members, slices.Concat(encodeJSON(p.key), []byte(":"), encodeJSON(p.value)))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(","))), nil
}

func encodeJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func encodePHPSession(v any) (b []byte) {
	w := newWriter()
	for _, p := range v.(object) {
		b = w.php(append(b, p.key+"|"...), p.value)
	}
	return b
}

func (w *writer) php(b []byte, v any) []byte {
	if text, ok := v.(string); ok {
		if n, ok := w.repeated(v); ok {
			return fmt.Appendf(b, "R:%d;", n+1)
		}
		return fmt.Appendf(b, `s:%d:"%s";`, len(text), text)
	}
	w.count++
	switch v := v.(type) {
	case nil:
		return append(b, "N;"...)
	case bool:
		return append(b, map[bool]string{false: "b:0;", true: "b:1;"}[v]...)
	case int64:
		return fmt.Appendf(b, "i:%d;", v)
	case float64:
		return fmt.Appendf(b, "d:%v;", v)
	case []any:
		b = fmt.Appendf(b, "a:%d:{", len(v))
		for i, e := range v {
			b = w.php(fmt.Appendf(b, "i:%d;", i), e)
		}
	case object:
		b = fmt.Appendf(b, `O:1:"A":%d:{`, len(v))
		for i, p := range v {
			key := []string{"", "\x00A\x00", "\x00*\x00"}[i%3] + p.key
			b = w.php(fmt.Appendf(b, `s:%d:"%s";`, len(key), key), p.value)
		}
	}
	return append(b, '}')
}

func (w *writer) pickle(b []byte, v any) []byte {
	switch v := v.(type) {
	case bool:
		return append(b, map[bool]byte{false: 0x89, true: 0x88}[v])
	case int64:
		if v == int64(int32(v)) {
			return le.AppendUint32(append(b, 'J'), uint32(v))
		}
		return le.AppendUint64(append(b, 0x8a, 8), uint64(v))
	case float64:
		return be.AppendUint64(append(b, 'G'), math.Float64bits(v))
	case string:
		if n, ok := w.repeated(v); ok {
			return le.AppendUint32(append(b, 'j'), uint32(n))
		}
		return append(le.AppendUint32(append(b, 'X'), uint32(len(v))), v+"\x94"...)
	case []any:
		b = append(b, '(')
		for _, e := range v {
			b = w.pickle(b, e)
		}
		return append(b, 't')
	case object:
		b = append(b, "}\x94("...)
		w.count++
		for _, p := range v {
			b = w.pickle(w.pickle(b, p.key), p.value)
		}
		return append(b, 'u')
	}
	return append(b, 'N')
}

func encodeMsgpack(v any) (b []byte) {
	switch v := v.(type) {
	case nil:
		b = []byte{0xc0}
	case bool:
		b = []byte{map[bool]byte{false: 0xc2, true: 0xc3}[v]}
	case int64:
		if -32 <= v && v < 128 {
			return []byte{byte(v)}
		}
		b = be.AppendUint64([]byte{0xd3}, uint64(v))
	case float64:
		b = be.AppendUint64([]byte{0xcb}, math.Float64bits(v))
	case string:
		b = append(be.AppendUint32([]byte{0xdb}, uint32(len(v))), v...)
	case []any:
		b = be.AppendUint32([]byte{0xdd}, uint32(len(v)))
		for _, e := range v {
			b = append(b, encodeMsgpack(e)...)
		}
	case object:
		b = be.AppendUint16([]byte{0xde}, uint16(len(v)))
		for _, p := range v {
			b = slices.Concat(b, encodeMsgpack(p.key), encodeMsgpack(p.value))
		}
	}
	return b
}

func encodeMarshal(v any) []byte { return newWriter().marshal([]byte{4, 8}, v) }

func marshalTagged(b []byte, tag byte, n int) []byte {
	switch {
	case 0 < n && n < 123:
		return append(b, tag, byte(n+5))
	case n < 0:
		return le.AppendUint32(append(b, tag, 0xfc), uint32(n))
	}
	return le.AppendUint32(append(b, tag, 4), uint32(n))
}

func (w *writer) marshal(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(b, '0')
	case bool:
		return append(b, map[bool]byte{false: 'F', true: 'T'}[v])
	case int64:
		if -1<<30 <= v && v < 1<<30 {
			return marshalTagged(b, 'i', int(v))
		}
		w.count++
		n := big.NewInt(v)
		b = append(b, 'l', "-++"[n.Sign()+1], 4+5)
		return le.AppendUint64(b, n.Abs(n).Uint64())
	case float64:
		w.count++
		return append(b, "f\x081.5"...)
	case string:
		if n, ok := w.repeated(v); ok {
			return marshalTagged(b, '@', n)
		}
		return append(marshalTagged(append(b, 'I'), '"', len(v)), v+"\x06:\x06ET"...)
	case []any:
		w.count++
		b = marshalTagged(b, '[', len(v))
		for _, e := range v {
			b = w.marshal(b, e)
		}
	case object:
		w.count++
		b = marshalTagged(b, '{', len(v))
		for _, p := range v {
			b = w.marshal(w.marshal(b, p.key), p.value)
		}
	}
	return b
}

// gobRecord is a decoy whose types are defined in the middle of the value.
type gobRecord struct {
	Z complex128
	N [2]uint8
	P *big.Int
	M map[string]any
}

func encodeGob(v any) []byte {
	gob.Register([]any{})
	gob.Register(map[string]any{})
	gob.Register(gobRecord{})
	var convert func(any) any
	convert = func(v any) any {
		switch v := v.(type) {
		case []any:
			list := []any{}
			for _, e := range v {
				list = append(list, convert(e))
			}
			return list
		case object:
			m := map[string]any{"record": gobRecord{1i, [2]uint8{1, 200}, big.NewInt(7), map[string]any{"u": "eve"}}}
			for _, p := range v {
				m[p.key] = convert(p.value)
			}
			return m
		}
		return v
	}
	var out bytes.Buffer
	if err := gob.NewEncoder(&out).Encode(convert(v)); err != nil {
		panic(err)
	}
	return out.Bytes()
}

// javaInstance begins an object of a class with a field "value" of a primitive type, or, if
// code is 0, with a writeObject method.
func (w *writer) javaInstance(b []byte, class string, code byte) []byte {
	b = append(b, tcObject)
	if n, ok := w.repeated([1]string{class}); ok {
		b = be.AppendUint32(append(b, tcReference), uint32(baseWireHandle+n))
	} else if b = fmt.Appendf(b, "r\x00%c%s12345678", len(class), class); code == 0 {
		b = append(b, "\x03\x00\x00xp"...)
	} else {
		b = fmt.Appendf(b, "\x02\x00\x01%c\x00\x05valuexp", code)
	}
	w.count++
	return b
}

func (w *writer) java(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(b, tcNull)
	case bool:
		return append(w.javaInstance(b, "java.lang.Boolean", 'Z'), map[bool]byte{true: 1}[v])
	case int64:
		return be.AppendUint64(w.javaInstance(b, "java.lang.Long", 'J'), uint64(v))
	case float64:
		return be.AppendUint64(w.javaInstance(b, "java.lang.Double", 'D'), math.Float64bits(v))
	case string:
		if n, ok := w.repeated(v); ok {
			return be.AppendUint32(append(b, tcReference), uint32(baseWireHandle+n))
		}
		text := modifiedUTF8(v)
		return append(be.AppendUint64(append(b, tcLongString), uint64(len(text))), text...)
	case []any:
		b = be.AppendUint32(append(w.javaInstance(b, "java.util.ArrayList", 0), "w\x04"...), uint32(len(v)))
		for _, e := range v {
			b = w.java(b, e)
		}
	case object:
		b = w.javaInstance(b, "java.util.HashMap", 0)
		for _, p := range v {
			b = w.java(w.java(b, p.key), p.value)
		}
	}
	return append(b, tcEndBlockData...)
}

func modifiedUTF8(text string) (b []byte) {
	for _, u := range utf16.Encode([]rune(text)) {
		switch {
		case 0 < u && u < 0x80:
			b = append(b, byte(u))
		case u < 0x800:
			b = append(b, 0xc0|byte(u>>6), 0x80|byte(u)&0x3f)
		default:
			b = append(b, 0xe0|byte(u>>12), 0x80|byte(u>>6)&0x3f, 0x80|byte(u)&0x3f)
		}
	}
	return b
}
