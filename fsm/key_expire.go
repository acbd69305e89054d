package fsm

import "fmt"

// expireOptions are the conditions NX, XX, GT and LT of EXPIRE and similar commands.
type expireOptions struct{ nx, xx, gt, lt bool }

func parseExpire(args [][]byte) (o expireOptions, err error) {
	for _, arg := range args[3:] {
		switch {
		case is(arg, "NX"):
			o.nx = true
		case is(arg, "XX"):
			o.xx = true
		case is(arg, "GT"):
			o.gt = true
		case is(arg, "LT"):
			o.lt = true
		default:
			return o, NewError("ERR", fmt.Sprintf("Unsupported option %s", arg))
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		err = NewError("ERR", "NX and XX, GT or LT options at the same time are not compatible")
	case o.gt && o.lt:
		err = NewError("ERR", "GT and LT options at the same time are not compatible")
	}
	return o, err
}

// allow reports whether NX, XX, GT and LT allow replacing a key's old deadline with the given new one. A key without a
// deadline (0) counts as one that expires after all others.
func (o expireOptions) allow(old, deadline Millis) bool {
	switch {
	case o.nx && old != 0, o.xx && old == 0:
		return false
	case o.gt && (old == 0 || deadline <= old), o.lt && old != 0 && deadline >= old:
		return false
	}
	return true
}

// expireCommand returns the handler of EXPIRE or a similar command. name is the command's name for errors, and unit is
// the unit of its time argument in milliseconds. The argument is a TTL, or a Unix time if absolute is set.
func expireCommand(name string, unit Millis, absolute bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		o, err := parseExpire(args)
		if err != nil {
			return nil, err
		}
		deadline, err := tx.expireArg(args[2], name, unit, absolute)
		if err != nil {
			return nil, err
		}
		s := tx.lookup(args[1])
		if s.missing() || !o.allow(s.deadline, deadline) {
			return Int(0), nil
		}
		if o == (expireOptions{}) {
			deadline = tx.extend(args[1], deadline)
		}
		tx.expireAndNotify(args[1], deadline)
		return Int(1), nil
	}
}

// expireArg parses the time argument of EXPIRE or a similar command, and returns the deadline. unit is the argument's
// unit in milliseconds, absolute means that it is a Unix time, and name is the command's name for errors.
func (tx *Tx) expireArg(arg []byte, name string, unit Millis, absolute bool) (Millis, error) {
	n, err := intArg(arg)
	if err != nil {
		return 0, err
	}
	base := tx.Now()
	if absolute {
		base = 0
	}
	return deadlineArg(n, unit, base, name)
}

// expireAndNotify sets the deadline of an existing key and emits the keyspace event "expire". If the deadline has
// passed, it deletes the key and emits "del" instead.
func (tx *Tx) expireAndNotify(key []byte, deadline Millis) {
	if deadline <= tx.horizon() {
		tx.del(key)
		tx.changed(genericEvent, "del", key)
		return
	}
	tx.expire(key, deadline)
	tx.changed(genericEvent, "expire", key)
}

// ttlCommand returns the handler of TTL or a similar command. unit is the unit of the reply in milliseconds. The reply
// is the time left, or a Unix time if absolute is set.
func ttlCommand(unit Millis, absolute bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		s := tx.lookup(args[1])
		switch {
		case s.missing():
			return Int(-2), nil
		case s.deadline == 0:
			return Int(-1), nil
		}
		n := s.deadline
		if !absolute {
			n = max(n-tx.Now(), 0)
		}
		// Round to the nearest unit. The sum is a uint64 because it may overflow an int64.
		return Int(int64((uint64(n) + uint64(unit)/2) / uint64(unit))), nil
	}
}

func persistCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[1])
	if s.missing() || s.deadline == 0 {
		return Int(0), nil
	}
	tx.expire(args[1], 0)
	tx.changed(genericEvent, "persist", args[1])
	return Int(1), nil
}
