package lua

import (
	"math"

	"holdfast/fsm/internal/libm"
)

// random is the state of math.random: the 48-bit generator of C's drand48, as in Redis. Each VM has its own.
type random uint64

// Seed sets all 48 bits of the state of math.random. A VM that is not seeded starts as after math.randomseed(0).
func (vm *VM) Seed(bits uint64) { vm.random = random(bits) }

func (r *random) seed(n uint32) { *r = random(uint64(n)<<16 | 0x330e) }

func (r *random) next() int32 {
	*r = (*r*0x5deece66d + 0xb) & (1<<48 - 1)
	return int32(*r >> 17)
}

var mathLibrary = map[string]Value{
	"abs":   mathFunction(math.Abs),
	"acos":  elementary(libm.Acos, legacyFunctions["acos"]),
	"asin":  elementary(libm.Asin, legacyFunctions["asin"]),
	"atan":  elementary(libm.Atan, legacyFunctions["atan"]),
	"atan2": elementaryOperator(libm.Atan2, atan2),
	"ceil":  mathFunction(math.Ceil),
	"cos":   elementary(libm.Cos, legacyFunctions["cos"]),
	"cosh":  elementary(libm.Cosh, legacyFunctions["cosh"]),
	"deg":   mathFunction(func(x float64) float64 { return x / (math.Pi / 180) }),
	"exp":   elementary(libm.Exp, legacyFunctions["exp"]),
	"floor": mathFunction(math.Floor),
	"fmod":  fmod,
	"frexp": func(vm *VM, args []Value) []Value {
		fraction, exponent := math.Frexp(vm.numberArg(args, 1))
		return vm.Results(number(fraction), number(float64(exponent)))
	},
	"huge":  math.Inf(1),
	"ldexp": mathOperator(func(f, exponent float64) float64 { return math.Ldexp(f, ToInt(exponent)) }),
	"log":   elementary(libm.Log, legacyFunctions["log"]),
	"log10": elementary(libm.Log10, legacyFunctions["log10"]),
	"max":   extreme(func(a, b float64) bool { return a > b }),
	"min":   extreme(func(a, b float64) bool { return a < b }),
	"mod":   fmod,
	"modf": func(vm *VM, args []Value) []Value {
		f := vm.numberArg(args, 1)
		if math.IsInf(f, 0) {
			return vm.Results(f, 0.)
		}
		whole, fraction := math.Modf(f)
		return vm.Results(number(whole), number(fraction))
	},
	"pi":         math.Pi,
	"pow":        pow,
	"rad":        mathFunction(func(x float64) float64 { return x * (math.Pi / 180) }),
	"random":     mathRandom,
	"randomseed": func(vm *VM, args []Value) []Value { vm.random.seed(uint32(vm.intArg(args, 1))); return nil },
	"sin":        elementary(libm.Sin, legacyFunctions["sin"]),
	"sinh":       elementary(libm.Sinh, legacyFunctions["sinh"]),
	"sqrt":       mathFunction(math.Sqrt),
	"tan":        elementary(libm.Tan, legacyFunctions["tan"]),
	"tanh":       elementary(libm.Tanh, legacyFunctions["tanh"]),
}

// UsePortableMath makes every result of the run bit-identical on all architectures, as cluster version 7 requires. The
// elementary functions and the operator ^ then come from package libm, and all NaNs have the same bits.
func (vm *VM) UsePortableMath() { vm.portable = true }

// portableSteps is how many extra steps a script is charged for a function of package libm, which calculates in
// extended precision.
const portableSteps = 50

// elementary returns a Lua function of one number, such as math.sin. It uses the first implementation, which is
// bit-identical on all architectures, once VM.UsePortableMath has been called, and otherwise the second.
func elementary(portable, legacy func(float64) float64) Native {
	return byPortability(mathFunction(portable), mathFunction(legacy))
}

// elementaryOperator is like elementary, for a function of two numbers.
func elementaryOperator(portable, legacy func(a, b float64) float64) Native {
	return byPortability(mathOperator(portable), mathOperator(legacy))
}

func byPortability(portable, legacy Native) Native {
	return func(vm *VM, args []Value) []Value {
		if !vm.portable {
			return legacy(vm, args)
		}
		vm.Supplement(portableSteps)
		return portable(vm, args)
	}
}

// canonical returns f, but after VM.UsePortableMath it replaces every NaN with the one that 0/0 gives on x86. Whatever
// exposes the bits of a number must call it, because the sign and payload of a computed NaN depend on the processor.
func (vm *VM) canonical(f float64) float64 {
	if vm.portable && math.IsNaN(f) {
		return math.Float64frombits(0xfff8 << 48)
	}
	return f
}

func mathFunction(f func(float64) float64) Native {
	return func(vm *VM, args []Value) []Value {
		x := vm.numberArg(args, 1)
		vm.chargeMagnitude(x)
		return vm.one(number(f(x)))
	}
}

// mathOperator wraps f as a Lua function of two numbers. As in Lua, an invalid second argument is reported before an
// invalid first one.
func mathOperator(f func(a, b float64) float64) Native {
	return func(vm *VM, args []Value) []Value {
		b := vm.numberArg(args, 2)
		a := vm.numberArg(args, 1)
		vm.chargeMagnitude(a)
		vm.chargeMagnitude(b)
		return vm.one(number(f(a, b)))
	}
}

func pow(vm *VM, args []Value) []Value {
	vm.Supplement(20) // exponentiation is slow, so charge the script extra steps, as the operator ^ does
	return raise(vm, args)
}

var raise = elementaryOperator(libm.Pow, power)

func fmod(vm *VM, args []Value) []Value {
	vm.Charge(50) // charge the script a fixed number of steps, because math.Mod is slow for a large quotient
	return mathOperator(func(a, b float64) float64 {
		vm.Supplement(3 * max(0, exponent(a)-exponent(b)-32)) // math.Mod subtracts once for each bit of the quotient
		return math.Mod(a, b)
	})(vm, args)
}

// exponent returns the binary exponent of f as math.Frexp defines it, which is 0 for zero, infinity and NaN.
func exponent(f float64) int {
	_, e := math.Frexp(f)
	return e
}

// extreme returns the implementation of math.max or math.min. better reports whether a is to replace the best value so
// far, b.
func extreme(better func(a, b float64) bool) Native {
	return func(vm *VM, args []Value) []Value {
		best := vm.numberArg(args, 1)
		for i := range args {
			if f := vm.numberArg(args, i+1); better(f, best) {
				best = f
			}
		}
		return vm.one(number(best))
	}
}

func mathRandom(vm *VM, args []Value) []Value {
	r := float64(vm.random.next()%math.MaxInt32) / math.MaxInt32
	low, high := 1, 0
	switch len(args) {
	case 0:
		return vm.one(number(r))
	case 1:
		high = vm.intArg(args, 1)
	case 2:
		low, high = vm.intArg(args, 1), vm.intArg(args, 2)
	default:
		vm.Fail("wrong number of arguments")
	}
	if low > high {
		vm.failArgument(len(args), "interval is empty")
	}
	return vm.one(number(math.Floor(r*float64(high-low+1)) + float64(low)))
}
