package geo

import "math"

// The trigonometric functions of package math give different bits on different processors: some are written in
// assembly, and the compiler may fuse a multiplication and an addition. The functions in this file give the same bits
// everywhere. They calculate with about 100 bits, so the result is the nearest float64 in almost all cases, as in the C
// library.

// sine returns the sine of an angle in radians, with the same bits on every processor. It is meant for angles of at
// most 2*pi in magnitude.
func sine(angle float64) float64 { return turnedSine(angle, 0).value() }

func cosine(angle float64) float64 { return turnedSine(angle, 1).value() }

// turnedSine returns sin(angle + quarters*pi/2) in extended precision.
func turnedSine(angle float64, quarters int) doubleDouble {
	turns := math.RoundToEven(angle / quarterTurn.high)
	rest := plus(angle-float64(turns*quarterTurn.high), float64(-turns*quarterTurn.low))
	rest.low -= float64(turns * quarterTurnRest)
	quarters += int(turns)
	square := rest.times(rest)
	result := square.negative().series(evenTerms)
	if quarters&1 == 0 {
		result = square.negative().series(oddTerms).times(rest)
	}
	if quarters&2 != 0 {
		return result.negative()
	}
	return result
}

// arcsine returns the arcsine of a value from 0 to 1, in radians, with the same bits on every processor.
func arcsine(sine float64) float64 {
	if sine <= 0.5 {
		return smallArcsine(doubleDouble{high: sine}).value()
	}
	square := (1 - sine) / 2 // sin^2((pi/2 - result) / 2), by the half-angle formula
	if square <= 0 {
		return quarterTurn.high
	}
	root := math.Sqrt(square)
	half := smallArcsine(plus(root, math.FMA(-root, root, square)/(2*root)))
	return quarterTurn.plus(doubleDouble{-2 * half.high, -2 * half.low}).value()
}

// smallArcsine returns the arcsine of a value up to 0.5 in extended precision. It estimates the angle with the power
// series, and then refines the estimate by comparing its sine with the argument.
func smallArcsine(sine doubleDouble) doubleDouble {
	square, angle := float64(sine.high*sine.high), 0.0
	for i := len(arcsineTerms) - 1; i >= 0; i-- {
		angle = float64(angle*square) + arcsineTerms[i]
	}
	angle = float64(angle * sine.high)
	cosine := math.Sqrt(float64((1 - sine.high) * (1 + sine.high)))
	more := sine.plus(turnedSine(angle, 0).negative()).value() / cosine
	return plus(angle, more-float64(more*more*sine.high/(2*cosine)))
}

// doubleDouble is an extended-precision number: the unevaluated sum high + low, where low is much smaller than high.
type doubleDouble struct{ high, low float64 }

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

func (a doubleDouble) negative() doubleDouble { return doubleDouble{-a.high, -a.low} }
func (a doubleDouble) value() float64         { return a.high + a.low }

// inverse returns 1/n in extended precision.
func inverse(n float64) doubleDouble { return doubleDouble{1 / n, math.FMA(-1/n, n, 1) / n} }

// series evaluates a polynomial at x. terms holds its coefficients, lowest degree first. Only the first four terms need
// extended precision; the later ones are so small that float64 suffices.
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

var (
	quarterTurn     = doubleDouble{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54} // pi/2
	quarterTurnRest = -0x1.f1976b7ed8fbcp-110                                   // the part of pi/2 that quarterTurn lacks

	oddTerms     = inverseFactorials(1, 21) // 1/1!, 1/3!, ...: the series of the sine
	evenTerms    = inverseFactorials(0, 22) // 1/0!, 1/2!, ...: the series of the cosine
	arcsineTerms = newArcsineTerms(10)
)

func inverseFactorials(first, last int) (terms []doubleDouble) {
	factorial := 1.0
	for n := first; n <= last; n += 2 {
		terms = append(terms, inverse(factorial))
		factorial *= float64((n + 1) * (n + 2))
	}
	return terms
}

// newArcsineTerms returns the first terms of the series of the arcsine: 1, 1/2/3, (1*3)/(2*4)/5, ...
func newArcsineTerms(count int) (terms []float64) {
	product := 1.0
	for n := 1; len(terms) < count; n += 2 {
		terms = append(terms, product/float64(n))
		product *= float64(n) / float64(n+1)
	}
	return terms
}
