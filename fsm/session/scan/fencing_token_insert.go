package scan

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
)

// insertFencingToken returns a copy of a well-formed session value with an added entry, whose key is MarkName and whose
// value is the token's text. It returns nil if the format cannot take such an entry. In formats with back-references,
// the entry goes after the application's entries, so that their numbering is unchanged.
func (s *Scanner) insertFencingToken(stages []stage, value, text []byte) []byte {
	if len(stages) > 1 && len(stages[0].steps) > 0 {
		return s.entryWithToken(stages, value, text)
	}
	if len(stages) > 1 {
		if stages[0].format != formatPHP || !has(value, 0, 's') {
			return nil
		}
		inner := s.insertFencingToken(stages[1:], s.decode(stages[0], value).text, text)
		return phpString(nil, inner)
	}
	if stages[0].format.nestsTokens() && len(stages[0].steps) > 1 {
		return s.envelopeWithToken(stages[0], value, text)
	}
	s.reset(value)
	switch stages[0].format {
	case formatJSON:
		return jsonWithToken(value, text)
	case formatMsgpack:
		return s.msgpackWithToken(text)
	case formatPHP, formatPHPSession:
		return s.phpWithToken(stages[0].format, text)
	case formatPickle:
		return s.pickleWithToken(value, text)
	case formatMarshal:
		return s.marshalWithToken(s.marshal(), value, text)
	case formatRails:
		return s.marshalWithToken(s.rails(), value, text)
	case formatGob:
		return s.gobWithToken(text)
	}
	return nil
}

// envelopeWithToken inserts the fencing token into a nested map, at the path toToken. No byte outside that map changes,
// because none of the formats stores the length of a container in bytes. PHP numbers its values, so no back-reference may
// follow the map.
func (s *Scanner) envelopeWithToken(toToken stage, value, text []byte) []byte {
	f, toMap := toToken.format, toToken.steps[:len(toToken.steps)-1]
	if s.decode(stage{f, toMap}, value).kind != unfit { // a map is not a user id, so it is always unfit
		return nil
	}
	at := s.items[s.reached].pairs
	if f == formatJSON {
		at = span{int32(s.jsonReached), int32(jsonSkip(value, s.jsonReached, 0))}
	}
	if at.to == 0 || s.phpReferred > int(at.to) {
		return nil
	}
	marked := s.insertFencingToken([]stage{{format: f}}, s.bytes(at), text)
	if marked == nil {
		return nil
	}
	return slices.Concat(value[:at.from], marked, value[at.to:])
}

// entryWithToken inserts the fencing token into the record that a string in PHP's format holds, at the end of the first stage.
func (s *Scanner) entryWithToken(stages []stage, value, text []byte) []byte {
	if s.decode(stages[0], value).kind != found {
		return nil
	}
	at := s.items[s.reached].text
	head := fmt.Appendf(nil, `s:%d:"`, at.to-at.from)
	inner := s.insertFencingToken(stages[1:], value[at.from:at.to], text)
	if inner == nil || !bytes.HasSuffix(value[:at.from], head) {
		return nil
	}
	return slices.Concat(value[:int(at.from)-len(head)], phpString(nil, inner), value[int(at.to)+len(`";`):])
}

func jsonWithToken(value, text []byte) []byte {
	first := jsonSpace(value, 0)
	if !has(value, first, '{') {
		return nil
	}
	entry := slices.Concat([]byte(`,"`+MarkName+`":"`), text, []byte(`"`))
	if _, more := jsonOpen(value, first, 0); !more {
		entry = entry[1:]
	}
	end := bytes.LastIndexByte(value, '}')
	return slices.Concat(value[:end], entry, value[end:])
}

func (s *Scanner) msgpackWithToken(text []byte) []byte {
	const fixmap, map16, map32, fixstr = 0x80, 0xde, 0xdf, 0xa0
	var count uint64
	switch c := s.next(); {
	case c&0xf0 == fixmap:
		count = uint64(c & 0x0f)
	case c == map16 || c == map32:
		count = s.bigEndian(2 << (c & 1))
	default:
		return nil
	}
	head := []byte{fixmap | byte(count+1)}
	if count+1 > 0x0f {
		head = binary.BigEndian.AppendUint32([]byte{map32}, uint32(count+1))
	}
	return slices.Concat(head, s.in[s.at:], []byte{fixstr | byte(len(MarkName))}, []byte(MarkName), []byte{fixstr | fencingTokenDigits}, text)
}

func phpString(to, text []byte) []byte { return fmt.Appendf(to, `s:%d:"%s";`, len(text), text) }

