package scan

// marshal indexes a value in Ruby's Marshal format 4.8. The names of instance variables keep their @, so a path writes
// them as [@name].
func (s *Scanner) marshal() ref {
	s.expect("\x04\x08")
	return s.marshalValue(false)
}

// marshalValue reads one Marshal value. ivars means that a tag I has preceded the value, so that its instance variables
// follow it.
func (s *Scanner) marshalValue(ivars bool) (value ref) {
	defer s.leave()
	if !s.enter() {
		return 0
	}
	switch tag := s.next(); tag {
	case 'I':
		s.require(!ivars)
		return s.marshalValue(true)
	case 'e', 'C': // a value extended by a module, or a subclass of String, Array, Hash or Regexp
		s.marshalValue(false)
		return s.marshalValue(ivars)
	case 'u': // an object serialized by _dump; unlike others, it gets its reference number after its instance variables
		s.marshalValue(false)
		s.marshalBytes()
		if ivars {
			s.marshalPairs(0)
		}
		return s.remember(0)
	default:
		value = s.marshalBare(tag)
	}
	if ivars {
		s.marshalPairs(0)
	}
	return value
}

func (s *Scanner) marshalBare(tag byte) (value ref) {
	switch tag {
	case '0', 'F', 'T':
		return s.addBool(tag == 'T')
	case 'i':
		return s.addInt(s.marshalLong())
	case 'l':
		return s.remember(s.marshalBignum())
	case ':':
		value = s.addText(symbol, s.marshalBytes())
		if !s.bad {
			s.symbols = append(s.symbols, value)
		}
	case ';':
		return s.recall(s.symbols, uint64(s.marshalLong()))
	case '@':
		return s.recall(s.targets, uint64(s.marshalLong()))
	case '"':
		return s.remember(s.addText(str, s.marshalBytes()))
	case 'f', 'c', 'm', 'M', '/': // a float, class, module, old-style class or module, or regexp
		s.marshalBytes()
		if tag == '/' {
			s.next()
		}
		s.remember(0)
	case '[':
		value = s.remember(s.addKind(container))
		for n := uint64(s.marshalLong()); n > 0 && !s.bad; n-- {
			s.push(value, s.marshalValue(false))
		}
	case '{', '}':
		value = s.remember(s.addKind(container))
		from := s.at
		s.marshalPairs(value)
		if !s.bad {
			s.items[value].pairs = span{int32(from), int32(s.at)}
		}
		if tag == '}' {
			s.marshalValue(false) // skip the Hash's default value
		}
	case 'o', 'S': // an object or a Struct: a class name and pairs
		value = s.remember(s.addKind(container))
		class := s.marshalValue(false)
		if !s.bad {
			s.items[value].text = s.items[class].text
		}
		s.marshalPairs(value)
	case 'U', 'd': // an object serialized by marshal_dump or _dump_data: a class name and a value
		s.remember(0)
		s.marshalValue(false)
		s.marshalValue(false)
	default:
		s.bad = true
	}
	return value
}

// marshalPairs reads a count and that many key-value pairs. It adds them to the given container, or skips them if that
// is 0.
func (s *Scanner) marshalPairs(into ref) {
	for n := uint64(s.marshalLong()); n > 0 && !s.bad; n-- {
		s.work += itemWork
		key := s.marshalValue(false)
		value := s.marshalValue(false)
		if into != 0 {
			s.put(into, key, value)
		}
	}
}

func (s *Scanner) marshalBytes() span { return s.take(uint64(s.marshalLong())) }

func (s *Scanner) marshalLong() int64 {
	switch c := int64(int8(s.next())); {
	case c > 4:
		return c - 5
	case c < -4:
		return c + 5
	case c >= 0:
		return int64(s.littleEndian(uint64(c)))
	default:
		return int64(s.littleEndian(uint64(-c))) - int64(1)<<(-8*c)
	}
}

// marshalBignum reads a Bignum, which Ruby writes for integers from 2^30 on. A number beyond 64 bits becomes an opaque
// item.
func (s *Scanner) marshalBignum() ref {
	sign, size := s.next(), 2*uint64(s.marshalLong())
	if size > 8 {
		s.take(size)
		return 0
	}
	n := s.littleEndian(size)
	if sign == '-' && n != 0 {
		return s.add(item{kind: negative, number: n})
	}
	return s.addUint(n)
}
