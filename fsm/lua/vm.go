package lua

import (
	"fmt"
	"strings"
	"sync"

	"holdfast/fsm/internal/pieces"
)

// VM runs one script and is never reused, so nothing that a script leaves behind can reach the next one. Scripts share
// only the Environment, which none can change.
type VM struct {
	// Host is the caller's state for this run, as passed to NewVM. The native functions of the library "redis" get it
	// from here.
	Host any

	env        *Environment
	loading    bool   // Load is running a function library's top-level code
	keys, args *Table // the global variables KEYS and ARGV of a script
	globals    *Table // the table _G; nil until the script uses it
	random     random
	portable   bool          // results must be bit-identical on all architectures, from cluster version 7 on: see UsePortableMath
	json       *jsonSettings // this run's cjson settings; nil until the script uses cjson

	lastLibraryID uint32 // the tables up to this id were created by Load
	wroteLibrary  bool

	limits        Limits
	surcharges    bool // the step and memory accounting of cluster version 3 (Surcharge and Free) is enabled: see SetLimits
	steps, memory int  // remaining budgets of steps and of bytes
	levels        int  // remaining budget of Go stack frames: see enter
	heap

	frame   *frame // frame of the innermost running Lua function
	frames  *frame // free list of frames for reuse, linked by frame.caller
	site    *site  // site of the innermost running call from Lua code to a native function
	direct  bool   // the running native function was called from Lua code, and not from Go
	stack   *stack
	locals  []Value   // the unused part of stack, from which newLocals allocates
	few     [3]Value  // reused buffer for the results of a function: see Results
	numbers []float64 // preallocated space for the numbers that VM.number boxes

	thrown *Error // the Lua error that is currently propagating as a panic; otherwise nil
}

// site is the position in a script of an operator or a call, for error messages.
type site struct {
	chunk *string // the name of the script in errors
	line  int
	label label // how errors name the operand or the called function

	discards bool // the site is a call that stands as a statement
}

// label is how an error message names a value, as in "local 'x'". It is zero for a value without a name.
type label struct{ kind, name string }

func (s *site) position() string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", *s.chunk, s.line)
}

// NewVM returns a VM for one run of a script, with the default limits on steps and memory, which SetLimits replaces.
// host becomes VM.Host.
func (e *Environment) NewVM(host any) *VM {
	vm := &VM{
		Host:   host,
		env:    e,
		limits: Limits{Steps: maxSteps, Memory: maxMemory},
		steps:  maxSteps,
		memory: maxMemory,
		levels: maxLevels,
		stack:  stacks.Get().(*stack),
	}
	vm.locals = vm.stack[:]
	vm.random.seed(0)
	return vm
}

// stack holds the first local variables of a run. Stacks are pooled, because a short script allocates little else.
type stack [64]Value

var stacks = sync.Pool{New: func() any { return new(stack) }}

// Release clears the VM's stack of local variables, and returns it to a pool for other scripts. The VM must not run
// anything afterwards.
func (vm *VM) Release() {
	clear(vm.stack[:])
	stacks.Put(vm.stack)
	vm.stack, vm.locals = nil, nil
}

// Run runs a script with the given KEYS and ARGV, and returns its first result. A Lua error is returned as an *Error.
// If the script exceeds a limit, Run panics with a LimitError.
func (vm *VM) Run(p *Program, keys, args [][]byte) (Value, error) {
	vm.keys, vm.args = vm.stringTable(keys), vm.stringTable(args)
	return vm.result(&Function{code: p.main}, nil)
}

// Load runs the top-level code of a function library, which registers its functions with redis.register_function.
// Afterwards, Call can call one of those functions.
func (vm *VM) Load(p *Program) error {
	vm.loading = true
	_, err := vm.result(&Function{code: p.main}, nil)
	vm.loading, vm.lastLibraryID, vm.wroteLibrary = false, vm.lastID, false
	return err
}

// Call is like Run, for a function that a library has registered during Load. The function gets keys and args as its
// two parameters.
func (vm *VM) Call(f *Function, keys, args [][]byte) (Value, error) {
	return vm.result(f, []Value{vm.stringTable(keys), vm.stringTable(args)})
}

// Loading reports whether Load is running.
func (vm *VM) Loading() bool { return vm.loading }

func (vm *VM) result(f *Function, args []Value) (Value, error) {
	results, err := vm.try(f, args)
	if err != nil {
		return nil, err
	}
	return first(results), nil
}

func (vm *VM) stringTable(values [][]byte) *Table {
	t := vm.NewTable(len(values), 0)
	for _, value := range values {
		vm.Allocate(32 + len(value))
		t.array = append(t.array, pieces.String(value))
	}
	return t
}

func first(values []Value) Value {
	if len(values) == 0 {
		return nil
	}
	return values[0]
}

// Results returns up to three values as the results of a native function, without allocating. The slice is a buffer of
// the VM, which the next function call in the script may overwrite.
func (vm *VM) Results(values ...Value) []Value { return vm.few[:copy(vm.few[:], values)] }

