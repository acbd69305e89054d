package fsm

import (
	"fmt"
	"math"
)

func isExpiry(option []byte) bool {
	return is(option, "EX") || is(option, "PX") || is(option, "EXAT") || is(option, "PXAT")
}

// fieldExpiry parses the expiry option of HGETEX or HSETEX (EX, PX, EXAT or PXAT) and its argument, and returns the
// deadline. name is the command's name, for the error.
func fieldExpiry(option, arg []byte, now Millis, name string) (Millis, error) {
	unit, base := Millis(1), Millis(0)
	if is(option, "EX") || is(option, "EXAT") {
		unit = 1000
	}
	if is(option, "EX") || is(option, "PX") {
		base = now
	}
	return fieldDeadlineArg(arg, unit, base, name)
}

func hgetdelCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, there, err := edit[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	names, err := fieldsArg(args[2:], badFieldCount)
	if err != nil {
		return nil, err
	}
	var c fieldChanges
	reply := fieldValues(tx, h, there, names, func(f hashField) {
		h.removeField(tx, f.name)
		c.deleted++
	})
	if there {
		c.finish(tx, args[1], h, "")
	}
	return reply, nil
}

// fieldValues returns an array reply with the values of the named fields of h, and nil for missing ones. The boolean
// parameter says whether h's key exists. For each existing field, fieldValues calls visit after copying the value to
// the reply, so visit may change the hash.
func fieldValues(tx *Tx, h *hash, there bool, names [][]byte, visit func(f hashField)) Reply {
	var b Builder
	b.Array(len(names))
	for _, name := range names {
		f, ok := hashField{}, false
		if there {
			f, ok = h.liveField(tx, name)
		}
		if !ok {
			b.Nil()
			continue
		}
		b.Bulk(f.value)
		f.name = name // use the caller's copy of the name, because the stored one may move when visit changes the hash
		visit(f)
	}
	return b.Reply()
}

type hgetexOptions struct {
	hasExpiry, persist bool
	deadline           Millis
	names              [][]byte
}

func parseHgetex(args [][]byte, now Millis) (o hgetexOptions, err error) {
	rest := args[2:]
	switch {
	case isExpiry(args[2]):
		o.hasExpiry, rest = true, args[4:]
		o.deadline, err = fieldExpiry(args[2], args[3], now, "hgetex")
		if err != nil {
			return o, err
		}
	case is(args[2], "PERSIST"):
		o.persist, rest = true, args[3:]
	}
	o.names, err = fieldsArg(rest, badFieldCount)
	return o, err
}

func hgetexCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, there, err := edit[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	o, err := parseHgetex(args, tx.Now())
	if err != nil {
		return nil, err
	}
	if o.hasExpiry {
		o.deadline = tx.askedDeadline(o.deadline)
	}
	var c fieldChanges
	reply := fieldValues(tx, h, there, o.names, func(f hashField) {
		if o.hasExpiry || o.persist && f.deadline != 0 {
			c.setDeadline(tx, h, f.name, f.value, o.deadline)
		}
	})
	if there && o.persist {
		c.finish(tx, args[1], h, "hpersist")
	} else if there {
		c.finish(tx, args[1], h, "hexpire")
	}
	return reply, nil
}

type hsetexOptions struct {
	fnx, fxx, keepTTL, hasExpiry bool
	deadline                     Millis
	pairs                        [][]byte // alternating field names and values
}

func parseHsetex(args [][]byte, now Millis) (o hsetexOptions, err error) {
	for i := 2; i < len(args); i++ {
		switch {
		case is(args[i], "FIELDS"):
			o.pairs, err = fieldPairsArg(args[i+1:])
			return o, err
		case is(args[i], "KEEPTTL") || isExpiry(args[i]):
			if o.keepTTL || o.hasExpiry {
				return o, NewError("ERR", "Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified")
			}
			if is(args[i], "KEEPTTL") {
				o.keepTTL = true
				continue
			}
			if i+1 == len(args) {
				return o, NewError("ERR", "missing expire time")
			}
			o.deadline, err = fieldExpiry(args[i], args[i+1], now, "hsetex")
			if err != nil {
				return o, err
			}
			o.hasExpiry = true
			i++
		case is(args[i], "FNX") || is(args[i], "FXX"):
			if o.fnx || o.fxx {
				return o, NewError("ERR", "Only one of FXX or FNX arguments can be specified")
			}
			o.fnx = is(args[i], "FNX")
			o.fxx = !o.fnx
		default:
			return o, NewError("ERR", fmt.Sprintf("unknown argument: %s", args[i]))
		}
	}
	return o, ErrArity("hsetex") // the keyword FIELDS is missing
}

// fieldPairsArg reads "numfields field value [field value ...]".
func fieldPairsArg(args [][]byte) ([][]byte, error) {
	if len(args) < 3 {
		return nil, ErrArity("hsetex")
	}
	n, ok := ParseInt(args[0])
	switch pairs := args[1:]; {
	case !ok || n < 1 || n > math.MaxInt32:
		return nil, NewError("ERR", "invalid number of fields")
	case len(pairs)%2 != 0 || n != int64(len(pairs)/2):
		return nil, ErrArity("hsetex")
	default:
		return pairs, nil
	}
}

func hsetexCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseHsetex(args, tx.Now())
	if err != nil {
		return nil, err
	}
	h, there, err := get[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	if o.fnx || o.fxx {
		for i := 0; i < len(o.pairs); i += 2 {
			exists := false
			if there {
				_, exists = h.liveField(tx, o.pairs[i])
			}
			if exists != o.fxx {
				return Int(0), nil
			}
		}
	}
	h, err = getOrCreate(tx, args[1], newHash)
	if err != nil {
		return nil, err
	}
	var c fieldChanges
	for i := 0; i < len(o.pairs); i += 2 {
		f := hashField{o.pairs[i], o.pairs[i+1], o.deadline}
		if o.keepTTL {
			old, _ := h.liveField(tx, f.name)
			f.deadline = old.deadline
		}
		h.setField(tx, args[1], f)
		switch {
		case !o.hasExpiry:
		case f.deadline <= tx.horizon():
			h.removeField(tx, f.name)
			c.deleted++
		default:
			c.changed++
		}
	}
	tx.changed(hashEvent, "hset", args[1])
	c.finish(tx, args[1], h, "hexpire")
	return Int(1), nil
}
