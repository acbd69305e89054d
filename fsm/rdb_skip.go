package fsm

import "fmt"

// The types of the fields that a module writes.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// skipModule skips the value of a module: its id, fields and an end.
func (r *rdbReader) skipModule() error {
	if err := r.lengths(1); err != nil {
		return err
	}
	return r.skipModuleFields()
}

// skipModuleAux skips what a module stores beside its values: its id, the time for reading it,
// fields and an end.
func (r *rdbReader) skipModuleAux() error {
	if err := r.lengths(1); err != nil {
		return err
	}
	kind, err := r.length()
	if err != nil {
		return err
	}
	if kind != moduleUnsigned {
		return fmt.Errorf("module opcode %d, want %d", kind, moduleUnsigned)
	}
	if err := r.lengths(1); err != nil {
		return err
	}
	return r.skipModuleFields()
}

// skipKeyMeta skips what modules have attached to the next key: for each of them 4 bytes, fields and an end.
func (r *rdbReader) skipKeyMeta() error {
	return r.repeat(func() error {
		if _, err := r.fixed(4); err != nil {
			return err
		}
		return r.skipModuleFields()
	})
}

func (r *rdbReader) skipModuleFields() error {
	for {
		kind, err := r.length()
		if err != nil {
			return err
		}
		switch kind {
		case moduleEnd:
			return nil
		case moduleSigned, moduleUnsigned:
			err = r.lengths(1)
		case moduleFloat:
			_, err = r.fixed(4)
		case moduleDouble:
			_, err = r.fixed(8)
		case moduleString:
			_, err = r.string()
		default:
			err = fmt.Errorf("unknown module opcode %d", kind)
		}
		if err != nil {
			return err
		}
	}
}

// skipArray skips an array of Redis 8.8:
//
//	elements | 0, or 1 and the index for ARINSERT | { index | kind | value }
func (r *rdbReader) skipArray() error {
	elements, err := r.length()
	if err == nil {
		err = r.repeat(func() error { return r.lengths(1) })
	}
	for ; elements > 0 && err == nil; elements-- {
		err = r.skipArrayElement()
	}
	return err
}

func (r *rdbReader) skipArrayElement() error {
	const longString, integer, double, shortString = 0, 1, 2, 3
	if err := r.lengths(1); err != nil {
		return err
	}
	kind, err := r.length()
	switch {
	case err != nil:
	case kind == longString || kind == shortString:
		_, err = r.string()
	case kind == integer || kind == double:
		_, err = r.fixed(8)
	default:
		err = fmt.Errorf("unknown array element type %d", kind)
	}
	return err
}

// skipProducers skips what a stream remembers for the option IDMP of XADD, which Holdfast does not have:
//
//	seconds | limit | producers | { name | messages | { name | id } } | added | duplicates
func (r *rdbReader) skipProducers() error {
	named := func(rest func() error) error {
		return r.repeat(func() error {
			if _, err := r.string(); err != nil {
				return err
			}
			return rest()
		})
	}
	twoNumbers := func() error { return r.lengths(2) }
	if err := twoNumbers(); err != nil {
		return err
	}
	if err := named(func() error { return named(twoNumbers) }); err != nil {
		return err
	}
	return twoNumbers()
}

// repeat reads a number and calls do as often.
func (r *rdbReader) repeat(do func() error) error {
	n, err := r.length()
	if err != nil {
		return err
	}
	for range n {
		if err := do(); err != nil {
			return err
		}
	}
	return nil
}
