package fsm

import (
	"slices"
)

var bitmapCommands = []Command{
	{Name: "BITCOUNT", Arity: -2, Flags: ReadOnly | ChecksReply, Keys: firstKey, Group: "bitmap", Since: "2.6.0",
		Summary: "Returns how many bits are 1, optionally within a range of bytes or bits.", Syntax: "key [start end [BYTE | BIT]]", Cost: "O(N)", Run: bitcountCommand},
	{Name: "BITFIELD", returnsValue: bitfieldReturnsValue, Arity: -2, Flags: Write | DenyOOM | Partial | LongValue, Keys: firstKey, KeyFlags: "RW access update variable_flags", Group: "bitmap", Since: "3.2.0",
		Summary: "Reads and writes integers of any width at any bit offset of a string.",
		Syntax:  "key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value | INCRBY encoding offset increment>]",
		Cost:    "O(N) for N operations", Run: bitfieldCommand(false)},
	{Name: "BITFIELD_RO", Arity: -2, Flags: ReadOnly | Fast, Keys: firstKey, Group: "bitmap", Since: "6.0.0",
		Summary: "Reads integers of any width at any bit offset of a string.", Syntax: "key [GET encoding offset [GET encoding offset ...]]",
		Cost: "O(N) for N operations", Run: bitfieldCommand(true)},
	{Name: "BITOP", Arity: -4, Flags: Write | DenyOOM | LongValue, Keys: KeySpec{First: 2, Last: -1, Step: 1}, KeyFlags: "OW update, RO access", Group: "bitmap", Since: "2.6.0",
		Summary: "Combines strings bit by bit into a destination key, and returns its length.",
		Syntax:  "<AND | OR | XOR | NOT> destkey key [key ...]", Cost: "O(N)", Run: bitopCommand},
	{Name: "BITPOS", Arity: -3, Flags: ReadOnly | ChecksReply, Keys: firstKey, Group: "bitmap", Since: "2.8.7",
		Summary: "Returns the offset at which a bit value first occurs, optionally within a range.",
		Syntax:  "key bit [start [end [BYTE | BIT]]]", Cost: "O(N)", Run: bitposCommand},
	{Name: "GETBIT", Arity: 3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "bitmap", Since: "2.2.0",
		Summary: "Reads the bit at an offset; those beyond the string's end are 0.", Syntax: "key offset", Cost: "O(1)", Run: getbitCommand},
	{Name: "SETBIT", Arity: 4, Flags: Write | DenyOOM | Partial | LongValue, Keys: firstKey, KeyFlags: "RW access update", Group: "bitmap", Since: "2.2.0",
		Summary: "Sets a bit of a string and returns its previous value.", Syntax: "key offset value", Cost: "O(1)", Run: setbitCommand},
}

var (
	errBitOffset = NewError("ERR", "bit offset is not an integer or out of range")
	errBit       = NewError("ERR", "bit is not an integer or out of range")
)

// bitOffsetArg parses the bit offset of GETBIT or SETBIT. Bit 0 is the most significant bit of the string's first byte.
func bitOffsetArg(arg []byte) (int64, error) {
	n, ok := ParseInt(arg)
	if !ok || n < 0 || n>>3 >= maxStringBytes {
		return 0, errBitOffset
	}
	return n, nil
}

