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

// ParseInt parses an integer as Redis does: decimal, within 64 bits, without a plus sign, leading zeros or blanks.
func ParseInt(b []byte) (int64, bool) { return wire.ParseInt(b) }

// longDouble is the precision of INCRBYFLOAT in mantissa bits. Redis uses C's long double, whose 64 bits on x86 make
// 0.1 plus 0.2 print as 0.3.
const longDouble = 64

// floatSyntax matches the numbers that C's strtold accepts, except infinity and NaN. Groups 1 and 2 capture the
// mantissa and the exponent of a decimal number, and groups 3 and 4 those of a hexadecimal one.
var floatSyntax = regexp.MustCompile(`^[+-]?(?:` +
	`(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+))?|` +
	`0[xX]([0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP]([+-]?\d+))?)$`)

const (
	maxFloatBytes    = 5<<10 - 1 // longest text that parseFloat accepts
	maxFloatExponent = 100_000   // beyond this exponent, any mantissa of maxFloatBytes overflows or underflows
)

// parseFloat parses a long double as C's strtold does, and fails unless the number spans all of b.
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
		base = 0 // hexadecimal: Parse takes the base from the "0x" prefix
	}
	if _, _, err := f.Parse(string(b), base); err != nil || tooBig(f) || tooSmall(f) {
		return nil, ErrNotFloat
	}
	return f, nil
}

// tooBig reports whether a number is too large for a long double.
func tooBig(f *big.Float) bool { return f.IsInf() || f.MantExp(nil) > 16384 }

// tooSmall reports whether a long double would round f to 0, that is, whether |f| is at most half of the smallest long
// double, 2^-16445.
func tooSmall(f *big.Float) bool {
	half := new(big.Float).SetMantExp(big.NewFloat(1), -16446)
	return new(big.Float).Abs(f).Cmp(half) <= 0
}

// formatLongDouble formats a number with at most 17 decimal places, and without trailing zeros.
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

// parseDouble parses a number as C's strtod does, but allows no leading blanks, and the number must span all of b. It
// rejects NaN, and numbers that overflow or underflow a float64.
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

// isShortDecimal reports whether b has only digits, points and minus signs, as in "-12.5", and is too short to
// overflow. Most numbers are like that, and take parseDouble's fast path.
func isShortDecimal(b []byte) bool {
	const tooShortToOverflow = 24
	for _, c := range b {
		if (c < '0' || c > '9') && c != '.' && c != '-' {
			return false
		}
	}
	return len(b) <= tooShortToOverflow
}

// mantissa returns the text of a decimal or hexadecimal number without its exponent.
func mantissa(s string) string {
	exponentLetters := "eE"
	if isHex(s) {
		exponentLetters = "pP"
	}
	if i := strings.IndexAny(s, exponentLetters); i >= 0 {
		s = s[:i]
	}
	return s
}

func isHex(s string) bool {
	s = strings.ToLower(strings.TrimLeft(s, "+-"))
	return strings.HasPrefix(s, "0x")
}

// strtod parses a number like C's strtod. It returns false if s has trailing characters, or is NaN. A number that
// overflows becomes infinite, and one that underflows becomes 0.
func strtod(s string) (float64, bool) {
	if strings.ContainsRune(s, '_') {
		return 0, false // Go accepts underscores between digits, and C does not
	}
	if isHex(s) && !strings.ContainsAny(s, "pP") {
		s += "p0" // Go requires an exponent in a hexadecimal float, and C does not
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

// FormatDouble formats a number as Redis 7.0 does, with "%.17g". For example, 0.1 becomes 0.10000000000000001.
func FormatDouble(f float64) string { return lua.FormatNumber(f, 17) }