// one is like Results, for a single value.
func (vm *VM) one(v Value) []Value {
	vm.few[0] = v
	return vm.few[:1]
}

// Error is an error that a script has raised.
type Error struct {
	Value Value
	Line  int // line of the script at which the error was raised; 0 if unknown
}

func (e *Error) Error() string {
	code, text := e.Reply()
	return code + " " + text
}

// Reply returns the error as the code and the text of an error reply. If the raised value is a table with a field
// "err", as from redis.call, the code is that field's first word, such as "WRONGTYPE". Otherwise the code is "ERR".
func (e *Error) Reply() (code, text string) {
	if t, ok := e.Value.(*Table); ok {
		if answer, ok := t.Get("err").(string); ok {
			code, text, _ = strings.Cut(answer, " ")
			return code, text
		}
	}
	return "ERR", displayString(e.Value)
}

// throw raises a Lua error with any value, by a panic that VM.try recovers. line is the script's line for the error
// reply.
func (vm *VM) throw(value Value, line int) {
	vm.Charge(150)
	vm.Surcharge(300)
	vm.thrown = &Error{value, line}
	panic(vm.thrown)
}

// fail raises a Lua error with a formatted message. If a site is given, the message begins with its script name and
// line.
func (vm *VM) fail(at *site, format string, args ...any) {
	line := vm.Line()
	if at != nil {
		line = at.line
	}
	vm.chargeDetails(args)
	text := at.position() + fmt.Sprintf(format, args...)
	vm.Allocate(3 * len(text))
	vm.throw(text, line)
}

// chargeDetails charges the script's step budget for copying the strings among an error message's format arguments.
func (vm *VM) chargeDetails(details []any) {
	for _, detail := range details {
		vm.ChargeCopies(textLength(detail))
		vm.Supplement(textLength(detail) / 4)
	}
}

// Fail raises a Lua error from the running native function. The formatted message begins with the position of its call,
// if Lua code has called it. Fail never returns.
func (vm *VM) Fail(format string, args ...any) { vm.fail(vm.callSite(), format, args...) }

// Throw raises a Lua error with any value, without adding a position to it. It never returns.
func (vm *VM) Throw(value Value) { vm.throw(value, vm.Line()) }

// callSite returns the site at which Lua code has called the running native function, or nil if Go code has called it.
func (vm *VM) callSite() *site {
	if vm.direct {
		return vm.site
	}
	return nil
}

// DiscardsResults reports whether the running native function was called as a statement, so that nothing depends on what it
// returns.
func (vm *VM) DiscardsResults() bool { return vm.direct && vm.site.discards }

// Line returns the script's line of the innermost running call from Lua code to a native function, or 0 if there is
// none.
func (vm *VM) Line() int {
	if vm.site == nil {
		return 0
	}
	return vm.site.line
}

// try calls f in protected mode, and returns the Lua error that it raises. It does not catch a LimitError, nor a panic
// that a bug causes.
func (vm *VM) try(f Value, args []Value) (results []Value, thrown *Error) {
	levels := vm.levels
	results, thrown = vm.catch(f, args)
	if thrown != nil {
		vm.Charge((levels - vm.levels) / 2) // charge steps for unwinding the calls that the error has aborted
		vm.Surcharge(levels - vm.levels)
		vm.Supplement((levels - vm.levels) / 2)
		vm.levels = levels
	}
	return results, thrown
}

func (vm *VM) catch(f Value, args []Value) (results []Value, thrown *Error) {
	frame, site, direct, locals := vm.frame, vm.site, vm.direct, vm.locals
	defer func() {
		if vm.thrown != nil {
			recover()
			thrown, vm.thrown = vm.thrown, nil
			vm.frame, vm.site, vm.direct, vm.locals = frame, site, direct, locals
		}
	}()
	return vm.call(f, args, nil), nil
}

// enter charges the script's step budget for a function call, and subtracts the call's estimated Go stack frames
// (levels) from vm.levels; the caller adds them back after the call. Beyond maxLevels it raises the Lua error "stack
// overflow", because a process does not survive exceeding Go's stack limit of 1 GB.
func (vm *VM) enter(levels int, at *site) {
	vm.Charge(10)
	if vm.levels < maxLevels-shallowLevels {
		vm.Surcharge(10)
		vm.Supplement(15)
	}
	if vm.levels < levels {
		vm.fail(at, "stack overflow")
	}
	vm.levels -= levels
}

const (
	shallowLevels = 2000 // Go stack frames beyond which a call costs extra steps, because the stack exceeds the CPU cache
	nativeLevels  = 10
	callLevels    = 6 // estimated Go stack frames for a call of a Lua function, in addition to its function.depth
)

// newLocals returns n uninitialized slots for values, which the caller must set. They come from the VM's stack if it
// has room; the caller releases them by restoring the previous value of vm.locals.
func (vm *VM) newLocals(n int) []Value {
	if n > len(vm.locals) {
		vm.Allocate(16 * n)
		return make([]Value, n)
	}
	locals := vm.locals[:n:n]
	vm.locals = vm.locals[n:]
	return locals
}
