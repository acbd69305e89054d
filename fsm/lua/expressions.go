package lua

// expression is a compiled expression, with what the parser knows about it. Only its closures outlive the parsing.
type expression struct {
	operand
	label label
	value Value // the value if the expression is a constant other than nil; otherwise nil
	depth int   // height of the expression's syntax tree; 0 for a leaf

	variable    reference // where the variable is stored; valid only if isVariable
	isVariable  bool
	object, key func(f *frame) Value // closures that evaluate the object and the key of an expression object[key]; otherwise nil
	at          *site

	concatenated *concatenation // set if the expression is a concatenation, so that a..b..c becomes one node
}

// operand is the run-time part of an expression: the closure that evaluates it in a frame.
type operand struct {
	eval func(f *frame) Value
	call *callExpression // the call, if the expression is one; otherwise nil
	dots bool            // the expression is "..."
}

// multiple reports whether the expression can yield any number of values, as a call or "..." does.
func (o *operand) multiple() bool { return o.call != nil || o.dots }

// all evaluates a call or "...", and returns all its values. The next function call in the script may overwrite them.
func (o *operand) all(f *frame) []Value {
	if o.dots {
		return f.varargs
	}
	return o.call.run(f)
}

func evaluated(eval func(f *frame) Value) expression { return expression{operand: operand{eval: eval}} }

func constant(v Value) expression {
	e := evaluated(func(*frame) Value { return v })
	e.value = v
	return e
}

// maxList is the most expressions that a comma-separated list may have, such as a call's arguments. Lua 5.1 has a
// similar limit.
const maxList = 250

// list parses a comma-separated list of expressions. depth is the greatest expression.depth among them.
func (p *parser) list() (list []operand, depth int) {
	for more := true; more; more = p.accept(",") {
		if len(list) == maxList {
			p.fail("function or expression too complex")
		}
		e := p.expression()
		list, depth = append(list, e.operand), max(depth, e.depth)
	}
	return list, depth
}

func (p *parser) expression() expression { return p.operation(0) }

// operators maps each binary operator to its left and right priority. The right priority is the lower one if the
// operator is right-associative.
var operators = map[string][2]int{
	"or": {1, 1}, "and": {2, 2},
	"<": {3, 3}, ">": {3, 3}, "<=": {3, 3}, ">=": {3, 3}, "~=": {3, 3}, "==": {3, 3},
	"..": {5, 4}, "+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7}, "^": {10, 9},
}

const unaryPriority = 8

// operation parses an expression whose operators have a higher priority than limit.
func (p *parser) operation(limit int) expression {
	p.enter()
	line := p.token.line
	var left expression
	switch {
	case p.accept("not"):
		inner := p.operation(unaryPriority)
		get := inner.eval
		left = p.node(evaluated(func(f *frame) Value { return !isTruthy(get(f)) }), inner)
	case p.accept("-"):
		left = p.negation(p.operation(unaryPriority), line)
	case p.accept("#"):
		left = p.length(p.operation(unaryPriority), line)
	default:
		left = p.simple()
	}
	for p.token.kind == symbol {
		operator, line := p.token.text, p.token.line
		priority, ok := operators[operator]
		if !ok || priority[0] <= limit {
			break
		}
		p.advance()
		right := p.operation(priority[1])
		left = p.binary(operator, left, right, line)
	}
	p.leave()
	return left
}

// predictedDepth is roughly the depth of nested calls beyond which a processor mispredicts their returns. Deeper
// expressions cost the script extra steps.
const predictedDepth = 32

// node finishes compiling the expression e, given its subexpressions. It computes e's depth, and adds one step for e to
// what a run of the current block costs the script.
func (p *parser) node(e expression, parts ...expression) expression {
	for _, part := range parts {
		e.depth = max(e.depth, part.depth+1)
	}
	p.count(e.depth)
	if eval := e.eval; e.depth > 0 && e.depth%predictedDepth == 0 {
		e.eval = func(f *frame) Value {
			f.vm.Supplement(2 * predictedDepth)
			return eval(f)
		}
	}
	return e
}

