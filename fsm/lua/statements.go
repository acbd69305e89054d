package lua

// statement parses one statement.
func (p *parser) statement() statement {
	line := p.token.line
	switch {
	case p.accept("if"):
		return p.ifStatement(line)
	case p.accept("while"):
		return p.whileStatement(line)
	case p.accept("do"):
		body := p.block()
		p.expectClosing("end", "do", line)
		return body.run
	case p.accept("for"):
		return p.forStatement(line)
	case p.accept("repeat"):
		return p.repeatStatement(line)
	case p.accept("function"):
		return p.functionStatement(line)
	case p.accept("local"):
		if p.accept("function") {
			return p.localFunction(line)
		}
		return p.localStatement()
	case p.accept("return"):
		return p.returnStatement(line)
	case p.accept("break"):
		if p.fn.loops == 0 {
			p.fail("no loop to break")
		}
		return func(*frame) flow { return leaveLoop }
	}
	return p.expressionStatement()
}

func (p *parser) ifStatement(line int) statement {
	type branch struct {
		condition func(f *frame) Value
		body      *block
	}
	var branches []branch
	for more := true; more; more = p.accept("elseif") {
		condition := p.expression()
		p.expect("then")
		branches = append(branches, branch{condition.eval, p.block()})
	}
	otherwise := &block{}
	if p.accept("else") {
		otherwise = p.block()
	}
	p.expectClosing("end", "if", line)
	return func(f *frame) flow {
		for i := range branches {
			if isTruthy(branches[i].condition(f)) {
				return branches[i].body.run(f)
			}
		}
		return otherwise.run(f)
	}
}

// loop parses the body of a loop by calling parse, with "break" allowed inside.
func (p *parser) loop(parse func() *block) *block {
	p.fn.loops++
	body := parse()
	p.fn.loops--
	return body
}

// repeated parses the condition of a while or repeat loop, and adds its cost to *steps, so that every iteration deducts
// that cost from the script's instruction budget.
func (p *parser) repeated(steps *int) func(f *frame) Value {
	before := p.nodes
	condition := p.expression()
	*steps += p.nodes - before
	return condition.eval
}

func (p *parser) whileStatement(line int) statement {
	steps := 0
	condition := p.repeated(&steps)
	p.expect("do")
	body := p.loop(p.block)
	body.steps += steps
	p.expectClosing("end", "while", line)
	return func(f *frame) flow {
		for isTruthy(condition(f)) {
			flow := body.run(f)
			if flow == leaveLoop {
				break
			}
			if flow != proceed {
				return flow
			}
		}
		return proceed
	}
}

// repeatStatement parses a repeat-until loop, whose condition can see the local variables of its body.
func (p *parser) repeatStatement(line int) statement {
	visible := len(p.fn.variables)
	body := p.loop(p.openBlock)
	p.expectClosing("until", "repeat", line)
	condition := p.repeated(&body.steps)
	p.hide(visible)
	return func(f *frame) flow {
		for {
			flow := body.run(f)
			if flow == leaveLoop {
				return proceed
			}
			if flow != proceed {
				return flow
			}
			if isTruthy(condition(f)) {
				return proceed
			}
		}
	}
}

func (p *parser) forStatement(line int) statement {
	visible := len(p.fn.variables)
	first := p.name()
	var s statement
	switch {
	case p.accept("="):
		s = p.numericFor(first, line)
	case p.is(","), p.is("in"):
		s = p.genericFor(first, line)
	default:
		p.fail("'=' or 'in' expected")
	}
	p.hide(visible)
	return s
}

// forBody parses "do ... end" of a for loop, with loop variables of the given names in scope.
func (p *parser) forBody(names []string, line int) (variables []*variable, body *block) {
	p.expect("do")
	for _, name := range names {
		variables = append(variables, p.declare(name))
	}
	body = p.loop(p.block)
	body.steps += 1 + len(names)
	p.expectClosing("end", "for", line)
	return variables, body
}

func (p *parser) numericFor(name string, line int) statement {
	bounds := []func(f *frame) Value{p.expression().eval}
	p.expect(",")
	bounds = append(bounds, p.expression().eval)
	if p.accept(",") {
		bounds = append(bounds, p.expression().eval)
	}
	at := p.site(line)
	variables, body := p.forBody([]string{name}, line)
	counter := variables[0]
	return func(f *frame) flow {
		values := [3]float64{2: 1}
		for i, what := range []string{"initial value", "limit", "step"}[:len(bounds)] {
			bound, ok := bounds[i](f), false
			f.vm.Charge(textLength(bound) / 2)
			f.vm.Surcharge(textLength(bound) / 2)
			f.vm.Supplement(10 * min(textLength(bound), 1))
			values[i], ok = f.vm.toNumber(bound)
			if !ok {
				f.vm.fail(at, "'for' %s must be a number", what)
			}
		}
		limit, step := values[1], values[2]
		for i := values[0]; step > 0 && i <= limit || step <= 0 && limit <= i; i += step {
			if counter.used || counter.boxed {
				f.declare(counter, f.vm.number(i))
			}
			flow := body.run(f)
			if flow == leaveLoop {
				break
			}
			if flow != proceed {
				return flow
			}
		}
		return proceed
	}
}

