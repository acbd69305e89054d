package fsm

import (
	"math"
	"strings"
	"unsafe"
)

// is reports whether arg equals keyword, ignoring case.
func is(arg []byte, keyword string) bool {
	return len(arg) == len(keyword) && strings.EqualFold(string(arg), keyword)
}

// view converts b to a string without copying. The string is valid only while b is unchanged.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// intArg parses a 64-bit integer argument by the rules of ParseInt, or returns ErrNotInteger.
func intArg(b []byte) (int64, error) {
	if n, ok := ParseInt(b); ok {
		return n, nil
	}
	return 0, ErrNotInteger
}

// int32Arg parses an integer argument that must fit in 32 bits, because Redis stores it in a C int.
func int32Arg(b []byte) (int64, error) {
	n, err := intArg(b)
	if err == nil && int64(int32(n)) != n {
		err = NewError("ERR", "value is out of range, value must between -2147483648 and 2147483647")
	}
	return n, err
}

// doubleArg parses a floating-point argument by the rules of parseDouble, or returns ErrNotFloat.
func doubleArg(b []byte) (float64, error) {
	if f, ok := parseDouble(b); ok {
		return f, nil
	}
	return 0, ErrNotFloat
}

// deadlineArg converts an expiry argument to the deadline base + n*unit, and fails on overflow. unit is in milliseconds
// (1000 for seconds). base is the current time for a TTL, and 0 for an absolute time. name is the command's name, for
// the error.
func deadlineArg(n int64, unit, base Millis, name string) (Millis, error) {
	if n > math.MaxInt64/int64(unit) || n < math.MinInt64/int64(unit) {
		return 0, ErrInvalidExpire(name)
	}
	deadline, ok := addInts(n*int64(unit), int64(base))
	if !ok {
		return 0, ErrInvalidExpire(name)
	}
	return Millis(deadline), nil
}

// positiveDeadlineArg reads an expiry argument that must be positive, and converts it like
// deadlineArg.
func positiveDeadlineArg(arg []byte, unit, base Millis, name string) (Millis, error) {
	n, err := intArg(arg)
	if err != nil {
		return 0, err
	}
	if n <= 0 {
		return 0, ErrInvalidExpire(name)
	}
	return deadlineArg(n, unit, base, name)
}

// databaseArg parses a database number, and returns ErrDBIndex if no such database exists.
func (tx *Tx) databaseArg(arg []byte) (int, error) {
	n, err := int32Arg(arg)
	if err != nil {
		return 0, err
	}
	if n < 0 || n >= int64(len(tx.m.dbs)) {
		return 0, ErrDBIndex
	}
	return int(n), nil
}

// countArg reads a number of elements, which must not be negative.
func countArg(arg []byte) (int64, error) {
	n, err := intArg(arg)
	if err != nil || n < 0 {
		return 0, ErrNegative
	}
	return n, nil
}

// optionalCount parses the count in a command line of the form "COMMAND key [count]", or returns -1 if the count is
// absent.
func optionalCount(args [][]byte) (int64, error) {
	if len(args) < 3 {
		return -1, nil
	}
	return countArg(args[2])
}

// maxRepeated limits the negative count of SRANDMEMBER and similar commands. A negative count allows repeated members,
// so the size of the collection does not bound the reply, which must fit in memory.
const maxRepeated = 1 << 24

// randomCountArg reads the count of SRANDMEMBER and similar commands. A negative count allows
// the same member several times.
func randomCountArg(arg []byte) (int64, error) {
	n, err := intArg(arg)
	switch {
	case err != nil:
		return 0, err
	case n == -n && n != 0:
		return 0, NewError("ERR", "value is out of range, value must between -9223372036854775807 and 9223372036854775807")
	case n < -maxRepeated:
		return n, errTooMany
	}
	return n, nil
}

var errTooMany = NewError("ERR", "value is out of range")

// countedKeys parses "numkeys key [key ...]" at the start of args. It returns the remaining arguments as rest.
func countedKeys(args [][]byte) (keys, rest [][]byte, err error) {
	n, err := intArg(args[0])
	if err != nil || n <= 0 {
		return nil, nil, NewError("ERR", "numkeys should be greater than 0")
	}
	if n > int64(len(args)-1) {
		return nil, nil, ErrSyntax
	}
	return args[1 : n+1], args[n+1:], nil
}

// popCount reads the optional [COUNT count] of LMPOP and ZMPOP.
func popCount(args [][]byte) (int64, error) {
	switch {
	case len(args) == 0:
		return 1, nil
	case len(args) == 1 || !is(args[0], "COUNT"):
		return 0, ErrSyntax
	}
	n, err := intArg(args[1])
	switch {
	case err != nil || n <= 0:
		return 0, NewError("ERR", "count should be greater than 0")
	case len(args) > 2:
		return 0, ErrSyntax
	}
	return n, nil
}

// rangeArgs reads the indexes of the first and the last element of a range. Negative indexes
// count from the end.
func rangeArgs(first, last []byte) (start, stop int64, err error) {
	start, err = intArg(first)
	if err == nil {
		stop, err = intArg(last)
	}
	return start, stop, err
}

// clip resolves the inclusive range from start to stop, where negative indexes count from the end, to valid indexes of
// a collection of n elements. If the range is empty, first is greater than last.
func clip(start, stop int64, n int) (first, last int) {
	if start < 0 {
		start = max(start+int64(n), 0)
	}
	if stop < 0 {
		stop += int64(n)
	}
	stop = min(stop, int64(n)-1)
	if start > stop {
		return 1, 0
	}
	return int(start), int(stop)
}
