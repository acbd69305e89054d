package lua

import (
	"math"
	"slices"

	"holdfast/fsm/internal/libm"
	"holdfast/fsm/internal/pieces"
)

// operator is one occurrence of a Lua operator in a script, with the source position and the operand names for its
// error messages.
type operator struct {
	compute func(a, b float64) float64 // computes the result for two numbers; nil if the operator is not arithmetic
	event   string                     // name of the operator's metamethod, such as "__add"
	at      *site
	labels  []label // how error messages name each operand
}

// binary returns the expression that applies the binary operator symbol to left and right.
func (p *parser) binary(symbol string, left, right expression, line int) expression {
	op := operator{at: p.site(line), labels: []label{left.label, right.label}}
	a, b := left.eval, right.eval
	var eval func(f *frame) Value
	switch symbol {
	case "and":
		eval = func(f *frame) Value {
			if v := a(f); !isTruthy(v) {
				return v
			}
			return b(f)
		}
	case "or":
		eval = func(f *frame) Value {
			if v := a(f); isTruthy(v) {
				return v
			}
			return b(f)
		}
	case "==":
		p.noteCompared(left, right)
		eval = func(f *frame) Value { return f.vm.equal(a(f), b(f)) }
	case "~=":
		p.noteCompared(left, right)
		eval = func(f *frame) Value { return !f.vm.equal(a(f), b(f)) }
	case "<":
		eval = func(f *frame) Value { return f.vm.less(a(f), b(f), op.at) }
	case ">":
		eval = func(f *frame) Value { x := a(f); return f.vm.less(b(f), x, op.at) }
	case "<=":
		eval = func(f *frame) Value { return f.vm.lessOrEqual(a(f), b(f), op.at) }
	case ">=":
		eval = func(f *frame) Value { x := a(f); return f.vm.lessOrEqual(b(f), x, op.at) }
	case "..":
		return p.concatenation(left, right, op)
	default:
		op.event, op.compute = arithmetic[symbol].event, arithmetic[symbol].compute
		eval = func(f *frame) Value { return op.apply(f.vm, a(f), b(f)) }
		if symbol == "^" {
			p.nodes += 10
			eval = func(f *frame) Value { f.vm.Surcharge(10); return op.applyPower(f.vm, a(f), b(f)) }
		}
	}
	return p.node(evaluated(eval), left, right)
}

// arithmetic defines the arithmetic operators. Every operation must be rounded separately on every processor, so "%"
// has a float64 conversion that keeps the compiler from fusing its multiplication and subtraction.
var arithmetic = map[string]operator{
	"+": {event: "__add", compute: func(a, b float64) float64 { return a + b }},
	"-": {event: "__sub", compute: func(a, b float64) float64 { return a - b }},
	"*": {event: "__mul", compute: func(a, b float64) float64 { return a * b }},
	"/": {event: "__div", compute: func(a, b float64) float64 { return a / b }},
	"%": {event: "__mod", compute: func(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }},
	"^": {event: "__pow", compute: power},
}

// applyPower is apply for the operator ^. It selects the function at run time, because a compiled script is cached
// across cluster versions: see VM.UsePortableMath.
func (op *operator) applyPower(vm *VM, a, b Value) Value {
	if !vm.portable {
		return op.apply(vm, a, b)
	}
	vm.Supplement(portableSteps)
	portable := *op
	portable.compute = libm.Pow
	return portable.apply(vm, a, b)
}

// apply applies an arithmetic operator to a and b. It converts numeric strings to numbers, and falls back on a
// metamethod for other values.
func (op *operator) apply(vm *VM, a, b Value) Value {
	if x, ok := a.(float64); ok {
		if y, ok := b.(float64); ok {
			vm.chargeMagnitude(x)
			vm.chargeMagnitude(y)
			return vm.number(op.compute(x, y))
		}
	}
	vm.Charge(10 + (textLength(a)+textLength(b))/2)
	vm.Surcharge((textLength(a) + textLength(b)) / 2)
	x, ok := vm.toNumber(a)
	y, ok2 := vm.toNumber(b)
	if ok && ok2 {
		vm.chargeMagnitude(x)
		vm.chargeMagnitude(y)
		return number(op.compute(x, y))
	}
	if handler := handler(a, b, op.event); handler != nil {
		return first(vm.callMetamethod(handler, op.at, a, b))
	}
	if !ok {
		op.fail(vm, "perform arithmetic on", a, 0)
	}
	op.fail(vm, "perform arithmetic on", b, 1)
	return nil
}