func (p *parser) simple() expression {
	line := p.token.line
	switch {
	case p.token.kind == numberToken, p.token.kind == stringToken:
		value := p.token.value
		p.advance()
		return p.node(constant(value))
	case p.accept("nil"):
		return p.node(evaluated(func(*frame) Value { return nil }))
	case p.accept("true"):
		return p.node(constant(true))
	case p.accept("false"):
		return p.node(constant(false))
	case p.is("..."):
		if !p.fn.vararg {
			p.fail("cannot use '...' outside a vararg function")
		}
		p.advance()
		p.fn.dots = true
		return p.node(expression{operand: operand{dots: true, eval: func(f *frame) Value { return first(f.varargs) }}})
	case p.is("{"):
		return p.table()
	case p.accept("function"):
		return p.function(line, false)
	}
	return p.suffixed()
}

// suffixed parses a name or a parenthesized expression, followed by any field accesses and calls.
func (p *parser) suffixed() expression {
	line := p.token.line
	var e expression
	switch {
	case p.token.kind == nameToken:
		e = p.variable(p.name())
	case p.accept("("):
		inner := p.expression()
		p.expectClosing(")", "(", line)
		e = expression{operand: operand{eval: inner.eval}, value: inner.value, label: inner.label, depth: inner.depth}
	default:
		p.fail("unexpected symbol")
	}
	for {
		line = p.token.line
		switch {
		case p.accept("."):
			e = p.field(e, constant(p.name()), line)
		case p.accept("["):
			key := p.expression()
			p.expect("]")
			e = p.field(e, key, line)
		case p.accept(":"):
			e = p.callOf(e, p.name(), line)
		case p.is("("), p.is("{"), p.token.kind == stringToken:
			e = p.callOf(e, "", line)
		default:
			return e
		}
	}
}

// reference locates a variable at run time:
//
//   - For a local variable, slot is its index in frame.locals.
//   - For an upvalue, slot is -1, and upvalue is its index in frame.cells.
//   - For a global variable, only global is set. It is the source position for the error that an assignment raises.
type reference struct {
	slot, upvalue int
	global        *site
}

// variable returns the expression for the variable with the given name: a local variable, an upvalue, or else a global.
func (p *parser) variable(name string) (e expression) {
	if p.visible[name] == 0 {
		return p.node(p.global(name))
	}
	local, upvalue := p.find(p.fn, name)
	switch {
	case local != nil:
		slot := local.slot
		e = evaluated(func(f *frame) Value {
			v := f.locals[slot]
			if c, ok := v.(*cell); ok {
				return c.value
			}
			return v
		})
		e.isVariable, e.label, e.variable = true, label{"local", name}, reference{slot: slot}
	case upvalue >= 0:
		e = evaluated(func(f *frame) Value { return f.cells[upvalue].value })
		e.isVariable, e.label, e.variable = true, label{"upvalue", name}, reference{slot: -1, upvalue: upvalue}
	default:
		e = p.global(name)
	}
	return p.node(e)
}

// set assigns v to the variable. Assigning to a global variable raises an error.
func (r reference) set(f *frame, v Value) {
	switch {
	case r.global != nil:
		f.vm.fail(r.global, errReadOnly)
	case r.slot >= 0:
		f.assign(r.slot, v)
	default:
		c := f.cells[r.upvalue]
		c.value = v
		if c.inLibrary {
			f.vm.wroteLibrary = true
		}
	}
}

// global returns the expression for a global variable. Scripts cannot change globals, so most compile to constants. In
// a library for FUNCTION LOAD, globals are checked at run time instead, because the library's top-level code sees fewer
// globals than its functions do.
func (p *parser) global(name string) (e expression) {
	at := p.site(p.token.line)
	switch v := p.env.globals.Get(name); {
	case v != nil && p.env.loading == nil:
		e = constant(v)
	case v != nil:
		e = evaluated(func(f *frame) Value {
			if f.vm.loading {
				return f.vm.global(name, at)
			}
			return v
		})
	default:
		e = evaluated(func(f *frame) Value { return f.vm.global(name, at) })
	}
	e.isVariable, e.label, e.variable = true, label{"global", name}, reference{global: at}
	return e
}

