package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"
)

var (
	errDigest    = NewError("ERR", "must be exactly 16 hexadecimal characters")
	errCondition = NewError("ERR", "Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	errDelexType = NewError("ERR", "Key should be of string type if conditions are specified")
)

// condition is an option of SET or DELEX that compares the string at the key with a given value (IFEQ, IFNE), or the
// string's digest with a given digest (IFDEQ, IFDNE).
type condition struct {
	option string // IFEQ, IFNE, IFDEQ or IFDNE; "" if there is none
	value  []byte
}

var conditions = []string{"IFEQ", "IFNE", "IFDEQ", "IFDNE"}

// conditionVersion is the Command.OptionsVersion of SET. It returns the first cluster version that has conditions such
// as IFEQ if the command line uses one, and otherwise 0.
func conditionVersion(args [][]byte) Version {
	for _, arg := range args[min(3, len(args)):] {
		if slices.ContainsFunc(conditions, func(option string) bool { return is(arg, option) }) {
			return setConditions
		}
	}
	return 0
}

// parse records args[i] and its argument if args[i] is a condition such as IFEQ and c has none yet. It reports whether
// it did.
func (c *condition) parse(args [][]byte, i int) bool {
	n := slices.IndexFunc(conditions, func(option string) bool { return is(args[i], option) })
	if n < 0 || i+1 == len(args) || c.option != "" {
		return false
	}
	*c = condition{conditions[n], args[i+1]}
	return true
}

// holds reports whether the condition is true for the string at a key. A missing key differs from every string.
// It is an error if the key has another type.
func (c *condition) holds(tx *Tx, key []byte) (bool, error) {
	if c.option == "" {
		return true, nil
	}
	b, ok, err := getString(tx, key)
	wantsEqual := c.option == "IFEQ" || c.option == "IFDEQ"
	switch {
	case err != nil:
		return false, err
	case !ok:
		return !wantsEqual, nil
	case c.option == "IFEQ" || c.option == "IFNE":
		return bytes.Equal(b, c.value) == wantsEqual, nil
	case len(c.value) != 16:
		return false, errDigest
	}
	return is(c.value, digest(b)) == wantsEqual, nil
}

// digest returns the hash XXH3 of a string, as 16 hexadecimal digits.
func digest(b []byte) string { return fmt.Sprintf("%016x", xxh3.Hash(b)) }

// delexCommand implements DELEX. As in Redis, a missing key gives 0 before the condition is validated.
func delexCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[1])
	if s.missing() {
		return Int(0), nil
	}
	if len(args) > 2 {
		var c condition
		_, isString := bytesOf(s.value())
		switch {
		case len(args) != 4:
			return nil, ErrArity("delex")
		case !isString:
			return nil, errDelexType
		case !c.parse(args, 2):
			return nil, errCondition
		}
		if holds, err := c.holds(tx, args[1]); err != nil || !holds {
			return Int(0), err
		}
	}
	tx.del(args[1])
	tx.changed(genericEvent, "del", args[1])
	return Int(1), nil
}

// delifeqCommand implements Valkey's DELIFEQ, which differs from DELEX with IFEQ only in its error for another type.
func delifeqCommand(tx *Tx, args [][]byte) (Reply, error) {
	c := condition{"IFEQ", args[2]}
	if holds, err := c.holds(tx, args[1]); err != nil || !holds {
		return Int(0), err
	}
	tx.delAndNotify(args[1])
	return Int(1), nil
}

func digestCommand(tx *Tx, args [][]byte) (Reply, error) {
	b, ok, err := getString(tx, args[1])
	if err != nil || !ok {
		return Nil, err
	}
	return BulkString(digest(b)), nil
}