// fail raises the error that action is impossible for v, the operand with the given zero-based index.
func (op *operator) fail(vm *VM, action string, v Value, operand int) {
	at := *op.at
	at.label = op.labels[operand]
	vm.failOperand(&at, action, v)
}

// failOperand raises the error that an action, such as "index" or "call", is impossible for the value v. If the given
// site has a label, such as a variable's name, the message names v by it.
func (vm *VM) failOperand(at *site, action string, v Value) {
	if at == nil || at.label.kind == "" {
		vm.fail(at, "attempt to %s a %s value", action, typeName(v))
	}
	vm.fail(at, "attempt to %s %s '%s' (a %s value)", action, at.label.kind, at.label.name, typeName(v))
}

// textLength returns the length of a string, and 0 for other values.
func textLength(v Value) int {
	s, _ := v.(string)
	return len(s)
}

// metamethod returns v's metamethod for an event such as "__add", or nil if it has none.
func metamethod(v Value, event string) Value {
	if t, ok := v.(*Table); ok && t.meta != nil {
		return t.meta.Get(event)
	}
	return nil
}

// handler returns the metamethod for a binary event: that of a, or else that of b, or nil.
func handler(a, b Value, event string) Value {
	if f := metamethod(a, event); f != nil {
		return f
	}
	return metamethod(b, event)
}

// negation returns the expression -e.
func (p *parser) negation(e expression, line int) expression {
	if f, ok := e.value.(float64); ok {
		return constant(number(-f))
	}
	op := operator{at: p.site(line), labels: []label{e.label, e.label}, event: "__unm", compute: func(a, _ float64) float64 { return -a }}
	get := e.eval
	return p.node(evaluated(func(f *frame) Value {
		f.vm.Supplement(1)
		v := get(f)
		return op.apply(f.vm, v, v)
	}), e)
}

// length returns the expression #e.
func (p *parser) length(e expression, line int) expression {
	at := p.site(line)
	at.label = e.label
	get := e.eval
	return p.node(evaluated(func(f *frame) Value {
		f.vm.Supplement(1)
		v := get(f)
		switch v := v.(type) {
		case string:
			return f.vm.number(float64(len(v)))
		case *Table:
			return f.vm.number(float64(len(v.array)))
		}
		f.vm.failOperand(at, "get length of", v)
		return nil
	}), e)
}

// equal evaluates Lua's a == b, including the metamethod __eq.
func (vm *VM) equal(a, b Value) bool {
	switch x := a.(type) {
	case string:
		y, ok := b.(string)
		if !ok || len(x) != len(y) {
			return false
		}
		vm.Charge(len(x) / 64)
		vm.Surcharge(len(x) / 64)
		return x == y
	case *Table:
		y, ok := b.(*Table)
		if !ok || x == y || x.meta == nil || y.meta == nil {
			return ok && x == y
		}
		if f := x.meta.Get("__eq"); f != nil && f == y.meta.Get("__eq") {
			return isTruthy(first(vm.callMetamethod(f, nil, a, b)))
		}
		return false
	}
	return a == b
}

// less evaluates Lua's a < b, including the metamethod __lt.
func (vm *VM) less(a, b Value, at *site) bool {
	switch x := a.(type) {
	case float64:
		if y, ok := b.(float64); ok {
			return x < y
		}
	case string:
		if y, ok := b.(string); ok {
			vm.Charge(min(len(x), len(y)) / 64)
			vm.Surcharge(min(len(x), len(y)) / 64)
			return x < y
		}
	}
	result, ok := vm.compare(a, b, "__lt")
	if !ok {
		vm.failOrder(a, b, at)
	}
	return result
}

