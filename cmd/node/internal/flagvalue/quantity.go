// Package flagvalue parses the values that people type into flags, environment variables and settings files, in the
// notations of Redis, Kubernetes and Go. No error repeats its input, which may be a password in the wrong place; the
// caller names the setting.
package flagvalue

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"time"

	"holdfast/resp/text"
)

// Clean removes the white space around a value, and the quotes that an env file or a Windows shell leaves on it.
func Clean(value string) string {
	value = strings.TrimFunc(value, text.IsBlank)
	if n := len(value); n >= 2 && (value[0] == '"' || value[0] == '\'') && strings.IndexByte(value[1:], value[0]) == n-2 {
		return strings.TrimFunc(value[1:n-1], text.IsBlank)
	}
	return value
}

var sizePattern = regexp.MustCompile(`^\+?(\d{1,30}(?:\.\d{1,30})?|\.\d{1,30})(e\+?\d{1,2})?[\s\p{Zs}]*(?:([kmgt])(i|b|ib)?|b|bytes?)?$`)

// Size parses a number of bytes. As in Redis, k, m, g and t are powers of 1000, kb, mb, gb and tb are powers of 1024,
// and case does not matter. The binary units, such as Ki and KiB, are powers of 1024. A fraction needs a unit or an
// exponent, and is rounded down.
func Size(value string) (int64, error) {
	m := sizePattern.FindStringSubmatch(strings.ToLower(Clean(value)))
	if m == nil || m[2]+m[3] == "" && strings.Contains(m[1], ".") {
		return 0, errors.New("want a size such as 1048576, 512mb, 1.5gb, 2G or 2Gi")
	}
	unit, base := int64(1), int64(1000)
	if m[4] != "" {
		base = 1024
	}
	if m[3] != "" {
		for range strings.Index("kmgt", m[3]) + 1 {
			unit *= base
		}
	}
	bytes, ok := scale(m[1]+m[2], unit)
	if !ok {
		return 0, errors.New("the size is too large")
	}
	return bytes, nil
}

// scale multiplies the decimal number by unit exactly, and rounds down. It returns false if the result exceeds 1<<62.
func scale(number string, unit int64) (int64, bool) {
	r, _ := new(big.Rat).SetString(number)
	r.Mul(r, big.NewRat(unit, 1))
	n := new(big.Int).Quo(r.Num(), r.Denom())
	return n.Int64(), n.IsInt64() && n.Int64() <= 1<<62
}

var (
	durationPart  = regexp.MustCompile(`^(\d{1,30}(?:\.\d{1,30})?|\.\d{1,30})[\s\p{Zs}]*(\pL*)[\s\p{Zs}]*`)
	durationUnits = map[string]time.Duration{
		"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
		"s": time.Second, "sec": time.Second, "second": time.Second,
		"m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
		"d": 24 * time.Hour, "day": 24 * time.Hour,
		"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
)

// Duration parses everything that time.ParseDuration does, and also a bare number of seconds, days, weeks and spelt-out
// units: 86400, 14d, 1d12h, "5 min".
func Duration(value string) (time.Duration, error) {
	value = Clean(value)
	if d, err := time.ParseDuration(value); err == nil {
		return d, nil
	}
	var sum time.Duration
	for rest := value; ; {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, errDuration
		}
		name := strings.ToLower(m[2])
		unit, known := durationUnits[name]
		switch {
		case m[2] == "M":
			return 0, errors.New("the unit M could mean minutes or months: write m, or days as in 30d")
		case name == "" && m[0] == value:
			unit = time.Second
		case !known:
			unit, known = durationUnits[strings.TrimSuffix(name, "s")]
			if !known {
				return 0, errDuration
			}
		}
		part, ok := scale(m[1], int64(unit))
		if !ok || part >= 1<<62-int64(sum) {
			return 0, errors.New("the duration is too long")
		}
		sum += time.Duration(part)
		rest = rest[len(m[0]):]
		if rest == "" {
			return sum, nil
		}
	}
}

var errDuration = errors.New("want a number of seconds, or a duration such as 500ms, 30s, 5m, 12h or 14d")
