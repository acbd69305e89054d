package libm

import (
	"math"
	"math/bits"
)

// Sin returns the sine of an angle in radians.
func Sin(angle float64) float64 {
	if math.Abs(angle) < tiny {
		return angle
	}
	return shiftedSine(reduce(angle)).value()
}

// Cos returns the cosine of an angle in radians.
func Cos(angle float64) float64 {
	rest, quarters := reduce(angle)
	return shiftedSine(rest, quarters+1).value()
}

// Tan returns the tangent of an angle in radians.
func Tan(angle float64) float64 {
	if math.Abs(angle) < tiny {
		return angle
	}
	rest, quarters := reduce(angle)
	return shiftedSine(rest, quarters).over(shiftedSine(rest, quarters+1)).value()
}

// shiftedSine returns sin(rest + quarters*pi/2) in extended precision, for a rest of at most pi/4 in magnitude.
func shiftedSine(rest doubleDouble, quarters int) (sine doubleDouble) {
	square := rest.times(rest)
	if quarters&1 == 0 {
		sine = square.negative().series(oddTerms).times(rest)
	} else {
		sine = square.negative().series(evenTerms)
	}
	if quarters&2 != 0 {
		return sine.negative()
	}
	return sine
}

// reduce splits an angle into rest + quarters*pi/2, modulo 2*pi, with a rest of at most pi/4 in magnitude. The rest is
// NaN if the angle is not finite.
func reduce(angle float64) (rest doubleDouble, quarters int) {
	switch {
	case math.IsNaN(angle) || math.IsInf(angle, 0):
		return doubleDouble{high: math.NaN()}, 0
	case math.Abs(angle) > 3.5:
		// Up to 3.5, an angle has at most 2 quarter turns, whose products with the parts of pi/2 are exact. A larger
		// angle needs reduceLarge.
		return reduceLarge(angle)
	}
	turns := math.RoundToEven(angle / quarterTurn.high)
	rest = plus(angle-float64(turns*quarterTurn.high), float64(-turns*quarterTurn.low))
	rest.low -= float64(turns * quarterTurnRest)
	return rest, int(turns)
}

// reduceLarge is reduce for a finite angle of at least 1 in magnitude, by the method of Payne and Hanek. It multiplies
// the angle's mantissa by 192 bits of 2/pi, and skips the earlier bits, which contribute only whole turns. The product
// counts quarter turns in fixed point, with 2 bits before the point.
func reduceLarge(angle float64) (rest doubleDouble, quarters int) {
	fraction, exponent := math.Frexp(math.Abs(angle))
	mantissa, skipped := uint64(math.Ldexp(fraction, 53)), exponent-53+62
	var product [3]uint64 // the most significant word comes first
	var carry uint64
	for i := 2; i >= 0; i-- {
		words, shift := twoOverPi[skipped/64+i:], skipped%64
		high, low := bits.Mul64(mantissa, words[0]<<shift|words[1]>>(64-shift))
		product[i], carry = bits.Add64(low, carry, 0)
		carry += high
	}
	quarters = int((product[0] + 1<<61) >> 62) // round to the nearest quarter turn, so the remaining fraction may be negative
	signed := int64(product[0]<<2) >> 2
	rest = plus(float64(signed>>32<<32), float64(uint32(signed)))
	for _, word := range product[1:] {
		rest = rest.scaled(0x1p64).plus(plus(float64(word>>32<<32), float64(uint32(word))))
	}
	rest = rest.scaled(0x1p-190).times(quarterTurn)
	if angle < 0 {
		return rest.negative(), -quarters
	}
	return rest, quarters
}

// Asin returns the arcsine of x in radians.
func Asin(x float64) float64 { return math.Copysign(arcsine(math.Abs(x)).value(), x) }

// Acos returns the arccosine of x in radians.
func Acos(x float64) float64 {
	if x < 0 {
		return quarterTurn.plus(arcsine(-x)).value()
	}
	return quarterTurn.minus(arcsine(x)).value()
}

// arcsine returns the arcsine of a non-negative value in extended precision, or NaN if the value exceeds 1.
func arcsine(sine float64) doubleDouble {
	switch {
	case sine <= 0.5:
		return smallArcsine(doubleDouble{high: sine})
	case sine == 1:
		return quarterTurn
	}
	square := (1 - sine) / 2 // sin^2((pi/2 - result) / 2), by the half-angle formula
	root := math.Sqrt(square)
	half := smallArcsine(plus(root, math.FMA(-root, root, square)/(2*root)))
	return quarterTurn.plus(half.scaled(-2))
}

