package lua

import (
	"errors"
	"fmt"
	"strings"
)

// parser compiles a script to Go closures that call each other, one for each node of the syntax tree. There is no
// bytecode. The grammar and the error messages are those of Lua 5.1.
type parser struct {
	lexer
	token   token // the current token
	ahead   token // the token after the current one, if it has been read ahead
	last    int   // line of the previous token
	env     *Environment
	chunk   string // the script's name in run-time errors
	fn      *scope
	nodes   int            // nodes counts the syntax nodes in the current block, without nested blocks. It becomes block.steps.
	level   int            // current nesting depth of blocks and expressions
	visible map[string]int // number of local variables in scope with each name, in all enclosing functions

	functions int      // the number of functions so far
	compared  []string // see Program.Compared; only for function libraries
}

// Limits of the parser. All are those of Lua 5.1, except maxDepth.
const (
	maxNesting   = 200 // deepest nesting of blocks and expressions
	maxVariables = 200 // most local variables in scope at once in one function
	maxUpvalues  = 60  // most variables that a function may capture from enclosing functions

	// maxDepth bounds the height of an expression's syntax tree. A chain like a + b + c + ... is parsed in a loop, so
	// maxNesting does not limit it, but it is evaluated recursively.
	maxDepth = 5000
)

// function is the compiled code of a Lua function, which all closures (Function) created from it share.
type function struct {
	params   int
	vararg   bool
	arg      int       // 1 plus the slot of the implicit variable "arg"; 0 if the function does not use it
	size     int       // number of slots for local variables, including the parameters
	boxed    []int     // slots of the parameters that inner functions capture, which each call moves to cells
	upvalues []capture // where a new closure finds each of its upvalues
	body     *block
	depth    int // estimated Go stack frames for the function's deepest node: see VM.enter

	number   int      // tells the functions of one source apart; 0 for the main function
	compared []string // see Program.Compared; only in the main function
}

// capture says where a new closure finds one of its upvalues in the frame of the enclosing function.
type capture struct {
	local bool // index is a slot in frame.locals if true, and an index in frame.cells if false
	index int
}

// scope is the parser's state for a function that it is compiling.
type scope struct {
	*function
	outer     *scope
	line      int         // line at which the function begins; 0 for the script's main function
	level     int         // parser.level at the start of the function
	variables []*variable // the function's local variables that are currently in scope
	names     []string    // names of the function's upvalues, in the order of function.upvalues
	loops     int         // number of loops around the current statement
	dots      bool        // the function's body uses "..."
}

type variable struct {
	name  string
	slot  int
	boxed bool // an inner function captures the variable, so it is stored in a cell
	used  bool
}

// block is a compiled sequence of statements, with the number of steps that each entry into it deducts from the
// script's step budget.
type block struct {
	statements []statement
	steps      int
}

// statement is a compiled statement: it executes in frame f, and returns how control continues.
type statement func(f *frame) flow

// flow says how control continues after a statement.
type flow uint8

const (
	proceed flow = iota
	leaveLoop
	leaveFunction // a return statement has put the results in frame.results
	tailCall      // a tail call has set frame.next and its arguments: see VM.run
)

func (b *block) run(f *frame) flow {
	f.vm.Charge(b.steps)
	for _, s := range b.statements {
		if flow := s(f); flow != proceed {
			return flow
		}
	}
	return proceed
}

// compile compiles source, and returns its main function. name is the chunk name for error messages: see chunkName.
func (e *Environment) compile(source, name string) (main *function, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case syntaxError:
			err = errors.New(string(p))
		default:
			panic(p) // a panic that is not a syntaxError is a bug in the parser
		}
	}()
	p := &parser{lexer: lexer{chunk: chunkName(name, 80), source: source, line: 1}, env: e, visible: map[string]int{}, chunk: chunkName(name, 60)}
	p.fn = &scope{function: &function{vararg: true}}
	p.advance()
	p.fn.body = p.block()
	if p.token.kind != endToken {
		p.expected("<eof>")
	}
	p.fn.compared = p.compared
	return p.fn.function, nil
}

func (p *parser) advance() {
	p.last = p.token.line
	if p.ahead.text != "" {
		p.token, p.ahead = p.ahead, token{}
		return
	}
	p.token = p.lexer.next()
}

// is reports whether the current token is the given keyword or operator.
func (p *parser) is(text string) bool { return p.token.kind == symbol && p.token.text == text }

// accept consumes the current token if it is the given keyword or operator, and reports whether it was.
func (p *parser) accept(text string) bool {
	if !p.is(text) {
		return false
	}
	p.advance()
	return true
}

func (p *parser) fail(message string) { p.lexer.fail(p.lexer.line, message, p.token.text) }

func (p *parser) expected(text string) { p.fail("'" + text + "' expected") }

func (p *parser) expect(text string) {
	if !p.accept(text) {
		p.expected(text)
	}
}

