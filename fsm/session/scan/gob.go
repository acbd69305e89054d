package scan

// The predefined type ids of gob.
const (
	gobBool = 1 + iota
	gobInt
	gobUint
	gobFloat
	gobBytes
	gobString
	gobComplex
	gobInterface
)

// The kinds of type that a gob stream can define, numbered as the fields of gob's wireType. Kinds 5 to 7 are types that
// marshal themselves.
const (
	gobArray = 1 + iota
	gobSlice
	gobStruct
	gobMap
	gobLastKind = 7
)

const maxGobTypes = 128

// gob parses a gob stream that holds one value into the scanner's outline (an index of the value's parts). A type
// definition inside an interface value interrupts the enclosing message, so the byte counts of messages are unreliable,
// and the stream is read without regard to them.
func (s *Scanner) gob() ref {
	s.gobCount()
	return s.gobTop(s.gobTypeID())
}

func (s *Scanner) gobUint() uint64 {
	c := s.next()
	if c < 0x80 {
		return uint64(c)
	}
	s.require(c >= 0xf8)
	return s.bigEndian(uint64(-c))
}

func (s *Scanner) gobInt() int64 {
	n := s.gobUint()
	return int64(n>>1) ^ -int64(n&1)
}

// gobCount reads a count of elements that each take at least one byte, and fails if it exceeds the remaining input.
func (s *Scanner) gobCount() uint64 {
	n := s.gobUint()
	if !s.require(n <= uint64(len(s.in)-s.at)) {
		return 0
	}
	return n
}

// gobTypeID reads any type definitions that precede a value, and returns the value's type id.
func (s *Scanner) gobTypeID() int64 {
	id := s.gobInt()
	for ; id < 0 && s.require(len(s.types) < maxGobTypes); id = s.gobInt() {
		s.gobDefine(-id)
		s.gobCount()
	}
	return id
}

// gobField reads a field delta, and advances *n to the number of a struct's next field, counting from 1. count is the
// struct's number of fields. It returns false at the end of the struct.
func (s *Scanner) gobField(n *int, count int) bool {
	delta := s.gobUint()
	if delta == 0 || !s.require(delta <= uint64(count-*n)) {
		return false
	}
	*n += int(delta)
	return true
}

// gobNamed reads one of gob's structs that consist of a name and a type id: CommonType or fieldType.
func (s *Scanner) gobNamed() (f field) {
	for n := 0; s.gobField(&n, 2); {
		if n == 1 {
			f.name = s.addText(str, s.take(s.gobUint()))
		} else {
			f.typ = s.gobInt()
		}
	}
	return f
}

func (s *Scanner) gobDefine(id int64) {
	kind := 0
	s.require(s.gobField(&kind, gobLastKind))
	t := typeDef{id: id, flags: byte(kind), from: len(s.fields)}
	for n := 0; s.gobField(&n, 3); {
		switch {
		case n == 1:
			s.gobNamed()
		case kind == gobStruct:
			for count := s.gobCount(); count > 0 && s.room(len(s.fields)); count-- {
				s.fields = append(s.fields, s.gobNamed())
			}
		case kind == gobMap && n == 2:
			t.key = s.gobInt()
		case kind == gobMap || n == 2:
			t.elem = s.gobInt()
		default:
			s.gobInt() // skip an array type's length, which each value repeats
		}
	}
	s.expect("\x00")
	t.to = len(s.fields)
	s.types = append(s.types, t)
}

func (s *Scanner) gobType(id int64) typeDef {
	for _, t := range s.types {
		s.work++
		if t.id == id {
			return t
		}
	}
	return typeDef{}
}

// gobTop reads a top-level value, or the content of an interface. Unless the value is a struct, a zero byte precedes
// it.
func (s *Scanner) gobTop(id int64) ref {
	if id <= gobInterface || s.gobType(id).flags != gobStruct {
		s.expect("\x00")
	}
	return s.gobValue(id)
}

func (s *Scanner) gobValue(id int64) ref {
	defer s.leave()
	if !s.enter() {
		return 0
	}
	switch id {
	case gobBool:
		return s.addBool(s.gobUint() != 0)
	case gobInt:
		return s.addInt(s.gobInt())
	case gobUint:
		return s.addUint(s.gobUint())
	case gobBytes, gobString:
		return s.addText(str, s.take(s.gobUint()))
	case gobComplex:
		s.gobUint()
		fallthrough
	case gobFloat:
		s.gobUint()
		return 0
	case gobInterface:
		if name := s.take(s.gobUint()); name.from == name.to {
			return s.addKind(null)
		}
		id = s.gobTypeID()
		s.gobCount()
		return s.gobTop(id)
	}
	return s.gobDefined(s.gobType(id))
}

func (s *Scanner) gobDefined(t typeDef) ref {
	if !s.require(t.flags != 0) || t.flags > gobMap {
		s.take(s.gobUint())
		return 0
	}
	c := s.addKind(container)
	if t.flags == gobStruct {
		for n := 0; s.gobField(&n, t.to-t.from); {
			f := s.fields[t.from+n-1]
			s.put(c, f.name, s.gobValue(f.typ))
		}
		return c
	}
	for n := s.gobCount(); n > 0 && !s.bad; n-- {
		if t.flags == gobMap {
			s.put(c, s.gobValue(t.key), s.gobValue(t.elem))
		} else {
			s.push(c, s.gobValue(t.elem))
		}
	}
	return c
}
