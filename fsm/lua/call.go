package lua

// callExpression is a compiled function call or method call in a script.
type callExpression struct {
	callee func(f *frame) Value // evaluates the function to call, or the object in a method call
	method Value                // name of the method in obj:name(...); nil in a plain call
	args   []operand
	at     *site
}

// callOf parses the arguments of a call, and returns the call expression. method is the method's name in
// callee:method(...), and "" if callee itself is called.
func (p *parser) callOf(callee expression, method string, line int) expression {
	c := &callExpression{callee: callee.eval, at: p.site(line)}
	depth := callee.depth
	c.at.label = callee.label
	if method != "" {
		c.method, c.at.label = method, label{"method", method}
	}
	switch {
	case p.token.kind == stringToken:
		c.args = []operand{constant(p.token.value).operand}
		p.advance()
	case p.is("{"):
		table := p.table()
		c.args, depth = []operand{table.operand}, max(depth, table.depth)
	default:
		if line := p.token.line; line != p.last {
			p.fail("ambiguous syntax (function call x new statement)")
		}
		opened := p.token.line
		if !p.accept("(") {
			p.fail("function arguments expected")
		}
		if !p.is(")") {
			args, deepest := p.list()
			c.args, depth = args, max(depth, deepest)
		}
		p.expectClosing(")", "(", opened)
	}
	e := evaluated(func(f *frame) Value { return first(c.run(f)) })
	e.call, e.depth = c, depth+1
	return p.node(e)
}

// run evaluates the arguments, calls the function and returns its results. For a Lua function without "...", the
// arguments become its first local variables without being copied.
func (c *callExpression) run(f *frame) []Value {
	vm := f.vm
	free := vm.locals
	callee, args, code := c.prepare(f)
	var results []Value
	if code != nil && !code.vararg {
		for i := len(args); i < code.params; i++ {
			vm.Supplement(i % 2)
			args = append(args, nil)
		}
		results = vm.run(callee.(*Function), args[:code.size], nil, c.at)
	} else {
		results = vm.call(callee, args, c.at)
	}
	vm.locals = free
	return results
}

// prepare evaluates the callee and the arguments. code is the callee's compiled code if it is a Lua function, and nil
// otherwise. If code is set, args has capacity for all of the function's local variables.
func (c *callExpression) prepare(f *frame) (callee Value, args []Value, code *function) {
	callee = c.callee(f)
	head, object := 0, callee
	if c.method != nil {
		callee, head = f.vm.index(object, c.method, c.at), 1
	}
	room := 0
	if fn, ok := callee.(*Function); ok && fn.code != nil {
		code, room = fn.code, fn.code.size
	}
	args = f.evaluateAll(c.args, head, room)
	if head > 0 {
		args[0] = object
	}
	return callee, args, code
}

// tail executes the call as the statement "return g(x)". If g is a Lua function, this is a proper tail call, which
// takes no more stack: see VM.run.
func (c *callExpression) tail(f *frame) flow {
	callee, args, code := c.prepare(f)
	if code == nil {
		f.results = f.vm.call(callee, args, c.at)
		return leaveFunction
	}
	f.vm.Allocate(16 * len(args))
	f.vm.Supplement(4)
	f.next, f.results = callee.(*Function), append([]Value(nil), args...)
	return tailCall
}

// evaluateAll evaluates a list of expressions, and expands the last one to all its values. head is the number of unset
// slots that the result begins with, for the caller to fill. room is the result's minimum capacity.
func (f *frame) evaluateAll(list []operand, head, room int) []Value {
	n := head + len(list)
	values := f.vm.newLocals(max(n, room))
	for i := range list {
		e := &list[i]
		if i < len(list)-1 || !e.multiple() {
			values[head+i] = e.eval(f)
			continue
		}
		results := e.all(f)
		n += len(results) - 1
		if n > len(values) {
			// Copy the call's results first, because they may lie in the memory that newLocals returns.
			larger := f.vm.newLocals(max(n, room))
			copy(larger[head+i:], results)
			copy(larger, values[:head+i])
			values = larger
		} else {
			copy(values[head+i:], results)
		}
	}
	return values[:n]
}

// evaluate evaluates a list of expressions into values, as an assignment does: surplus results are dropped, and missing
// ones are nil.
func (f *frame) evaluate(list []operand, values []Value) {
	for i := range list {
		e := &list[i]
		switch {
		case i >= len(values):
			e.eval(f)
		case i == len(list)-1 && e.multiple():
			copied := copy(values[i:], e.all(f))
			clear(values[i+copied:])
			return
		default:
			values[i] = e.eval(f)
		}
	}
	clear(values[min(len(list), len(values)):])
}

