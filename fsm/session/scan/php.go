package scan

import "bytes"

// phpSession parses a PHP session into the scanner's outline (an index of the value's parts). The format depends on
// session.serialize_handler: one array for the handler php_serialize, or name|value pairs for the handler php, whose
// back-references are numbered across all variables.
func (s *Scanner) phpSession() ref {
	if bytes.HasPrefix(s.in, []byte("a:")) && has(s.in, digits(s.in, 2), ':') {
		return s.php()
	}
	session := s.addKind(container)
	for !s.bad && s.at < len(s.in) {
		name := s.addText(str, s.until('|'))
		s.put(session, name, s.php())
	}
	return session
}

// php parses a value written by PHP's serialize() into the scanner's outline (an index of the value's parts). Every
// value takes a slot (a back-reference number), except array keys and R: references.
func (s *Scanner) php() ref {
	defer s.leave()
	if !s.enter() {
		return 0
	}
	if s.accept("N;") {
		return s.remember(s.addKind(null))
	}
	tag := s.next()
	s.expect(":")
	switch tag {
	case 'b':
		return s.remember(s.addBool(s.phpNumber(';') != 0))
	case 'd':
		s.until(';')
		return s.remember(0)
	case 'i', 's':
		return s.remember(s.phpScalar(tag))
	case 'E':
		s.phpQuoted(";")
		return s.remember(0)
	case 'a':
		return s.phpArray()
	case 'O':
		s.phpQuoted(":")
		return s.phpMembers(true)
	case 'C':
		s.phpQuoted(":")
		return s.phpSerializable()
	case 'r':
		return s.remember(s.phpReference())
	case 'R':
		return s.phpReference()
	}
	s.bad = true
	return 0
}

func (s *Scanner) phpNumber(end byte) (n uint64) {
	text := s.bytes(s.until(end))
	if s.require(len(text) < 10 && digits(text, 0) == len(text)) {
		for _, c := range text {
			n = n*10 + uint64(c-'0')
		}
	}
	return n
}

func (s *Scanner) phpQuoted(end string) span {
	n := s.phpNumber(':')
	s.expect(`"`)
	text := s.take(n)
	s.expect(`"`)
	s.expect(end)
	return text
}

// phpScalar reads a string or an integer. It keeps an integer as text, since 7 and "7" are the same array key in PHP
// too.
func (s *Scanner) phpScalar(tag byte) ref {
	if tag == 's' {
		return s.addText(str, s.phpQuoted(";"))
	}
	text := s.until(';')
	s.require(tag == 'i' && isInteger(s.bytes(text)))
	return s.addText(str, text)
}

// phpArray reads an array whose tag has been consumed.
func (s *Scanner) phpArray() ref {
	from := s.at - len("a:")
	array := s.phpMembers(false)
	if !s.bad {
		s.items[array].pairs = span{int32(from), int32(s.at)}
	}
	return array
}

func (s *Scanner) phpMembers(object bool) ref {
	c := s.remember(s.addKind(container))
	n := s.phpNumber(':')
	s.expect("{")
	for ; n > 0 && !s.bad; n-- {
		tag := s.next()
		s.expect(":")
		key := s.phpScalar(tag)
		// Strip the visibility prefix: a private property is named "\0Class\0name", and a protected one "\0*\0name".
		if name := s.bytes(s.items[key].text); object && has(name, 0, 0) {
			s.items[key].text.from += int32(bytes.LastIndexByte(name, 0) + 1)
		}
		s.put(c, key, s.php())
	}
	s.expect("}")
	return c
}

// phpSerializable reads the payload of a PHP Serializable object. By convention the payload is the result of one
// serialize() call, which shares the enclosing value's back-reference slots and stands for the object. Any other
// payload is opaque, and may have taken any number of slots, so later references cannot be resolved.
func (s *Scanner) phpSerializable() ref {
	slot := len(s.targets)
	s.remember(0)
	n := s.phpNumber(':')
	s.expect("{")
	payload := s.take(n)
	s.expect("}")
	if s.bad {
		return 0
	}
	outer := s.reader
	s.in, s.at = s.in[:payload.to], int(payload.from)
	value := s.php()
	if !s.finished() {
		value, s.phpSure = 0, min(s.phpSure, uint64(slot+1))
	}
	s.reader, s.targets[slot] = outer, value
	return value
}

func (s *Scanner) phpReference() ref {
	s.phpReferred = s.at
	n := s.phpNumber(';')
	if n > s.phpSure {
		return 0
	}
	return s.recall(s.targets, n-1)
}
