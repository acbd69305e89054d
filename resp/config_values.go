package resp

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
)

// mustInt parses a parameter value that has already been validated as an integer, and panics if it is none.
func mustInt(value string) int64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		panic("resp: a validated value is not an integer: " + value)
	}
	return n
}

func constant(v string) func(*Server) string { return func(*Server) string { return v } }

func wholeSeconds(d time.Duration) string { return fmt.Sprint(int64(d / time.Second)) }

func text(v string) (string, error) { return v, nil }

func hostname(v string) (string, error) {
	other := func(r rune) bool {
		return r != '-' && r != '.' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	if strings.ContainsFunc(v, other) {
		return "", configError("Hostnames may only contain alphanumeric characters, hyphens or dots")
	}
	return v, nil
}

func password(v string) (string, error) {
	if len(v) > 512 {
		return "", configError("Password is longer than 512")
	}
	return v, nil
}

func yesNo(v string) (string, error) {
	v = strings.ToLower(v)
	if v != "yes" && v != "no" {
		return "", configError("argument must be 'yes' or 'no'")
	}
	return v, nil
}

func yesOrNo(on bool) string {
	if on {
		return "yes"
	}
	return "no"
}

func oneOf(values ...string) func(string) (string, error) {
	return func(v string) (string, error) {
		v = strings.ToLower(v)
		if !slices.Contains(values, v) {
			return "", configError("argument(s) must be one of the following: " + strings.Join(values, ", "))
		}
		return v, nil
	}
}

func integer(from, to int64) func(string) (string, error) {
	return func(v string) (string, error) {
		n, ok := fsm.ParseInt([]byte(v))
		if !ok {
			return "", configError("argument couldn't be parsed into an integer")
		}
		return inRange(n, from, to)
	}
}

func inRange(n, from, to int64) (string, error) {
	if n < from || n > to {
		return "", fmt.Errorf("argument must be between %d and %d inclusive", from, to)
	}
	return fmt.Sprint(n), nil
}

// memory returns a parser for a size in bytes within the given inclusive range, with the units of memorySize.
func memory(from, to int64) func(string) (string, error) {
	return func(v string) (string, error) {
		n, ok := memorySize(v)
		if !ok {
			return "", configError("argument must be a memory value")
		}
		return inRange(n, from, to)
	}
}

// memorySize parses a size as Redis does: 1k is 1000 bytes, 1kb is 1024 bytes, and so on.
func memorySize(v string) (size int64, ok bool) {
	end := strings.LastIndexAny(v, "0123456789") + 1
	unit, known := memoryUnits[strings.ToLower(v[end:])]
	n, ok := fsm.ParseInt([]byte(v[:end]))
	if !known || !ok || n < 0 || n > math.MaxInt64/unit {
		return 0, false
	}
	return n * unit, true
}

var memoryUnits = map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}

// memoryOrPercent parses a size, or a percentage of maxmemory such as "10%".
func memoryOrPercent(v string) (string, error) {
	if percent, ok := strings.CutSuffix(v, "%"); ok {
		n, ok := fsm.ParseInt([]byte(percent))
		switch {
		case !ok || n < 0:
			return "", configError("argument must be a memory or percent value")
		case n > 100:
			return "", configError("percentage argument must be less or equal to 100")
		}
		return v, nil
	}
	size, err := memory(0, math.MaxInt64)(v)
	if err != nil {
		return "", configError("argument must be a memory or percent value")
	}
	return size, nil
}

// percentiles parses numbers from 0 to 100, separated by spaces.
func percentiles(v string) (string, error) {
	list := strings.Fields(v)
	for i, field := range list {
		n, err := strconv.ParseFloat(field, 64)
		switch {
		case err != nil || math.IsNaN(n):
			return "", configError("Invalid " + latencyPercentiles + " parameters")
		case n < 0 || n > 100:
			return "", configError(latencyPercentiles + " parameters should sit between [0.0,100.0]")
		}
		list[i] = strconv.FormatFloat(n, 'g', -1, 64)
	}
	return strings.Join(list, " "), nil
}

// numbers returns a parser for the given number of space-separated integers, each within the given inclusive range. The
// last parameter is the error text for an element that is not such an integer.
func numbers(count int, from, to int64, outside string) func(string) (string, error) {
	return func(v string) (string, error) {
		list := strings.Fields(v)
		if len(list) != count {
			return "", configError("wrong number of arguments")
		}
		for _, field := range list {
			if n, ok := fsm.ParseInt([]byte(field)); !ok || n < from || n > to {
				return "", configError(outside)
			}
		}
		return strings.Join(list, " "), nil
	}
}

func eventClasses(v string) (string, error) {
	if _, ok := fsm.ParseEventClasses(v); !ok {
		return "", configError("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
	}
	if strings.Contains(v, "m") {
		return "", configError("the class m (key misses) is not supported, because reads do not pass through the log")
	}
	return v, nil
}

// savePoints parses the value of "save": pairs of seconds and changes.
func savePoints(v string) (string, error) {
	fields := strings.Fields(v)
	for i, field := range fields {
		if n, err := strconv.ParseInt(field, 10, 64); err != nil || n < 0 || n == 0 && i%2 == 0 {
			return "", configError("Invalid save parameters")
		}
	}
	if len(fields)%2 != 0 {
		return "", configError("Invalid save parameters")
	}
	return strings.Join(fields, " "), nil
}