// call calls any callable value: a Lua function, a native function, or a table with the metamethod __call. at is the
// call site in the script, or nil if Go code is calling. The results are valid until the next call.
func (vm *VM) call(callee Value, args []Value, at *site) []Value {
	fn, ok := callee.(*Function)
	if !ok {
		fn, ok = metamethod(callee, "__call").(*Function)
		if !ok {
			vm.failOperand(at, "call", callee)
		}
		vm.Allocate(16 * len(args))
		vm.Supplement(5)
		args = append([]Value{callee}, args...)
	}
	if fn.native != nil {
		return vm.callNative(fn, args, at)
	}
	free := vm.locals
	locals, varargs := vm.parameters(fn.code, args)
	results := vm.run(fn, locals, varargs, at)
	vm.locals = free
	return results
}

// callMetamethod calls the metamethod f for an operator at the site at. It strips the operand's name from the site, so
// that errors in f show only the position.
func (vm *VM) callMetamethod(f Value, at *site, args ...Value) []Value {
	if at != nil {
		at = &site{chunk: at.chunk, line: at.line}
	}
	vm.Allocate(64)
	vm.Supplement(8)
	return vm.call(f, args, at)
}

func (vm *VM) callNative(fn *Function, args []Value, at *site) []Value {
	vm.enter(nativeLevels, at)
	vm.Surcharge(12)
	site, direct := vm.site, vm.direct
	vm.direct = at != nil
	if vm.direct {
		vm.site = at
	}
	results := fn.native(vm, args)
	vm.site, vm.direct = site, direct
	vm.levels += nativeLevels
	return results
}

// run executes the Lua function fn. locals holds the slots of its local variables, with the parameters already set. If
// the function ends in a tail call "return g(x)", run loops and executes g in the same frame.
func (vm *VM) run(fn *Function, locals, varargs []Value, at *site) []Value {
	f := vm.newFrame(at)
	free := vm.locals
	for {
		code := fn.code
		levels := callLevels + code.depth
		vm.enter(levels, at)
		if vm.exceedsCache() {
			// A miss in the model of the processor's cache costs the script steps twice: for the function, and for its
			// upvalue cells.
			vm.Charge(2 * vm.fetch(fn.id, 0))
		}
		if code.arg > 0 {
			locals[code.arg-1] = vm.argTable(varargs)
		}
		vm.Allocate(32 * len(code.boxed))
		for _, i := range code.boxed {
			locals[i] = &cell{locals[i], vm.loading}
		}
		f.locals, f.cells, f.varargs, f.results = locals, fn.cells, varargs, nil
		ended := code.body.run(f) != tailCall
		vm.levels += levels
		if ended {
			break
		}
		fn, vm.locals, f.site = f.next, free, nil
		locals, varargs = vm.parameters(fn.code, f.results)
	}
	vm.frame, f.caller, vm.frames = f.caller, vm.frames, f
	return f.results
}

// parameters allocates the local variables for a call of code, and sets its parameters from args. varargs holds the
// remaining arguments if the function takes "...".
func (vm *VM) parameters(code *function, args []Value) (locals, varargs []Value) {
	locals = vm.newLocals(code.size)
	copied := copy(locals[:code.params], args)
	clear(locals[copied:min(code.params+1, code.size)])
	if code.vararg {
		varargs = args[copied:]
	}
	return locals, varargs
}

// argTable builds the implicit variable "arg" of a vararg function: a table of its extra arguments, which is how Lua
// 5.0 exposed "...".
func (vm *VM) argTable(varargs []Value) Value {
	t := vm.NewTable(len(varargs), 1)
	t.array = append(t.array, varargs...)
	t.trim()
	vm.hold(len(varargs))
	vm.Supplement(15 + 4*len(varargs))
	t.put("n", number(float64(len(varargs))))
	return t
}

func (vm *VM) newFrame(at *site) *frame {
	f := vm.frames
	if f == nil {
		vm.Allocate(128)
		f = &frame{vm: vm}
	} else {
		vm.frames = f.caller
	}
	f.site, f.direct = at, at != nil
	if at == nil {
		f.site = vm.site
	}
	f.caller, vm.frame = vm.frame, f
	return f
}
