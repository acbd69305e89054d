package libm

import (
	"encoding/binary"
	"hash/crc64"
	"math"
	"math/rand/v2"
	"testing"
)

type binaryFunction = func(x, y float64) float64

func unary(f func(float64) float64) binaryFunction {
	return func(x, _ float64) float64 { return f(x) }
}

// functions pairs each function with that of package math. The digests belong to cluster version 7.
var functions = []struct {
	name       string
	ours, peer binaryFunction
	digest     uint64
}{
	{"Acos", unary(Acos), unary(math.Acos), 0x15908aa8e00e6a61},
	{"Asin", unary(Asin), unary(math.Asin), 0x3ac3bd9a1c8ebaee},
	{"Atan", unary(Atan), unary(math.Atan), 0xe9566086319e07f3},
	{"Atan2", Atan2, math.Atan2, 0x95fc7383010bae10},
	{"Cos", unary(Cos), unary(math.Cos), 0x23af6058b3ad73f7},
	{"Cosh", unary(Cosh), unary(math.Cosh), 0x433f5f9aac008ccc},
	{"Exp", unary(Exp), unary(math.Exp), 0xd3c58efe401f2943},
	{"Log", unary(Log), unary(math.Log), 0xcf6f6b206263748c},
	{"Log10", unary(Log10), unary(math.Log10), 0xe440115b0cb097dd},
	{"Pow", Pow, math.Pow, 0x5e436a401d1b0208},
	{"Sin", unary(Sin), unary(math.Sin), 0xe925479733289984},
	{"Sinh", unary(Sinh), unary(math.Sinh), 0xcb8c6a14aea1575e},
	{"Tan", unary(Tan), unary(math.Tan), 0x95b34784fd616910},
	{"Tanh", unary(Tanh), unary(math.Tanh), 0x1b0227969bef5e9d},
}

// bitsOf returns the bits of f, which are the same for all NaNs.
func bitsOf(f float64) uint64 {
	if math.IsNaN(f) {
		f = math.NaN()
	}
	return math.Float64bits(f)
}

// Zeros, infinities and NaNs are exactly those of package math, which follows C. Other results are close to its own.
func TestAgreesWithPackageMath(t *testing.T) {
	numbers := []float64{0, 1e-100, 0.5, 1, 2, 3, 1000, 1 << 53, 1<<53 - 1, 1e100, math.Inf(1), math.NaN()}
	for x := 0.01; x < 30; x *= 1.17 {
		numbers = append(numbers, x)
	}
	for _, x := range numbers {
		numbers = append(numbers, -x)
	}
	for _, f := range functions {
		for _, x := range numbers {
			for _, y := range numbers {
				got, want := f.ours(x, y), f.peer(x, y)
				if bitsOf(got) != bitsOf(want) && !(math.Abs(got/want-1) < 1e-12) {
					t.Fatalf("%s(%v, %v): got %v, want %v", f.name, x, y, got, want)
				}
			}
		}
	}
}

// The expected values are the true ones, rounded to the nearest float64.
func TestRoundsToNearest(t *testing.T) {
	for _, c := range []struct {
		name      string
		got, want float64
	}{
		{"a decimal logarithm", Log10(1000), 3},
		{"a decimal logarithm below 1", Log10(0.001), -3},
		{"the logarithm of a subnormal number", Log(5e-324), -744.4400719213812},
		{"a whole power", Pow(2, 10), 1024},
		{"a large whole power", Pow(10, 308), 1e308},
		{"a negative power", Pow(10, -5), 1e-5},
		{"a subnormal power", Pow(2, -1074), 5e-324},
		{"a power halfway between two numbers", Pow(10, 23), 1e23},
		{"a cube root", Pow(8, 1./3), 2},
		{"Euler's number", Exp(1), math.E},
		{"a hyperbolic cosine whose exponential overflows", Cosh(710), 1.1169973830808555e308},
		{"the sine of pi", Sin(math.Pi), 1.2246467991473532e-16},
		{"the sine of a large angle", Sin(1e22), -0.8522008497671888},
		{"the sine of the largest angle", Sin(math.MaxFloat64), 0.004961954789184062},
		{"the cosine of the angle nearest to a multiple of pi/2", Cos(6381956970095103 * 0x1p797), -4.687165924254628e-19},
		{"an arccosine near 1", Acos(1 - 0x1p-53), 0x1p-26},
		{"an arctangent", Atan(1), math.Pi / 4},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, c.got, c.want)
		}
	}
}

// Every result has the same bits on every processor and in every release, for ordinary arguments and for any bit pattern.
func TestDigests(t *testing.T) {
	for _, f := range functions {
		dice := rand.NewPCG(1, 0)
		ordinary := func() float64 { return math.Ldexp(float64(int64(dice.Uint64())), -58-int(dice.Uint64()%8)) }
		arbitrary := func() float64 { return math.Float64frombits(dice.Uint64()) }
		var all []byte
		for range 10_000 {
			for _, result := range []float64{
				f.ours(ordinary(), ordinary()), f.ours(ordinary(), math.Round(ordinary())),
				f.ours(arbitrary(), ordinary()), f.ours(arbitrary(), arbitrary()),
			} {
				all = binary.BigEndian.AppendUint64(all, bitsOf(result))
			}
		}
		if got := crc64.Checksum(all, crc64.MakeTable(crc64.ECMA)); got != f.digest {
			t.Errorf("%s: got the digest %#016x, want %#016x", f.name, got, f.digest)
		}
	}
}