func (s *Scanner) phpWithToken(f format, text []byte) []byte {
	if s.accept("a:") && has(s.in, digits(s.in, s.at), ':') {
		count := s.phpNumber(':')
		marked := fmt.Appendf(nil, "a:%d:%s", count+1, s.in[s.at:len(s.in)-1])
		marked = phpString(marked, []byte(MarkName))
		return append(phpString(marked, text), '}')
	}
	if f != formatPHPSession {
		return nil
	}
	return phpString(slices.Concat(s.in, []byte(MarkName+"|")), text)
}

// pickleWithToken adds the fencing token to a pickled Python dict, by inserting the opcodes MARK, BINUNICODE (twice)
// and SETITEMS before the final STOP. No frame length changes: MARK takes STOP's place as the last byte of the last
// frame, and the other opcodes need no frame.
func (s *Scanner) pickleWithToken(value, text []byte) []byte {
	start := 2 // skip the opcode PROTO and its argument
	if has(value, start, 0x95) {
		start += 9 // skip the opcode FRAME and its length
	}
	if !has(value, start, '}') || s.pickle() != 1 {
		// A fencing token can be added only if the pickle begins by building a plain dict, and returns that dict. As
		// the first value that is built, the dict has the ref 1.
		return nil
	}
	marked := slices.Concat(value[:len(value)-1], []byte("("))
	for _, word := range [][]byte{[]byte(MarkName), text} {
		marked = binary.LittleEndian.AppendUint32(append(marked, 'X'), uint32(len(word)))
		marked = append(marked, word...)
	}
	return append(marked, "u."...)
}

// marshalWithToken appends the token's entry to a Ruby Hash. It writes both strings without an encoding, because an
// encoding would add a symbol and renumber the later symbols.
func (s *Scanner) marshalWithToken(hash ref, value, text []byte) []byte {
	pairs := s.items[hash].pairs
	if pairs.to == 0 || &s.in[0] != &value[0] { // the root is not a Hash, or the value was compressed
		return nil
	}
	s.at = int(pairs.from)
	count := s.marshalLong() + 1
	head := []byte{byte(count + 5)}
	if count > 122 {
		head = binary.LittleEndian.AppendUint32([]byte{4}, uint32(count))
	}
	entry := fmt.Appendf(nil, `"%c%s"%c%s`, len(MarkName)+5, MarkName, fencingTokenDigits+5, text)
	return slices.Concat(value[:pairs.from], head, value[s.at:pairs.to], entry, value[pairs.to:])
}

// gobValues is the struct field in which the Go framework scs keeps the application's entries.
const gobValues = "Values"

// gobWithToken inserts the fencing token as the first entry of a gob-encoded map, and increases the map's entry count
// and the length prefix of the gob message that holds that count. A later position could lie in another gob message,
// because a type definition inside an entry ends the current message.
func (s *Scanner) gobWithToken(text []byte) []byte {
	var message, body, length int
	id := int64(-1)
	for id < 0 && !s.bad {
		message = s.at
		length = int(s.gobCount())
		body = s.at
		id = s.gobInt()
		if id < 0 {
			s.gobDefine(-id)
		}
	}
	t := s.gobEnterMap(s.gobType(id))
	head := s.at
	count := s.gobCount()
	if s.bad || s.at > body+length || t.flags != gobMap || t.elem != gobInterface || t.key != gobInterface && t.key != gobString {
		return nil
	}
	added := appendGobUint(nil, count+1)
	added = appendGobString(added, t.key, []byte(MarkName))
	added = appendGobString(added, t.elem, text)
	length += len(added) - (s.at - head)
	return slices.Concat(s.in[:message], appendGobUint(nil, uint64(length)), s.in[body:head], added, s.in[s.at:])
}

// gobEnterMap advances from the start of a value of type t to the map with the application's entries, and returns that
// map's type. In a struct, the map is the field gobValues.
func (s *Scanner) gobEnterMap(t typeDef) typeDef {
	if t.flags != gobStruct {
		s.expect("\x00")
		return t
	}
	for n := 0; s.gobField(&n, t.to-t.from); {
		f := s.fields[t.from+n-1]
		if s.is(s.items[f.name].text, gobValues) {
			return s.gobType(f.typ)
		}
		s.gobValue(f.typ)
	}
	return typeDef{}
}

func appendGobUint(to []byte, n uint64) []byte {
	if n < 0x80 {
		return append(to, byte(n))
	}
	size := (bits.Len64(n) + 7) / 8
	return slices.Concat(to, []byte{byte(-size)}, binary.BigEndian.AppendUint64(nil, n)[8-size:])
}

// appendGobString encodes a short string as a value of the type gobString or gobInterface.
func appendGobString(to []byte, typ int64, text []byte) []byte {
	if typ == gobInterface {
		to = append(to, "\x06string"...)
		to = append(to, gobString<<1, byte(len(text)+2), 0)
	}
	return slices.Concat(to, []byte{byte(len(text))}, text)
}
