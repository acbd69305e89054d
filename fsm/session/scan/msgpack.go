package scan

// msgpack indexes a MessagePack value. Binary data counts as text, and extension types are opaque.
func (s *Scanner) msgpack() ref {
	from := s.at
	switch c := s.next(); {
	case c <= 0x7f || c >= 0xe0:
		return s.addInt(int64(int8(c)))
	case c <= 0x9f:
		return s.msgpackMembers(from, uint64(c&0x0f), c <= 0x8f)
	case c <= 0xbf:
		return s.addText(str, s.take(uint64(c&0x1f)))
	case c == 0xc1: // reserved: MessagePack never uses this byte
		s.bad = true
	case c <= 0xc3: // nil, false, true
		return s.addBool(c == 0xc3)
	case c <= 0xc6: // bin 8, bin 16, bin 32
		return s.addText(symbol, s.take(s.bigEndian(1<<(c-0xc4))))
	case c <= 0xc9: // ext 8, ext 16, ext 32
		s.take(s.bigEndian(1<<(c-0xc7)) + 1)
	case c <= 0xcb: // float 32, float 64
		s.take(4 << (c - 0xca))
	case c <= 0xcf:
		return s.addUint(s.bigEndian(1 << (c - 0xcc)))
	case c <= 0xd3:
		size := uint64(1) << (c - 0xd0)
		return s.addInt(signed(s.bigEndian(size), size))
	case c <= 0xd8: // fixext 1 to fixext 16
		s.take(1<<(c-0xd4) + 1)
	case c <= 0xdb:
		return s.addText(str, s.take(s.bigEndian(1<<(c-0xd9))))
	default: // array 16, array 32, map 16, map 32
		return s.msgpackMembers(from, s.bigEndian(2<<(c&1)), c >= 0xde)
	}
	return 0
}

// msgpackMembers indexes an array or map of n members, whose header begins at the offset from.
func (s *Scanner) msgpackMembers(from int, n uint64, isMap bool) ref {
	defer s.leave()
	s.enter()
	c := s.addKind(container)
	for ; n > 0 && !s.bad; n-- {
		first := s.msgpack()
		if isMap {
			s.put(c, first, s.msgpack())
		} else {
			s.push(c, first)
		}
	}
	if isMap && !s.bad {
		s.items[c].pairs = span{int32(from), int32(s.at)}
	}
	return c
}