func (p *parser) genericFor(name string, line int) statement {
	names := []string{name}
	for p.accept(",") {
		names = append(names, p.name())
	}
	p.expect("in")
	values, _ := p.list()
	at := p.site(line)
	at.label = label{"local", "(for generator)"}
	variables, body := p.forBody(names, line)
	return func(f *frame) flow {
		var control [3]Value // the iterator function, its state, and the previous key
		f.evaluate(values, control[:])
		f.vm.Supplement(4)
		var p position
		for {
			results := f.vm.iterate(control[:], &p, at)
			key := first(results)
			if key == nil {
				return proceed
			}
			for i, v := range variables {
				if i < len(results) {
					f.declare(v, results[i])
				} else {
					f.declare(v, nil)
				}
			}
			control[2] = key
			flow := body.run(f)
			if flow == leaveLoop {
				return proceed
			}
			if flow != proceed {
				return flow
			}
		}
	}
}

// iterate runs one step of a generic for loop: it calls the iterator function control[0] with the state and the
// previous key. For the built-in next it takes a fast path, in which p remembers the position in the table.
func (vm *VM) iterate(control []Value, p *position, at *site) []Value {
	if _, ok := control[0].(*Function); !ok {
		// Keep only the source position, so that the error for an iterator that is not a function names no variable.
		at = &site{chunk: at.chunk, line: at.line}
	}
	if t, ok := control[1].(*Table); ok && control[0] == Value(nextKey) {
		p.key = control[2]
		return vm.nextEntry(t, p)
	}
	return vm.call(control[0], control[1:], at)
}

func (p *parser) localFunction(line int) statement {
	v := p.declare(p.name())
	create := p.function(line, false).eval
	return func(f *frame) flow {
		f.declare(v, nil) // declared before the closure is created, so that the function can call itself
		f.assign(v.slot, create(f))
		return proceed
	}
}

func (p *parser) functionStatement(line int) statement {
	target := p.variable(p.name())
	for p.is(".") || p.is(":") {
		method := p.is(":")
		p.advance()
		target = p.field(target, constant(p.name()), line)
		if method {
			return assignment(target, p.function(line, true).eval)
		}
	}
	return assignment(target, p.function(line, false).eval)
}

func (p *parser) localStatement() statement {
	names := []string{p.name()}
	for p.accept(",") {
		names = append(names, p.name())
	}
	var values []operand
	if p.accept("=") {
		values, _ = p.list()
	}
	variables := make([]*variable, len(names))
	for i, name := range names {
		variables[i] = p.declare(name)
	}
	if len(variables) == 1 && len(values) == 1 {
		v, get := variables[0], values[0].eval
		return func(f *frame) flow {
			f.declare(v, get(f))
			return proceed
		}
	}
	return func(f *frame) flow {
		f.vm.Supplement(len(variables) - min(len(values), len(variables)))
		free := f.vm.locals
		results := f.vm.newLocals(len(variables))
		f.evaluate(values, results)
		for i, v := range variables {
			f.declare(v, results[i])
		}
		f.vm.locals = free
		return proceed
	}
}

func (p *parser) returnStatement(line int) statement {
	if p.atEnd() || p.is(";") {
		return func(f *frame) flow {
			f.results = nil
			return leaveFunction
		}
	}
	values, _ := p.list()
	switch only := values[0]; {
	case len(values) == 1 && only.call != nil:
		return only.call.tail
	case len(values) == 1 && !only.dots:
		get := only.eval
		return func(f *frame) flow {
			f.results = f.vm.one(get(f))
			return leaveFunction
		}
	}
	return func(f *frame) flow {
		f.results = f.evaluateAll(values, 0, 0)
		return leaveFunction
	}
}

// expressionStatement parses a call or an assignment.
func (p *parser) expressionStatement() statement {
	e := p.suffixed()
	if call := e.call; call != nil {
		call.at.discards = true
		return func(f *frame) flow {
			call.run(f)
			return proceed
		}
	}
	targets := []expression{e}
	for {
		if last := targets[len(targets)-1]; !last.isVariable && last.object == nil {
			p.fail("syntax error")
		}
		if !p.accept(",") {
			break
		}
		targets = append(targets, p.suffixed())
	}
	p.expect("=")
	values, _ := p.list()
	if len(targets) == 1 && len(values) == 1 {
		return assignment(targets[0], values[0].eval)
	}
	return assignments(targets, values)
}
