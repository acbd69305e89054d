package fsm

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"holdfast/fsm/lua"
	"holdfast/fsm/wire"
)

// ParseInt reads a number as Redis does: decimal, within 64 bits, without a plus sign, leading
// zeros or blanks.
func ParseInt(b []byte) (int64, bool) { return wire.ParseInt(b) }

// longDouble is the number of bits with which INCRBYFLOAT calculates. Redis uses C's long
// double, which has 64 on x86. So 0.1 plus 0.2 is 0.3.
const longDouble = 64

// floatSyntax matches what C's strtold reads, without infinity and NaN. The groups are
// mantissa and exponent, first of decimal and then of hexadecimal numbers.
var floatSyntax = regexp.MustCompile(`^[+-]?(?:` +
	`(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+))?|` +
	`0[xX]([0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP]([+-]?\d+))?)$`)

const (
	maxFloatBytes    = 5<<10 - 1 // longer numbers are refused
	maxFloatExponent = 100_000   // with a larger exponent, every mantissa of that length is out of range
)

// parseFloat reads a number as C's strtold does. All of b must be part of it.
func parseFloat(b []byte) (*big.Float, error) {
	if len(b) > maxFloatBytes {
		return nil, ErrNotFloat
	}
	switch strings.ToLower(string(b)) {
	case "inf", "+inf", "infinity", "+infinity":
		return new(big.Float).SetInf(false), nil
	case "-inf", "-infinity":
		return new(big.Float).SetInf(true), nil
	}
	parts := floatSyntax.FindSubmatch(b)
	if parts == nil {
		return nil, ErrNotFloat
	}
	f := new(big.Float).SetPrec(longDouble)
	mantissa, exponent := append(parts[1], parts[3]...), append(parts[2], parts[4]...)
	if len(bytes.Trim(mantissa, "0.")) == 0 {
		return f, nil
	}
	if n, err := strconv.Atoi(string(exponent)); len(exponent) > 0 && (err != nil || n > maxFloatExponent || n < -maxFloatExponent) {
		return nil, ErrNotFloat
	}
	base := 10
	if parts[3] != nil {
		base = 0 // the prefix decides
	}
	if _, _, err := f.Parse(string(b), base); err != nil || tooBig(f) || tooSmall(f) {
		return nil, ErrNotFloat
	}
	return f, nil
}

// tooBig reports whether a number is too large for a long double.
func tooBig(f *big.Float) bool { return f.IsInf() || f.MantExp(nil) > 16384 }

// tooSmall reports whether a long double would round a number to 0: it is at most half of the
// smallest one, 1<<-16445.
func tooSmall(f *big.Float) bool {
	half := new(big.Float).SetMantExp(big.NewFloat(1), -16446)
	return new(big.Float).Abs(f).Cmp(half) <= 0
}

// formatLongDouble writes a number with at most 17 digits after the point, without zeros at
// the end.
func formatLongDouble(f *big.Float) string {
	s := f.Text('f', 17)
	if strings.ContainsRune(s, '.') {
		s = strings.TrimRight(strings.TrimRight(s, "0"), ".")
	}
	if s == "-0" {
		return "0"
	}
	return s
}

// parseDouble reads a number as C's strtod does, but without blanks before it. All of b must
// be part of it. Numbers out of the range of a float64 and NaN are refused.
func parseDouble(b []byte) (float64, bool) {
	if isShortDecimal(b) {
		if f, err := strconv.ParseFloat(string(b), 64); err == nil {
			return f, true
		}
	}
	f, ok := strtod(string(b))
	if !ok || math.IsInf(f, 0) && !strings.ContainsAny(string(b), "nN") {
		return 0, false
	}
	if f == 0 && strings.ContainsAny(strings.ToLower(mantissa(string(b))), "123456789abcdf") {
		return 0, false
	}
	return f, true
}

// isShortDecimal reports whether a number is written like most are: "-12.5".
func isShortDecimal(b []byte) bool {
	const tooShortToOverflow = 24
	for _, c := range b {
		if (c < '0' || c > '9') && c != '.' && c != '-' {
			return false
		}
	}
	return len(b) <= tooShortToOverflow
}

// mantissa returns a number without its exponent.
func mantissa(s string) string {
	marks := "eE"
	if isHex(s) {
		marks = "pP"
	}
	if i := strings.IndexAny(s, marks); i >= 0 {
		s = s[:i]
	}
	return s
}

func isHex(s string) bool {
	s = strings.ToLower(strings.TrimLeft(s, "+-"))
	return strings.HasPrefix(s, "0x")
}

// strtod reads a number as C does. It returns false if s has further characters, or for NaN.
// Numbers that are too large become infinite, and those that are too small become 0.
func strtod(s string) (float64, bool) {
	if strings.ContainsRune(s, '_') {
		return 0, false // Go allows it, C does not
	}
	if isHex(s) && !strings.ContainsAny(s, "pP") {
		s += "p0" // Go needs the exponent, C does not
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, false
	}
	return f, !math.IsNaN(f)
}

// addInts returns the sum, or false if it overflows.
func addInts(a, b int64) (int64, bool) {
	if b > 0 && a > math.MaxInt64-b || b < 0 && a < math.MinInt64-b {
		return 0, false
	}
	return a + b, true
}

func isInt(b []byte) bool { _, ok := ParseInt(b); return ok }

// FormatDouble writes a number as Redis 7.0 does, with "%.17g". So 0.1 is 0.10000000000000001.
func FormatDouble(f float64) string { return lua.FormatNumber(f, 17) }