// function parses the parameters and the body of a function. A method gets the implicit first parameter self.
func (p *parser) function(line int, method bool) expression {
	p.functions++
	p.fn = &scope{function: &function{number: p.functions}, outer: p.fn, line: line, level: p.level}
	nodes, code := p.nodes, p.fn.function
	if method {
		p.declare("self")
	}
	p.parameters()
	code.params = len(p.fn.variables)
	arg := &variable{}
	if code.vararg { // as in Lua 5.1, a vararg function also has its extra arguments in the table "arg"
		arg = p.declare("arg")
	}
	params := p.fn.variables
	code.body = p.block()
	p.expectClosing("end", "function", line)
	if arg.used && !p.fn.dots {
		code.arg = arg.slot + 1
	}
	for _, v := range params {
		if v.boxed {
			code.boxed = append(code.boxed, v.slot)
		}
	}
	code.body.steps += 2 * len(code.boxed)
	p.hide(0)
	p.fn, p.nodes = p.fn.outer, nodes
	return p.node(evaluated(func(f *frame) Value { return f.closure(code) }))
}

func (p *parser) parameters() {
	p.expect("(")
	for more := !p.is(")"); more; more = p.accept(",") {
		if p.accept("...") {
			p.fn.vararg = true
			break
		}
		if p.token.kind != nameToken {
			p.fail("<name> or '...' expected")
		}
		p.declare(p.name())
	}
	p.expect(")")
}

// closure creates a Lua function from code, and captures its upvalues from the frame f.
func (f *frame) closure(code *function) Value {
	f.vm.Charge(10)
	f.vm.Allocate(96 + 8*len(code.upvalues))
	f.vm.hold(len(code.upvalues))
	fn := &Function{code: code, cells: make([]*cell, len(code.upvalues)), id: f.vm.newID()}
	for i, from := range code.upvalues {
		if from.local {
			fn.cells[i] = f.locals[from.index].(*cell)
		} else {
			fn.cells[i] = f.cells[from.index]
		}
	}
	return fn
}

// constructor is a compiled table constructor, such as {1, 2, x = 3}. Items without a key get the indexes 1, 2, 3, ...
type constructor struct {
	items  []item
	listed int  // number of items without a key
	mixed  bool // some key is not a string constant, so it may collide with an item's implicit index
	at     *site
}

type item struct {
	key   func(f *frame) Value // evaluates the item's key; nil for an item that gets the next index
	value operand
}

func (p *parser) table() expression {
	line := p.token.line
	c := &constructor{at: p.site(line)}
	e := evaluated(c.eval)
	p.expect("{")
	for !p.is("}") {
		key, keyed := p.itemKey()
		value := p.expression()
		i := item{value: value.operand}
		if keyed {
			i.key = key.eval
			c.mixed = c.mixed || !isString(key.value)
		} else {
			c.listed++
		}
		e.depth = max(e.depth, key.depth+1, value.depth+1)
		c.items = append(c.items, i)
		if !p.accept(",") && !p.accept(";") {
			break
		}
	}
	p.expectClosing("}", "{", line)
	return p.node(e)
}

// itemKey parses "name =" or "[key] =" at the start of an item in a table constructor. ok is false if the item has no
// key.
func (p *parser) itemKey() (key expression, ok bool) {
	switch {
	case p.token.kind == nameToken && p.following("="):
		key = constant(p.name())
	case p.accept("["):
		key = p.expression()
		p.expect("]")
	default:
		return key, false
	}
	p.expect("=")
	return key, true
}

func isString(v Value) bool { _, ok := v.(string); return ok }

func (c *constructor) eval(f *frame) Value {
	vm := f.vm
	t := vm.NewTable(0, len(c.items)-c.listed)
	vm.Allocate(16 * c.listed)
	list := make([]Value, 0, c.listed)
	for i := range c.items {
		item := &c.items[i]
		switch {
		case item.key != nil:
			key := item.key(f)
			vm.set(t, key, item.value.eval(f), c.at)
		case i == len(c.items)-1 && item.value.multiple():
			results := item.value.all(f)
			vm.Allocate(16 * len(results))
			vm.Supplement(4 * len(results))
			list = append(list, results...)
		default:
			list = append(list, item.value.eval(f))
		}
	}
	for _, v := range list {
		vm.holdValue(v)
	}
	if !c.mixed {
		t.array = list
		t.trim()
		return t
	}
	for i, v := range list {
		if t.put(float64(i+1), v) == newEntry {
			vm.Supplement(30)
		}
		vm.Supplement(3 + searchSteps(t))
	}
	vm.chargeIndex(t)
	return t
}

// following reports whether the token after the current one is the given keyword or operator.
func (p *parser) following(text string) bool {
	if p.ahead.text == "" {
		p.ahead = p.lexer.next()
	}
	return p.ahead.kind == symbol && p.ahead.text == text
}