// lessOrEqual evaluates Lua's a <= b. For tables without the metamethod __le, it falls back on "not (b < a)".
func (vm *VM) lessOrEqual(a, b Value, at *site) bool {
	switch x := a.(type) {
	case float64:
		if y, ok := b.(float64); ok {
			return x <= y
		}
	case string:
		if y, ok := b.(string); ok {
			vm.Charge(min(len(x), len(y)) / 64)
			vm.Surcharge(min(len(x), len(y)) / 64)
			return x <= y
		}
	}
	if result, ok := vm.compare(a, b, "__le"); ok {
		return result
	}
	result, ok := vm.compare(b, a, "__lt")
	if !ok {
		vm.failOrder(a, b, at)
	}
	return !result
}

// compare calls the comparison metamethod for event, "__lt" or "__le". ok is false unless a and b have the same such
// metamethod.
func (vm *VM) compare(a, b Value, event string) (result, ok bool) {
	f := metamethod(a, event)
	if f == nil || f != metamethod(b, event) {
		return false, false
	}
	return isTruthy(first(vm.callMetamethod(f, nil, a, b))), true
}

func (vm *VM) failOrder(a, b Value, at *site) {
	if typeName(a) == typeName(b) {
		vm.fail(at, "attempt to compare two %s values", typeName(a))
	}
	vm.fail(at, "attempt to compare %s with %s", typeName(a), typeName(b))
}

// concatenation is a compiled expression a .. b .. c with any number of parts. It is evaluated as one node, so that
// each string is copied only once.
type concatenation struct {
	parts []operand
	op    operator
}

func (p *parser) concatenation(left, right expression, op operator) expression {
	c := right.concatenated
	if c == nil {
		c = &concatenation{parts: []operand{right.operand}, op: operator{labels: []label{right.label}}}
	}
	c.parts = slices.Insert(c.parts, 0, left.operand)
	c.op.labels, c.op.at = slices.Insert(c.op.labels, 0, left.label), op.at
	e := evaluated(c.eval)
	e.concatenated = c
	return p.node(e, left, right)
}

func (c *concatenation) eval(f *frame) Value {
	free := f.vm.locals
	values := f.vm.newLocals(len(c.parts))
	for i := range c.parts {
		values[i] = c.parts[i].eval(f)
	}
	result := f.vm.concat(values, &c.op)
	f.vm.locals = free
	return result
}

// concat concatenates strings and numbers. If any value has another type, it concatenates pairwise from right to left,
// using the metamethod __concat.
func (vm *VM) concat(values []Value, op *operator) Value {
	length := 0
	var texts [8]string
	list := texts[:0]
	for _, v := range values {
		text, ok := vm.text(v)
		if !ok {
			return vm.concatPairs(values, op)
		}
		length += len(text)
		list = append(list, text)
	}
	vm.Allocate(length + 16*len(list))
	vm.Supplement(4 + 2*len(list))
	return pieces.Join(list, "")
}

func (vm *VM) concatPairs(values []Value, op *operator) Value {
	vm.Supplement(15 * len(values))
	values = append([]Value(nil), values...) // copy the operands, because a metamethod may reuse the slice's memory
	b := values[len(values)-1]
	for i := len(values) - 2; i >= 0; i-- {
		a := values[i]
		x, ok := vm.text(a)
		y, ok2 := vm.text(b)
		if ok && ok2 {
			vm.Allocate(len(x) + len(y))
			b = pieces.Join([]string{x, y}, "")
			continue
		}
		handler := handler(a, b, "__concat")
		if handler == nil {
			if !ok {
				op.fail(vm, "concatenate", a, i)
			}
			op.fail(vm, "concatenate", b, len(values)-1)
		}
		b = first(vm.callMetamethod(handler, op.at, a, b))
	}
	return b
}