func getbitCommand(tx *Tx, args [][]byte) (Reply, error) {
	offset, err := bitOffsetArg(args[2])
	if err != nil {
		return nil, err
	}
	b, ok, err := getString(tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(bitAt(b, offset)), nil
}

func setbitCommand(tx *Tx, args [][]byte) (Reply, error) {
	offset, err := bitOffsetArg(args[2])
	if err != nil {
		return nil, err
	}
	bit, ok := ParseInt(args[3])
	if !ok || bit&^1 != 0 {
		return nil, errBit
	}
	had := tx.stringLength(args[1])
	b, err := tx.openString(args[1], int(offset>>3), int(offset>>3)+1)
	if err != nil {
		return nil, err
	}
	old := bitAt(b, offset)
	mask := byte(1) << (7 - offset&7)
	b[offset>>3] &^= mask
	if bit == 1 {
		b[offset>>3] |= mask
	}
	if old != bit || len(b) > had || !tx.since(unchangedBits) {
		tx.changed(stringEvent, "setbit", args[1])
	}
	return Int(old), nil
}

// stringLength returns the length of the string at a key, or 0 if the key is missing or has another type. The lookup
// counts neither against the request's work limit nor as an access for eviction.
func (tx *Tx) stringLength(key []byte) int {
	s := tx.peek(tx.db, key)
	if s.missing() {
		return 0
	}
	b, _ := bytesOf(s.value())
	return len(b)
}

// bitUnitArg parses the option BYTE or BIT, the unit of a range in BITCOUNT and BITPOS.
func bitUnitArg(arg []byte) (inBits bool, err error) {
	switch {
	case is(arg, "BIT"):
		return true, nil
	case is(arg, "BYTE"):
		return false, nil
	}
	return false, ErrSyntax
}

func bitcountCommand(tx *Tx, args [][]byte) (Reply, error) {
	b, ok, err := getString(tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	if len(args) == 3 || len(args) > 5 {
		return nil, ErrSyntax
	}
	start, end, inBits := int64(0), int64(-1), false
	if len(args) > 3 {
		start, err = intArg(args[2])
		if err != nil {
			return nil, err
		}
		end, err = intArg(args[3])
		if err != nil {
			return nil, err
		}
		if start < 0 && end < 0 && start > end { // an inverted negative range is empty for BITCOUNT, but not for BITPOS
			return Int(0), nil
		}
	}
	if len(args) > 4 {
		inBits, err = bitUnitArg(args[4])
		if err != nil {
			return nil, err
		}
	}
	return Int(newBitRange(start, end, inBits, len(b)).count(b)), nil
}

func bitposCommand(tx *Tx, args [][]byte) (Reply, error) {
	bit, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if bit&^1 != 0 {
		return nil, NewError("ERR", "The bit argument must be 1 or 0.")
	}
	b, ok, err := getString(tx, args[1])
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return Int(-bit), nil
	case len(args) > 6:
		return nil, ErrSyntax
	}
	start, end, inBits := int64(0), int64(-1), false
	if len(args) > 3 {
		start, err = intArg(args[3])
		if err != nil {
			return nil, err
		}
	}
	if len(args) > 5 {
		inBits, err = bitUnitArg(args[5])
		if err != nil {
			return nil, err
		}
	}
	if len(args) > 4 {
		end, err = intArg(args[4])
		if err != nil {
			return nil, err
		}
	}
	r := newBitRange(start, end, inBits, len(b))
	if r.first > r.last {
		return Int(-1), nil
	}
	if at := r.find(b, bit); at >= 0 {
		return Int(at), nil
	}
	if bit == 0 && len(args) < 5 { // without an end argument, the string counts as padded with 0 bits
		return Int(int64(len(b)) * 8), nil
	}
	return Int(-1), nil
}

func bitopCommand(tx *Tx, args [][]byte) (Reply, error) {
	const and, or, xor, not = 0, 1, 2, 3
	op := slices.IndexFunc([]string{"AND", "OR", "XOR", "NOT"}, func(name string) bool { return is(args[1], name) })
	switch {
	case op < 0:
		return nil, ErrSyntax
	case op == not && len(args) != 4:
		return nil, NewError("ERR", "BITOP NOT must be called with a single source key.")
	}
	var sources [][]byte
	longest := 0
	for _, key := range args[3:] {
		b, _, err := getString(tx, key)
		if err != nil {
			return nil, err
		}
		sources = append(sources, b)
		longest = max(longest, len(b))
	}
	if longest == 0 {
		tx.delAndNotify(args[2])
		return Int(0), nil
	}
	tx.copies(longest)
	result := make([]byte, longest)
	copy(result, sources[0])
	for _, source := range sources[1:] {
		for i := range result {
			var b byte
			if i < len(source) {
				b = source[i]
			}
			switch op {
			case and:
				result[i] &= b
			case or:
				result[i] |= b
			case xor:
				result[i] ^= b
			}
		}
	}
	if op == not {
		for i := range result {
			result[i] = ^result[i]
		}
	}
	tx.put(args[2], &str{b: result}, 0)
	tx.changed(stringEvent, "set", args[2])
	return Int(int64(longest)), nil
}
