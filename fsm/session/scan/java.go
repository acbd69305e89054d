package scan

import (
	"unicode/utf16"
	"unicode/utf8"
)

// The constants of the Java Object Serialization Specification, chapter 6.
const (
	tcNull           = 0x70
	tcReference      = 0x71
	tcClassDesc      = 0x72
	tcObject         = 0x73
	tcString         = 0x74
	tcArray          = 0x75
	tcClass          = 0x76
	tcBlockData      = "\x77"
	tcEndBlockData   = "\x78"
	tcBlockDataLong  = "\x7a"
	tcLongString     = 0x7c
	tcProxyClassDesc = 0x7d
	tcEnum           = 0x7e

	scWriteMethod    = 0x01
	scExternalizable = 0x04
	scBlockData      = 0x08

	baseWireHandle = 0x7e0000
	maxJavaClasses = 16 // maximum depth of a class hierarchy
)

// java indexes a Java serialization stream that holds one object. An object's members are its fields, where those of a
// subclass hide those of its superclass. A HashMap also has its entries as members, and a list its elements.
func (s *Scanner) java() ref {
	if len(s.in) == 0 { // an empty value is Spring's null, which it writes for a removed attribute
		return s.addKind(null)
	}
	s.expect("\xac\xed\x00\x05")
	return s.javaValue()
}

func (s *Scanner) javaValue() ref {
	defer s.leave()
	if !s.enter() {
		return 0
	}
	switch tag := s.next(); tag {
	case tcNull:
		return s.addKind(null)
	case tcReference:
		return s.recall(s.targets, s.bigEndian(4)-baseWireHandle)
	case tcString:
		return s.remember(s.addText(javaStr, s.javaUTF()))
	case tcLongString:
		return s.remember(s.addText(javaStr, s.take(s.bigEndian(8))))
	case tcClassDesc, tcProxyClassDesc:
		return s.javaDescriptor(tag == tcProxyClassDesc)
	case tcObject:
		return s.javaObject()
	case tcArray:
		return s.javaArray()
	case tcClass, tcEnum:
		s.javaClass(s.javaValue())
		s.remember(0)
		if tag == tcEnum {
			s.javaValue()
		}
	default:
		s.bad = true
	}
	return 0
}

func (s *Scanner) javaUTF() span { return s.take(s.bigEndian(2)) }

func (s *Scanner) javaClass(r ref) typeDef {
	if !s.require(s.items[r].kind == javaClass) {
		return typeDef{}
	}
	return s.types[s.items[r].number]
}

// javaDescriptor reads a class descriptor. Its item gets the kind javaClass only once the descriptor is complete, so
// that no class can extend itself.
func (s *Scanner) javaDescriptor(proxy bool) ref {
	r := s.remember(s.addKind(opaque))
	t := typeDef{from: len(s.fields)}
	if proxy {
		for n := s.bigEndian(4); n > 0 && !s.bad; n-- {
			s.javaUTF()
		}
	} else {
		t.name = s.javaUTF()
		s.take(8) // skip the serialVersionUID
		t.flags = s.next()
		for n := s.bigEndian(2); n > 0 && s.room(len(s.fields)); n-- {
			f := field{typ: int64(s.next()), name: s.addText(str, s.javaUTF())}
			if f.typ == 'L' || f.typ == '[' {
				s.require(s.items[s.javaValue()].kind == javaStr)
			}
			s.fields = append(s.fields, f)
		}
	}
	t.to = len(s.fields)
	s.javaAnnotation(0, false)
	if super := s.javaValue(); s.items[super].kind != null {
		s.javaClass(super)
		t.super = super
	}
	if !s.bad {
		s.items[r] = item{kind: javaClass, number: uint64(len(s.types))}
		s.types = append(s.types, t)
	}
	return r
}

// javaAnnotation reads the custom data that a class writes itself, as in writeObject. It adds the objects in that data
// to the given container, or skips them if that is 0. If pairs is set, the objects are alternating keys and values.
func (s *Scanner) javaAnnotation(into ref, pairs bool) {
	for !s.bad && !s.accept(tcEndBlockData) {
		switch {
		case s.accept(tcBlockData):
			s.take(s.bigEndian(1))
		case s.accept(tcBlockDataLong):
			s.take(s.bigEndian(4))
		case into == 0:
			s.javaValue()
		case pairs:
			s.put(into, s.javaValue(), s.javaValue())
		default:
			s.push(into, s.javaValue())
		}
	}
}

func (s *Scanner) javaObject() ref {
	t := s.javaClass(s.javaValue())
	if t.flags&scExternalizable != 0 {
		// Unless an Externalizable object is written in block-data mode, only its class knows where its data ends.
		s.require(t.flags&scBlockData != 0)
		s.remember(0)
		s.javaAnnotation(0, false)
		return 0
	}
	object := s.remember(s.addKind(container))
	s.javaFields(object, t, 1)
	switch string(s.bytes(t.name)) {
	case "java.lang.Integer", "java.lang.Long", "java.lang.Short", "java.lang.Boolean":
		if value, _ := s.named(object, "value"); !s.bad && s.items[value].kind != container {
			s.items[object] = s.items[value]
		}
	}
	return object
}

func (s *Scanner) javaFields(object ref, t typeDef, classes int) {
	s.work += itemWork
	if t.super != 0 && s.require(classes < maxJavaClasses) {
		s.javaFields(object, s.javaClass(t.super), classes+1)
	}
	for i := t.from; i < t.to && !s.bad; i++ {
		f := s.fields[i]
		s.put(object, f.name, s.javaField(byte(f.typ)))
	}
	if t.flags&scWriteMethod != 0 {
		s.javaAnnotation(object, s.is(t.name, "java.util.HashMap"))
	}
}

var javaSizes = [256]uint8{'B': 1, 'Z': 1, 'C': 2, 'S': 2, 'I': 4, 'F': 4, 'J': 8, 'D': 8}

func (s *Scanner) javaField(code byte) ref {
	switch size := uint64(javaSizes[code]); code {
	case 'L', '[':
		return s.javaValue()
	case 'Z':
		return s.addBool(s.next() != 0)
	case 'B', 'S', 'I', 'J':
		return s.addInt(signed(s.bigEndian(size), size))
	default:
		s.require(size > 0)
		s.take(size)
		return 0
	}
}

func (s *Scanner) javaArray() ref {
	name := s.bytes(s.javaClass(s.javaValue()).name)
	n := s.bigEndian(4)
	if !s.require(len(name) >= 2) {
		return 0
	}
	if size := uint64(javaSizes[name[1]]); size > 0 {
		s.take(n * size)
		return s.remember(0)
	}
	array := s.remember(s.addKind(container))
	for ; n > 0 && !s.bad; n-- {
		s.push(array, s.javaValue())
	}
	return array
}

// appendJavaString appends text to out, converted from Java's modified UTF-8, which uses two bytes for NUL and encodes
// each half of a surrogate pair separately.
func appendJavaString(out, text []byte) []byte {
	surrogate := func(b []byte) rune {
		if len(b) < 3 || b[0] != 0xed {
			return 0
		}
		return 0xd000 | rune(b[1]&0x3f)<<6 | rune(b[2]&0x3f)
	}
	for len(text) > 0 {
		if r := utf16.DecodeRune(surrogate(text), surrogate(text[min(3, len(text)):])); r != utf8.RuneError {
			out, text = utf8.AppendRune(out, r), text[6:]
		} else if text[0] == 0xc0 && has(text, 1, 0x80) {
			out, text = append(out, 0), text[2:]
		} else {
			out, text = append(out, text[0]), text[1:]
		}
	}
	return out
}
