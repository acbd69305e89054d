package scan

// rails parses a Rails session into the scanner's outline (its flat index of the value's items). The session is in
// Ruby's Marshal format, either bare or in the envelope of one of these ActiveSupport::Cache versions:
//
//	6.1  Marshal of an Entry; if it has @compressed, its @value is deflated Marshal
//	7.0  00 | Marshal of [value, ...], or 01 | the same, deflated
//	7.1  00 11 | type u8, 0x80 if deflated | expiry f64 | version length i32 | version | Marshal
func (s *Scanner) rails() ref {
	switch {
	case s.accept("\x00\x11"):
		kind := s.next()
		s.take(8)
		s.take(uint64(max(0, signed(s.littleEndian(4), 4))))
		if s.require(kind&0x7f == 1) && kind&0x80 != 0 {
			s.inflate(s.in[s.at:])
		}
		return s.marshal()
	case s.accept("\x01"):
		s.inflate(s.in[s.at:])
		fallthrough
	case s.accept("\x00"):
		value, _ := s.child(s.marshal(), &step{name: "0"})
		return value
	}
	root := s.marshal()
	if !s.finished() || s.items[root].kind != container || !s.is(s.items[root].text, "ActiveSupport::Cache::Entry") {
		return root
	}
	value, _ := s.named(root, "@value")
	if flag, ok := s.named(root, "@compressed"); !ok || s.items[flag].kind == null {
		return value
	}
	s.inflate(s.bytes(s.items[value].text))
	return s.marshal()
}