// smallArcsine returns the arcsine of a value up to 0.5 in extended precision. It estimates the angle with the power
// series, and then corrects it by the error of the estimate's sine.
func smallArcsine(sine doubleDouble) doubleDouble {
	square, angle := float64(sine.high*sine.high), 0.0
	for i := len(arcsineTerms) - 1; i >= 0; i-- {
		angle = float64(angle*square) + arcsineTerms[i]
	}
	angle = float64(angle * sine.high)
	cosine := math.Sqrt(float64((1 - sine.high) * (1 + sine.high)))
	more := sine.minus(shiftedSine(doubleDouble{high: angle}, 0)).value() / cosine
	return plus(angle, more-float64(more*more*sine.high/(2*cosine)))
}

// Atan returns the arctangent of x in radians.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Atan2 returns the angle of the point (x, y) in radians, from -pi to pi.
func Atan2(y, x float64) float64 {
	if math.IsNaN(y) || math.IsNaN(x) {
		return math.NaN()
	}
	angle := arctangent(min(math.Abs(y), math.Abs(x)), max(math.Abs(y), math.Abs(x)))
	if math.Abs(y) > math.Abs(x) {
		angle = quarterTurn.minus(angle)
	}
	if math.Signbit(x) {
		angle = quarterTurn.scaled(2).minus(angle)
	}
	return math.Copysign(angle.value(), y)
}

// arctangent returns atan(y/x) in extended precision, for 0 <= y <= x. It starts from the known arctangent of the
// nearest multiple of 1/4, so that the power series for the remaining angle converges quickly.
func arctangent(y, x float64) doubleDouble {
	switch {
	case y == 0:
		return doubleDouble{}
	case y == x: // the result is atan(1), also if y and x are both infinite
		return arctangents[4]
	case y/x < 0x1p-60:
		return doubleDouble{high: y / x}
	}
	x, exponent := math.Frexp(x) // scale x to [0.5, 1), so that the remainder of the division y/x cannot underflow
	tangent := doubleDouble{high: math.Ldexp(y, -exponent)}.over(doubleDouble{high: x})
	nearest := math.RoundToEven(4 * tangent.high)
	known := doubleDouble{high: nearest}.scaled(0.25)
	rest := tangent.minus(known).over(one.plus(tangent.times(known)))
	return arctangents[int(nearest)].plus(rest.times(rest).negative().series(oddInverses).times(rest))
}

var (
	quarterTurn     = doubleDouble{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54} // pi/2
	quarterTurnRest = -0x1.f1976b7ed8fbcp-110                                   // the part of pi/2 that quarterTurn lacks

	oddTerms     = inverseFactorials(1, 21, 2) // 1/1!, 1/3!, ...: the series of the sine
	evenTerms    = inverseFactorials(0, 22, 2) // 1/0!, 1/2!, ...: the series of the cosine
	arcsineTerms = newArcsineTerms(10)

	// arctangents holds atan(i/4) at index i.
	arctangents = [...]doubleDouble{
		{},
		{0x1.f5b75f92c80ddp-3, 0x1.8ab6e3cf7afbdp-57},
		{0x1.dac670561bb4fp-2, 0x1.a2b7f222f65e2p-56},
		{0x1.4978fa3269ee1p-1, 0x1.2419a87f2a458p-56},
		{0x1.921fb54442d18p-1, 0x1.1a62633145c07p-55},
	}

	// twoOverPi holds 2/pi in fixed point: a word for the integer part, and enough fractional bits for the largest float64.
	twoOverPi = [...]uint64{
		0, 0xa2f9836e4e441529, 0xfc2757d1f534ddc0, 0xdb6295993c439041, 0xfe5163abdebbc561,
		0xb7246e3a424dd2e0, 0x06492eea09d1921c, 0xfe1deb1cb129a73e, 0xe88235f52ebb4484, 0xe99c7026b45f7e41,
		0x3991d639835339f4, 0x9c845f8bbdf9283b, 0x1ff897ffde05980f, 0xef2f118b5a0a6d1f, 0x6d367ecf27cb09b7,
		0x4f463f669e5fea2d, 0x7527bac7ebe5f17b, 0x3d0739f78a5292ea, 0x6bfb5fb11f8d5d08, 0x56033046fc7b6bab,
	}
)

// newArcsineTerms returns the first terms of the series of the arcsine: 1, 1/2/3, (1*3)/(2*4)/5, ...
func newArcsineTerms(count int) (terms []float64) {
	product := 1.0
	for n := 1; len(terms) < count; n += 2 {
		terms = append(terms, product/float64(n))
		product *= float64(n) / float64(n+1)
	}
	return terms
}