// expectClosing consumes the closing token text, such as "end". If that token is missing, the error also names the
// matching opening token and its line, unless that line is the current one.
func (p *parser) expectClosing(text, opening string, line int) {
	if !p.accept(text) {
		if line == p.lexer.line {
			p.expected(text)
		}
		p.fail(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", text, opening, line))
	}
}

func (p *parser) name() string {
	if p.token.kind != nameToken {
		p.expected("<name>")
	}
	name := p.token.text
	p.advance()
	return name
}

// enter begins a nested block or expression. leave must be called at its end.
func (p *parser) enter() {
	p.level++
	if p.level > maxNesting {
		p.tooDeep()
	}
}

func (p *parser) leave() { p.level-- }

func (p *parser) tooDeep() { p.lexer.fail(p.lexer.line, "chunk has too many syntax levels", "") }

// count adds a syntax node to the cost of the current block, and updates the function's stack estimate. depth is the
// height of the node's syntax tree.
func (p *parser) count(depth int) {
	p.nodes++
	if depth > maxDepth {
		p.tooDeep()
	}
	p.fn.depth = max(p.fn.depth, depth+4*(p.level-p.fn.level)) // each enclosing block counts as four Go stack frames
}

// site returns the source position, for run-time error messages, of a line of the script that is being compiled.
func (p *parser) site(line int) *site { return &site{chunk: &p.chunk, line: line} }

// declare brings a new local variable into scope. Callers parse its initializer first, because a variable is not in
// scope there.
func (p *parser) declare(name string) *variable {
	if len(p.fn.variables) == maxVariables {
		p.tooMany(maxVariables, "local variables")
	}
	v := &variable{name: name, slot: len(p.fn.variables)}
	p.fn.variables = append(p.fn.variables, v)
	p.visible[name]++
	p.fn.size = max(p.fn.size, len(p.fn.variables))
	return v
}

// hide ends the scope of all local variables of the current function except the first n.
func (p *parser) hide(n int) {
	for _, v := range p.fn.variables[n:] {
		p.visible[v.name]--
	}
	p.fn.variables = p.fn.variables[:n]
}

func (p *parser) tooMany(limit int, what string) {
	where := "main function"
	if p.fn.line > 0 {
		where = fmt.Sprintf("function at line %d", p.fn.line)
	}
	p.lexer.fail(p.lexer.line, fmt.Sprintf("%s has more than %d %s", where, limit, what), "")
}

// find resolves a name in the scope s of a function. For a local variable it returns the variable. For a variable of an
// enclosing function it returns nil and the index of the upvalue, which it adds to the function if necessary. For a
// global name it returns nil and -1.
func (p *parser) find(s *scope, name string) (local *variable, shared int) {
	for i := len(s.variables) - 1; i >= 0; i-- {
		local = s.variables[i]
		if local.name == name {
			local.used = true
			return local, -1
		}
	}
	for i, known := range s.names {
		if known == name {
			return nil, i
		}
	}
	if s.outer == nil {
		return nil, -1
	}
	local, index := p.find(s.outer, name)
	if local == nil && index < 0 {
		return nil, -1
	}
	from := capture{index: index}
	if local != nil {
		local.boxed = true
		from = capture{local: true, index: local.slot}
	}
	if len(s.upvalues) == maxUpvalues {
		p.tooMany(maxUpvalues, "upvalues")
	}
	s.names, s.upvalues = append(s.names, name), append(s.upvalues, from)
	return nil, len(s.upvalues) - 1
}

// block parses statements up to the keyword that closes the block, and then ends the scope of the block's variables.
func (p *parser) block() *block {
	visible := len(p.fn.variables)
	b := p.openBlock()
	p.hide(visible)
	return b
}

// openBlock parses a block like parser.block, but leaves its variables in scope, as the condition of repeat-until
// needs.
func (p *parser) openBlock() *block {
	p.enter()
	b, outer := &block{}, p.nodes
	p.nodes = 1
	for last := false; !last && !p.atEnd(); p.accept(";") {
		p.nodes++
		last = p.is("return") || p.is("break")
		b.statements = append(b.statements, p.statement())
	}
	b.steps, p.nodes = p.nodes, outer
	p.leave()
	return b
}

// atEnd reports whether the current token closes a block.
func (p *parser) atEnd() bool {
	return p.token.kind == endToken || p.is("end") || p.is("else") || p.is("elseif") || p.is("until")
}

// chunkName formats a chunk's name for error messages, in fewer than size bytes. As in Lua, "=x" and "@x" stand for the
// name x; any other name is the source itself, and is shown as [string "..."].
func chunkName(name string, size int) string {
	switch {
	case strings.HasPrefix(name, "="):
		return name[1:min(len(name), size)]
	case strings.HasPrefix(name, "@"):
		name, size = name[1:], size-len(" '...' ")-1
		if len(name) > size {
			return "..." + name[len(name)-size:]
		}
		return name
	}
	line := name[:min(len(name), size-len(` [string "..."] `)-1)]
	if end := strings.IndexAny(line, "\n\r"); end >= 0 {
		line = line[:end]
	}
	if len(line) < len(name) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
