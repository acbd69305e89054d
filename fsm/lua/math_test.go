package lua

import (
	"fmt"
	"hash/fnv"
	"math"
	"os"
	"os/exec"
	"testing"
)

// The legacy functions that use exp are as exact as those of Go.
func TestExp(t *testing.T) {
	check := func(name string, got, want float64, args ...float64) {
		if math.IsNaN(want) && math.IsNaN(got) || got == want {
			return
		}
		if most := 1e-15 + math.SmallestNonzeroFloat64/math.Abs(want); !(math.Abs(got-want) <= 4*most*math.Abs(want)) {
			t.Errorf("%s%v is %v, want %v", name, args, got, want)
		}
	}
	numbers := []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), math.NaN(), 709.78, 710, -745, -746, 1e300, 1e-300, -1}
	for x := -30.; x < 30; x += 0.37 {
		numbers = append(numbers, x)
	}
	for _, x := range numbers {
		check("exp", exp(x), math.Exp(x), x)
		check("sinh", sinh(x), math.Sinh(x), x)
		check("cosh", cosh(x), math.Cosh(x), x)
		check("tanh", tanh(x), math.Tanh(x), x)
		for _, y := range numbers {
			check("power", power(x, y), math.Pow(x, y), x, y)
		}
	}
}

// digestOfMath returns a digest of the bits of many results of the library "math", of the operator ^, and of NaNs.
func digestOfMath(t *testing.T, portable bool) string {
	env := NewEnvironment(nil)
	program, err := env.compileScript(`
		local all = {}
		local function add(x) all[#all + 1] = struct.pack('df', x, x) .. cmsgpack.pack(x) .. bit.tohex(x) end
		for name, f in pairs(math) do
			if type(f) == 'function' and not name:find('random') then
				for x = -3, 3, 0.0625 do
					local ok, a, b = pcall(f, x, x / 3)
					if ok then add(a) add(b or 0) end
				end
			end
		end
		for x = -1, 5, 0.0625 do add(x ^ (x / 3)) add(x % 0) add(-(x % 0)) end
		return table.concat(all)`)
	if err != nil {
		t.Fatal(err)
	}
	vm := env.NewVM(nil)
	if portable {
		vm.UsePortableMath()
	}
	result, err := vm.Run(program, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	sum := fnv.New64()
	sum.Write([]byte(result.(string)))
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// Portable results are the same to the last bit on every processor. Legacy results are the same on all processors of
// one architecture, whatever their features.
func TestSameOnEveryProcessor(t *testing.T) {
	if got, want := digestOfMath(t, true), "56f0237087695eac"; got != want {
		t.Errorf("got the digest %s, want %s", got, want)
	}
	line := "legacy results " + digestOfMath(t, false)
	if os.Getenv("HOLDFAST_OLD_PROCESSOR") != "" {
		fmt.Println(line)
		return
	}
	old := exec.Command(os.Args[0], "-test.run=^TestSameOnEveryProcessor$")
	old.Env = append(os.Environ(), "HOLDFAST_OLD_PROCESSOR=1", "GODEBUG=cpu.fma=off,cpu.avx=off,cpu.avx2=off,cpu.sse41=off")
	out, err := old.CombinedOutput()
	if err != nil || string(out) != line+"\nPASS\n" {
		t.Errorf("%v: got %s, want %s", err, out, line)
	}
}
