package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// stringFormat implements string.format, which takes the conversion specifications of C's printf.
func stringFormat(vm *VM, args []Value) []Value {
	format := vm.stringArg(args, 1)
	b := buffer{vm: vm}
	n := 1
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			vm.Supplement(i % 2)
			b.writeByte(format[i])
			continue
		}
		i++
		if i < len(format) && format[i] == '%' {
			vm.Supplement(1)
			b.writeByte('%')
			continue
		}
		n++
		if n > len(args) {
			vm.failArgument(n, "no value")
		}
		end := vm.formatOption(format, i)
		verb := byte(0)
		if end < len(format) {
			verb = format[end]
		}
		text := vm.formatValue(format[i:end], verb, args, n)
		vm.Charge(20 + len(text))
		vm.Surcharge(15)
		vm.Supplement(20)
		vm.Allocate(len(text) + 32)
		b.write(text)
		i = end
	}
	return vm.one(b.String())
}

// formatOption skips the flags, width and precision of a conversion specification that begin at format[i], and returns
// the index of its conversion letter.
func (vm *VM) formatOption(format string, i int) int {
	digits := func() {
		for most := i + 2; i < most && i < len(format) && isDigit(format[i]); {
			i++
		}
	}
	begin := i
	for i < len(format) && strings.IndexByte("-+ #0", format[i]) >= 0 {
		i++
	}
	if i-begin > 5 {
		vm.Fail("invalid format (repeated flags)")
	}
	digits()
	if i < len(format) && format[i] == '.' {
		i++
		digits()
	}
	if i < len(format) && isDigit(format[i]) {
		vm.Fail("invalid format (width or precision too long)")
	}
	return i
}

// formatValue formats the n-th argument for one conversion specification of string.format. flags holds the
// specification's flags, width and precision, and verb is its conversion letter.
func (vm *VM) formatValue(flags string, verb byte, args []Value, n int) string {
	switch verb {
	case 'c':
		flags, _, _ = strings.Cut(flags, ".")
		c := vm.numberArg(args, n)
		if c >= 1<<31 || c < -1<<31 {
			c = 0 // as in C, "%c" gives a zero byte for a number outside the range of an int
		}
		return cString(pad(flags, string([]byte{byte(ToInt(c))})))
	case 'd', 'i', 'o', 'u', 'x', 'X':
		return formatInteger(flags, verb, vm.numberArg(args, n))
	case 'e', 'E', 'f', 'g', 'G':
		f := vm.numberArg(args, n)
		if math.IsNaN(f) || math.IsInf(f, 0) {
			flags, _, _ = strings.Cut(flags, ".")
			text := FormatNumber(f, 0)
			switch {
			case text[0] == '-':
			case strings.Contains(flags, "+"):
				text = "+" + text
			case strings.Contains(flags, " "):
				text = " " + text
			}
			if verb < 'a' {
				text = strings.ToUpper(text)
			}
			return pad(flags, text)
		}
		if verb|0x20 == 'g' && !strings.Contains(flags, ".") {
			flags += ".6"
		}
		// Charge the script extra steps for an extreme exponent, because Go may format such a number by shifting it
		// digit by digit.
		vm.Supplement(2 * max(0, exponent(f)-64, -exponent(f)-64))
		text := fmt.Sprintf("%"+flags+string(verb), f)
		vm.Charge(4 * len(text)) // formatting a float takes time for each digit
		return text
	case 'q':
		s := vm.stringArg(args, n)
		vm.ChargeCopies(len(s))
		return quote(s)
	case 's':
		s := vm.stringArg(args, n)
		vm.Charge(len(s) / 64)
		if len(s) >= 100 && !strings.Contains(flags, ".") {
			return s
		}
		return pad(flags, cString(s)) // as in Lua's C code, a string under 100 bytes or with a precision ends at a zero byte
	}
	vm.Fail("invalid option '%%%s' to 'format'", cString(string([]byte{verb})))
	return ""
}

// formatInteger formats an integer as C's printf does. Go's fmt has different rules for the value zero, and for the
// flags "#0".
func formatInteger(flags string, verb byte, f float64) string {
	size := strings.TrimLeft(flags, "-+ #0")
	flags = flags[:len(flags)-len(size)]
	has := func(flag string) bool { return strings.Contains(flags, flag) }
	var sign, digits string
	if verb == 'd' || verb == 'i' {
		digits = strconv.Itoa(ToInt(f))
		switch {
		case digits[0] == '-':
			sign, digits = "-", digits[1:]
		case has("+"):
			sign = "+"
		case has(" "):
			sign = " "
		}
	} else {
		digits = fmt.Sprintf("%"+strings.Replace(string(verb), "u", "d", 1), toUint(f))
		if has("#") && verb|0x20 == 'x' && digits != "0" {
			sign = "0" + string(verb)
		}
	}
	width, precision, exact := strings.Cut(size, ".")
	least := 0 // minimum number of digits, reached by padding with zeros
	if exact {
		least, _ = strconv.Atoi(precision)
		digits = strings.TrimPrefix(digits, "0") // drop the only digit of the value 0, which printf prints as nothing at precision 0
	} else if has("0") && !has("-") {
		least, _ = strconv.Atoi(width)
		least -= len(sign)
	}
	digits = strings.Repeat("0", max(0, least-len(digits))) + digits
	if has("#") && verb == 'o' && !strings.HasPrefix(digits, "0") {
		digits = "0" + digits
	}
	return pad(flags+width, sign+digits)
}

// pad applies the width and the precision in flags, such as "-5.3", to s. Unlike in Go's fmt, both count bytes instead
// of runes.
func pad(flags, s string) string {
	size, precision, cut := strings.Cut(strings.TrimLeft(flags, "-+ #0"), ".")
	width, _ := strconv.Atoi(size)
	if most, _ := strconv.Atoi(precision); cut && most < len(s) {
		s = s[:most]
	}
	space := strings.Repeat(" ", max(0, width-len(s)))
	if strings.Contains(flags, "-") {
		return s + space
	}
	return space + s
}

var escapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)

// quote implements the format "%q": it returns s as a Lua string literal.
func quote(s string) string { return `"` + escapes.Replace(s) + `"` }
