// Package libm implements C's elementary functions with bit-identical results on every processor, which replicated
// state needs. Those of package math differ between processors, because some are written in assembly, and because the
// compiler fuses a multiplication and an addition into one instruction with one rounding on some architectures.
//
// The functions here use only operations whose result IEEE 754 defines exactly, and convert each product with float64()
// before adding it, which forbids fusing. They calculate in double-double arithmetic with an error of about 2^-65, so
// almost every result is the nearest float64, and a result that a float64 can represent is exact. Infinities, zeros and
// arguments outside the domain give the results that C specifies. The sign and payload of a NaN are unspecified.
//
// Log entries are replayed with these functions, so a change of any result takes a new cluster version.
package libm

import "math"

// doubleDouble is a double-double number: the unevaluated sum high + low, where low is much smaller than high.
type doubleDouble struct{ high, low float64 }

var one = doubleDouble{high: 1}

// plus returns the exact sum of a and b: the rounded sum and its rounding error (the TwoSum algorithm).
func plus(a, b float64) doubleDouble {
	sum := a + b
	part := sum - a
	return doubleDouble{sum, (a - (sum - part)) + (b - part)}
}

func (a doubleDouble) plus(b doubleDouble) doubleDouble {
	sum := plus(a.high, b.high)
	return plus(sum.high, sum.low+(a.low+b.low))
}

func (a doubleDouble) times(b doubleDouble) doubleDouble {
	product := float64(a.high * b.high)
	low := math.FMA(a.high, b.high, -product) // the exact rounding error of the product
	return plus(product, low+(float64(a.high*b.low)+float64(a.low*b.high)))
}

// over returns the quotient a/b.
func (a doubleDouble) over(b doubleDouble) doubleDouble {
	quotient := float64(a.high / b.high)
	remainder := math.FMA(-quotient, b.high, a.high) + a.low - float64(quotient*b.low)
	return plus(quotient, float64(remainder/b.high))
}

// scaled returns a times factor, which must be a power of two.
func (a doubleDouble) scaled(factor float64) doubleDouble {
	return doubleDouble{float64(a.high * factor), float64(a.low * factor)}
}

func (a doubleDouble) minus(b doubleDouble) doubleDouble { return a.plus(b.negative()) }
func (a doubleDouble) negative() doubleDouble            { return doubleDouble{-a.high, -a.low} }
func (a doubleDouble) value() float64                    { return a.high + a.low }

// series evaluates the polynomial with the coefficients terms at x. Only the first four terms need extended precision;
// the later ones are so small that float64 suffices.
func (x doubleDouble) series(terms []doubleDouble) (sum doubleDouble) {
	const exact = 4
	for i := len(terms) - 1; i >= exact; i-- {
		sum.high = float64(sum.high*x.high) + terms[i].high
	}
	for i := exact - 1; i >= 0; i-- {
		sum = sum.times(x).plus(terms[i])
	}
	return sum
}

// tiny is a magnitude below which the sine, the tangent and their relatives round to their argument.
const tiny = 0x1p-30

// inverse returns 1/n in extended precision.
func inverse(n float64) doubleDouble { return doubleDouble{1 / n, math.FMA(-1/n, n, 1) / n} }

// inverseFactorials returns 1/n! for every step-th n from first to last. first must be 0 or 1.
func inverseFactorials(first, last, step int) (terms []doubleDouble) {
	factorial := 1.0
	for n := first; n <= last; n++ {
		if (n-first)%step == 0 {
			terms = append(terms, inverse(factorial))
		}
		factorial *= float64(n + 1)
	}
	return terms
}

// oddInverses holds 1, 1/3, 1/5, ...: the power series of atanh(x)/x in x^2, and of atan(x)/x in -x^2.
var oddInverses = func() (terms []doubleDouble) {
	for n := 1.0; n < 32; n += 2 {
		terms = append(terms, inverse(n))
	}
	return terms
}()
