package libm

import "math"

var (
	ln2      = doubleDouble{0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56}
	log10OfE = doubleDouble{0x1.bcb7b1526e50ep-2, 0x1.95355baaafad3p-57}
	expTerms = inverseFactorials(1, 17, 1) // 1/1!, 1/2!, ...: the series of (e^x - 1)/x
)

// Exp returns e to the power of x.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	mantissa, exponent := exp(doubleDouble{high: x})
	return math.Ldexp(mantissa.value(), exponent)
}

// exp returns e^x as mantissa * 2^exponent, with a mantissa near 1. It writes x as exponent*ln(2) + rest, and sums the
// power series of e^rest. x must not be NaN. It is clamped to a range beyond which every float64 result is 0 or infinite.
func exp(x doubleDouble) (mantissa doubleDouble, exponent int) {
	if math.Abs(x.high) > 800 {
		x = doubleDouble{high: math.Copysign(800, x.high)}
	}
	k := math.RoundToEven(x.high / ln2.high)
	rest := x.minus(ln2.times(doubleDouble{high: k}))
	return one.plus(rest.series(expTerms).times(rest)), int(k)
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 { return logTimes(x, one) }

// Log10 returns the decimal logarithm of x.
func Log10(x float64) float64 { return logTimes(x, log10OfE) }

// logTimes returns ln(x) times a positive factor, for any x.
func logTimes(x float64, factor doubleDouble) float64 {
	switch {
	case x == 0:
		return math.Inf(-1)
	case x < 0:
		return math.NaN()
	case math.IsNaN(x) || math.IsInf(x, 1):
		return x
	}
	return log(x).times(factor).value()
}

// log returns the natural logarithm of a positive, finite x in extended precision. It writes x as m * 2^exponent with m
// near 1, and sums the power series of ln(m) = 2*atanh((m-1)/(m+1)).
func log(x float64) doubleDouble {
	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, exponent = m+m, exponent-1
	}
	s := doubleDouble{high: m - 1}.over(plus(m, 1))
	return ln2.times(doubleDouble{high: float64(exponent)}).plus(s.times(s).series(oddInverses).times(s).scaled(2))
}

// Pow returns x to the power of y.
func Pow(x, y float64) float64 {
	isWhole := y == math.Trunc(y)
	switch {
	case y == 0 || x == 1:
		return 1
	case math.IsNaN(x) || math.IsNaN(y), x < 0 && !math.IsInf(x, -1) && !isWhole:
		return math.NaN()
	case math.Signbit(x) && isWhole && y/2 != math.Trunc(y/2): // an odd exponent keeps the sign
		return -Pow(-x, y)
	case math.Signbit(x):
		return Pow(-x, y)
	case x == 0 || math.IsInf(x, 1) || math.Abs(y) > 0x1p64:
		// If |y| > 2^64, the power overflows or underflows even for the values of x closest to 1.
		if (x > 1) == (y > 0) {
			return math.Inf(1)
		}
		return 0
	case isWhole && 0 < y && y <= 64:
		return wholePower(x, int(y))
	}
	mantissa, exponent := exp(log(x).times(doubleDouble{high: y}))
	return math.Ldexp(mantissa.value(), exponent)
}

// wholePower returns x^n for a small positive n, by repeated squaring. That is faster than using the logarithm, and
// correctly rounds a result that lies halfway between two float64 values, such as 10^23.
func wholePower(x float64, n int) float64 {
	fraction, exponent := math.Frexp(x)
	result, square := one, doubleDouble{high: fraction}
	for rest := n; rest > 0; rest >>= 1 {
		if rest&1 != 0 {
			result = result.times(square)
		}
		square = square.times(square)
	}
	return math.Ldexp(result.value(), exponent*n)
}

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	if math.IsNaN(x) || math.Abs(x) < tiny {
		return x
	}
	sinh, _, exponent := hyperbolic(x)
	return math.Copysign(math.Ldexp(sinh.value(), exponent), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	_, cosh, exponent := hyperbolic(x)
	return math.Ldexp(cosh.value(), exponent)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	if math.IsNaN(x) || math.Abs(x) < tiny {
		return x
	}
	sinh, cosh, _ := hyperbolic(x)
	return math.Copysign(sinh.over(cosh).value(), x)
}

// hyperbolic returns the hyperbolic sine and cosine of |x|, both divided by 2^exponent so that they cannot overflow.
func hyperbolic(x float64) (sinh, cosh doubleDouble, exponent int) {
	rising, k := exp(doubleDouble{high: math.Abs(x)})
	// Cap the binary exponent k of e^|x| at 64: beyond that, e^-|x| is negligible beside e^|x|, and must not become
	// subnormal.
	falling := one.over(rising).scaled(math.Ldexp(1, -2*min(k, 64)))
	return rising.minus(falling), rising.plus(falling), k - 1
}
