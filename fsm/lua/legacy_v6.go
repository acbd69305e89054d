package lua

import "math"

// This file has the elementary functions of cluster versions 2 to 6, for replaying their entries. Like the functions of
// package math that they call, they can differ between architectures: see VM.UsePortableMath.

// legacyFunctions holds the elementary functions of one argument, by their names in the library "math".
var legacyFunctions = map[string]func(float64) float64{
	"acos": math.Acos, "asin": math.Asin, "atan": math.Atan, "cos": math.Cos, "cosh": cosh, "exp": exp,
	"log": math.Log, "log10": math.Log10, "sin": math.Sin, "sinh": sinh, "tan": math.Tan, "tanh": tanh,
}

func atan2(y, x float64) float64 { return math.Atan2(y, x) }

// exp returns e to the power of x. It replaces math.Exp, whose result depends on whether the processor has fused
// multiply-add, so that nodes on different processors would store different numbers.
//
// It writes x as k*ln(2) + r with a small r, and returns 2^k times the power series of e^r.
func exp(x float64) float64 {
	const (
		high = 6.93147180369123816490e-01 // ln(2) is split into high + low, so that the multiples of high that exp needs are exact
		low  = 1.90821492927058770002e-10
	)
	switch {
	case x > 710:
		return math.Inf(1)
	case x < -746:
		return 0
	case x != x:
		return x
	}
	k := math.Round(x / math.Ln2)
	r := x - float64(k*high) - float64(k*low)
	sum := 1.
	for n := 14.; n > 0; n-- {
		sum = 1 + float64(r*sum)/n
	}
	return math.Ldexp(sum, int(k))
}

// power returns x^y without calling the processor-dependent math.Exp. math.Pow calls it only for a fractional y other
// than a square root, so power handles that case with exp.
func power(x, y float64) float64 {
	whole, part := math.Modf(y)
	if part == 0 || math.Abs(y) == 0.5 || !(x > 0) || math.IsInf(x, 0) || math.IsInf(y, 0) {
		return math.Pow(x, y)
	}
	if math.Abs(part) > 0.5 {
		step := math.Copysign(1, part)
		whole, part = whole+step, part-step
	}
	return math.Pow(x, whole) * exp(part*math.Log(x))
}

func sinh(x float64) float64 {
	if math.Abs(x) <= 0.5 {
		return math.Sinh(x) // for |x| <= 0.5, math.Sinh does not call the processor-dependent math.Exp
	}
	e := exp(math.Abs(x))
	return math.Copysign((e-1/e)/2, x)
}

func cosh(x float64) float64 {
	e := exp(math.Abs(x))
	return (e + 1/e) / 2
}

func tanh(x float64) float64 {
	if math.Abs(x) < 0.625 {
		return math.Tanh(x) // for |x| < 0.625, math.Tanh does not call the processor-dependent math.Exp
	}
	return math.Copysign(1-2/(exp(2*math.Abs(x))+1), x)
}
