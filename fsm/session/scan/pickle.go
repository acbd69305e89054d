package scan

// pickle parses a Python pickle of protocol 2 to 5 into the scanner's outline (an index of the value's parts). It runs
// pickle's stack machine without calling anything, so the result of a call is opaque until it is given items or state.
// Comments name the opcodes as pickletools does.
func (s *Scanner) pickle() ref {
	s.expect("\x80")
	protocol := s.next()
	s.require(2 <= protocol && protocol <= 5)
	for !s.bad {
		op := s.next()
		if op == '.' { // STOP
			return s.pickleTop()
		}
		s.work++
		if value, pushes := s.pickleOp(op); pushes && s.require(len(s.stack) < MaxItems) {
			s.stack = append(s.stack, value)
		}
	}
	return 0
}

// pickleOp runs one opcode, and returns the value that it pushes, if any.
func (s *Scanner) pickleOp(op byte) (value ref, pushes bool) {
	switch op {
	case 0x95: // FRAME
		s.require(s.littleEndian(8) <= MaxValueBytes)
	case '(': // MARK
		if s.room(len(s.marks)) {
			s.marks = append(s.marks, len(s.stack))
		}
	case '0': // POP
		s.picklePop(1)
	case '1', 0x90: // POP_MARK, ADDITEMS
		s.pickleMarked()
	case 0x94: // MEMOIZE
		s.remember(s.pickleTop())
	case 'q': // BINPUT
		s.picklePut(s.littleEndian(1))
	case 'r': // LONG_BINPUT
		s.picklePut(s.littleEndian(4))
	case 'a': // APPEND
		s.pickleFill(s.picklePop(1), false)
	case 'e': // APPENDS
		s.pickleFill(s.pickleMarked(), false)
	case 's': // SETITEM
		s.pickleFill(s.picklePop(2), true)
	case 'u': // SETITEMS
		s.pickleFill(s.pickleMarked(), true)
	case 'b': // BUILD: the state of a plain object is the dict of its attributes
		state := s.items[s.pickleTop()]
		s.picklePop(1)
		if object := s.pickleTop(); object != 0 && s.items[object].kind == opaque && state.kind == container {
			s.items[object] = state
		}
	default:
		return s.pickleValue(op), true
	}
	return 0, false
}

func (s *Scanner) pickleValue(op byte) ref {
	switch op {
	case 'N', 0x88, 0x89: // NONE, NEWTRUE, NEWFALSE
		return s.addBool(op == 0x88)
	case 'K': // BININT1
		return s.addUint(s.littleEndian(1))
	case 'M': // BININT2
		return s.addUint(s.littleEndian(2))
	case 'J': // BININT
		return s.addInt(signed(s.littleEndian(4), 4))
	case 0x8a: // LONG1
		return s.pickleLong(s.littleEndian(1))
	case 0x8b: // LONG4
		return s.pickleLong(s.littleEndian(4))
	case 0x8c, 'U': // SHORT_BINUNICODE, SHORT_BINSTRING
		return s.addText(str, s.take(s.littleEndian(1)))
	case 'X', 'T': // BINUNICODE, BINSTRING
		return s.addText(str, s.take(s.littleEndian(4)))
	case 0x8d: // BINUNICODE8
		return s.addText(str, s.take(s.littleEndian(8)))
	case 'C': // SHORT_BINBYTES
		return s.addText(symbol, s.take(s.littleEndian(1)))
	case 'B': // BINBYTES
		return s.addText(symbol, s.take(s.littleEndian(4)))
	case 0x8e, 0x96: // BINBYTES8, BYTEARRAY8
		return s.addText(symbol, s.take(s.littleEndian(8)))
	case '}', ']', ')': // EMPTY_DICT, EMPTY_LIST, EMPTY_TUPLE
		return s.addKind(container)
	case 0x85, 0x86, 0x87: // TUPLE1 to TUPLE3
		return s.pickleTuple(s.picklePop(int(op - 0x84)))
	case 't': // TUPLE
		return s.pickleTuple(s.pickleMarked())
	case '2': // DUP
		return s.pickleTop()
	case 'h': // BINGET
		return s.recall(s.targets, s.littleEndian(1))
	case 'j': // LONG_BINGET
		return s.recall(s.targets, s.littleEndian(4))
	case 'G': // BINFLOAT
		s.take(8)
	case 'c': // GLOBAL
		s.until('\n')
		s.until('\n')
	case 0x82, 0x83, 0x84: // EXT1, EXT2, EXT4
		s.take(1 << (op - 0x82))
	case 0x93, 'R', 0x81: // STACK_GLOBAL, REDUCE, NEWOBJ
		s.picklePop(2)
	case 0x92: // NEWOBJ_EX
		s.picklePop(3)
	case 0x91: // FROZENSET
		s.pickleMarked()
	case 0x8f: // EMPTY_SET
	default:
		s.bad = true
	}
	return s.addKind(opaque)
}

func (s *Scanner) pickleLong(size uint64) ref {
	if size <= 8 {
		return s.addInt(signed(s.littleEndian(size), size))
	}
	n := s.littleEndian(8)
	rest := s.take(size - 8)
	if s.is(rest, "\x00") {
		return s.addUint(n)
	}
	return 0
}

func (s *Scanner) pickleTop() ref { return s.recall(s.stack, uint64(len(s.stack))-1) }

// picklePop pops and returns the top n values of pickle's stack. They are valid until the next push.
func (s *Scanner) picklePop(n int) []ref {
	if !s.require(0 <= n && n <= len(s.stack)) {
		return nil
	}
	values := s.stack[len(s.stack)-n:]
	s.stack = s.stack[:len(s.stack)-n]
	return values
}

func (s *Scanner) pickleMarked() []ref {
	last := len(s.marks) - 1
	if !s.require(last >= 0) {
		return nil
	}
	mark := s.marks[last]
	s.marks = s.marks[:last]
	return s.picklePop(len(s.stack) - mark)
}

// picklePut stores the top of the stack in the memo at index n. It relies on picklers numbering the memo consecutively,
// from 0 or, in Python 2, from 1.
func (s *Scanner) picklePut(n uint64) {
	if n == 1 && len(s.targets) == 0 {
		s.remember(0)
	}
	if top := s.pickleTop(); n < uint64(len(s.targets)) {
		s.targets[n] = top
	} else if s.require(n == uint64(len(s.targets))) {
		s.remember(top)
	}
}

func (s *Scanner) pickleTuple(values []ref) ref {
	tuple := s.addKind(container)
	for _, value := range values {
		s.push(tuple, value)
	}
	return tuple
}

func (s *Scanner) pickleFill(values []ref, pairs bool) {
	c := s.pickleTop()
	if c != 0 && s.items[c].kind == opaque { // a call's result that receives items is a container subclass, such as OrderedDict
		s.items[c].kind = container
	}
	s.require(!pairs || len(values)%2 == 0)
	for i, value := range values {
		if !pairs {
			s.push(c, value)
		} else if i%2 == 1 {
			s.put(c, values[i-1], value)
		}
	}
}
