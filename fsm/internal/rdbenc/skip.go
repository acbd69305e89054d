package rdbenc

import "fmt"

// The opcodes that give the type of each field in the RDB data of a Redis module.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// SkipModule skips a value of a Redis module: the module's id, typed fields, and an end opcode.
func (r *Reader) SkipModule() error {
	if err := r.SkipLengths(1); err != nil {
		return err
	}
	return r.skipModuleFields()
}

// SkipModuleAux skips a module's auxiliary data: the module's id, a number that says when to load the data, typed
// fields, and an end opcode.
func (r *Reader) SkipModuleAux() error {
	if err := r.SkipLengths(1); err != nil {
		return err
	}
	kind, err := r.Length()
	if err != nil {
		return err
	}
	if kind != moduleUnsigned {
		return fmt.Errorf("module opcode %d, want %d", kind, moduleUnsigned)
	}
	if err := r.SkipLengths(1); err != nil {
		return err
	}
	return r.skipModuleFields()
}

// SkipKeyMeta skips the metadata that modules have attached to the next key: a count, and for each item 4 bytes, typed
// fields, and an end opcode.
func (r *Reader) SkipKeyMeta() error {
	return r.Repeat(func() error {
		if _, err := r.Fixed(4); err != nil {
			return err
		}
		return r.skipModuleFields()
	})
}

func (r *Reader) skipModuleFields() error {
	for {
		kind, err := r.Length()
		if err != nil {
			return err
		}
		switch kind {
		case moduleEnd:
			return nil
		case moduleSigned, moduleUnsigned:
			err = r.SkipLengths(1)
		case moduleFloat:
			_, err = r.Fixed(4)
		case moduleDouble:
			_, err = r.Fixed(8)
		case moduleString:
			_, err = r.String()
		default:
			err = fmt.Errorf("unknown module opcode %d", kind)
		}
		if err != nil {
			return err
		}
	}
}

// SkipArray skips a value of the array type of Redis 8.8, which Holdfast does not support. The cursor of ARINSERT is
// present only if the flag before it is 1:
//
//	element count | flag | [ARINSERT cursor] | { index | kind | value }
func (r *Reader) SkipArray() error {
	elements, err := r.Length()
	if err == nil {
		err = r.Repeat(func() error { return r.SkipLengths(1) })
	}
	for ; elements > 0 && err == nil; elements-- {
		err = r.skipArrayElement()
	}
	return err
}

func (r *Reader) skipArrayElement() error {
	const longString, integer, double, shortString = 0, 1, 2, 3
	if err := r.SkipLengths(1); err != nil {
		return err
	}
	kind, err := r.Length()
	switch {
	case err != nil:
	case kind == longString || kind == shortString:
		_, err = r.String()
	case kind == integer || kind == double:
		_, err = r.Fixed(8)
	default:
		err = fmt.Errorf("unknown array element type %d", kind)
	}
	return err
}

// SkipProducers skips a stream's deduplication state for XADD's option IDMP, which Holdfast does not support:
//
//	seconds | limit | producers | { name | messages | { name | id } } | added | duplicates
func (r *Reader) SkipProducers() error {
	named := func(rest func() error) error {
		return r.Repeat(func() error {
			if _, err := r.String(); err != nil {
				return err
			}
			return rest()
		})
	}
	twoNumbers := func() error { return r.SkipLengths(2) }
	if err := twoNumbers(); err != nil {
		return err
	}
	if err := named(func() error { return named(twoNumbers) }); err != nil {
		return err
	}
	return twoNumbers()
}

// SkipExpiringListpack skips a small set whose members expire: earliest deadline (8 bytes) | listpack.
func (r *Reader) SkipExpiringListpack() error {
	if _, err := r.Fixed(8); err != nil {
		return err
	}
	_, err := r.String()
	return err
}

// SkipExpiringSet skips a set whose members expire: earliest deadline (8 bytes) | count | { deadline | member }.
func (r *Reader) SkipExpiringSet() error {
	if _, err := r.Fixed(8); err != nil {
		return err
	}
	return r.Repeat(func() error {
		if err := r.SkipLengths(1); err != nil {
			return err
		}
		_, err := r.String()
		return err
	})
}
