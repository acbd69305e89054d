package fsm

import (
	"fmt"
	"strings"

	"holdfast/fsm/lua"
	"holdfast/fsm/wire"
)

const errFunctionName = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

// LibraryName returns the name in the first line of a library: "#!lua name=sessions".
func LibraryName(source string) (string, error) {
	refuse := func(format string, args ...any) (string, error) {
		return "", NewError("ERR", fmt.Sprintf(format, args...))
	}
	rest, ok := strings.CutPrefix(source, "#!")
	if !ok {
		return refuse("Missing library metadata")
	}
	line, _, ended := strings.Cut(rest, "\n")
	words, ok := wire.SplitWords([]byte(line), nil)
	if !ended || !ok {
		return refuse("Invalid library metadata")
	}
	engine, name, named := "", "", false
	for i, word := range words {
		value, isName := cutPrefixFold(string(word), "name=")
		switch {
		case i == 0:
			engine = string(word)
		case !isName:
			return refuse("Invalid metadata value given: %s", word)
		case named:
			return refuse("Invalid metadata value, name argument was given multiple times")
		default:
			name, named = value, true
		}
	}
	switch {
	case !named:
		return refuse("Library name was not given")
	case !isFunctionName(name):
		return refuse(errFunctionName)
	case !strings.EqualFold(engine, "lua"):
		return refuse("Engine '%s' not found", engine)
	}
	return name, nil
}

func cutPrefixFold(s, prefix string) (rest string, found bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return s, false
	}
	return s[len(prefix):], true
}

// loadLibrary runs a library to learn which functions it registers. It panics with a lua.LimitError if the run
// exceeds a limit.
func (r *scriptRun) loadLibrary(env *lua.Environment, programs *lua.Programs, name, source string) (*library, error) {
	r.vm.Charge(sourceWork * len(source))
	l := &library{name: name, source: source, hash: scriptHash([]byte(source))}
	program, err := programs.Compile(env, l.hash, source)
	if err != nil {
		return nil, err
	}
	compiled := r.vm.Work()
	r.registering, r.registered = l, map[string]bool{}
	err = r.vm.Load(program)
	switch {
	case err != nil:
		return nil, NewError("ERR", "Error registering functions: "+err.Error())
	case len(l.functions) == 0:
		return nil, NewError("ERR", "No functions registered")
	case r.vm.Work()-compiled > maxLoadWork:
		return nil, limitError("ERR", fmt.Sprintf(
			"Error registering functions: this takes %d instructions, and every FCALL would repeat them: more than %d are not allowed",
			r.vm.Work()-compiled, maxLoadWork))
	}
	return l, nil
}

// registerFunction implements redis.register_function. When a library runs for FUNCTION LOAD, it adds a function to the
// library. When the library runs again for an FCALL, it only captures the callbacks.
func registerFunction(vm *lua.VM, args []lua.Value) []lua.Value {
	run := vm.Host.(*scriptRun)
	if !vm.Loading() {
		return raise(vm, "redis.register_function can only be called on FUNCTION LOAD command")
	}
	if run.registering == nil && run.registersOtherFunction(args) {
		run.function.noteCallback(args)
		return nil
	}
	f, callback, problem := functionOf(vm, args)
	if problem != "" {
		return raise(vm, problem)
	}
	if run.registering == nil {
		run.function.callbacks = append(run.function.callbacks, callback)
		if f.name == run.name {
			run.function.callback = callback
		}
		return nil
	}
	l := run.registering
	f.library, f.lower = l, strings.ToLower(f.name)
	if !isFunctionName(f.name) {
		return raise(vm, errFunctionName)
	}
	if run.registered[f.lower] { // names that differ only in case are refused; Redis accepts them, but crashes on deleting the library
		return raise(vm, "Function already exists in the library")
	}
	vm.Allocate(functionBytes + len(f.name) + len(f.description))
	run.registered[f.lower] = true
	f.description = strings.Clone(f.description) // a substring would keep a longer Lua string in memory
	l.functions = append(l.functions, f)
	return nil
}

// registersOtherFunction reports whether args, the arguments of redis.register_function, name a function other than the
// one that FCALL calls. It is a fast path that skips validation, because every FCALL registers all functions of the
// library again.
func (r *scriptRun) registersOtherFunction(args []lua.Value) bool {
	if len(args) == 0 {
		return false
	}
	name := args[0]
	if t, ok := name.(*lua.Table); ok {
		name = t.Get("function_name")
	}
	text, ok := name.(string)
	return ok && text != r.name
}

// functionOf parses the arguments of redis.register_function: a name and a callback, or one table of named arguments.
// problem is the error message for invalid arguments, and "" otherwise.
func functionOf(vm *lua.VM, args []lua.Value) (f *function, callback *lua.Function, problem string) {
	f = &function{}
	var ok bool
	switch len(args) {
	case 1:
		t, ok := args[0].(*lua.Table)
		if !ok {
			return nil, nil, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
		}
		return namedFunction(vm, t)
	case 2:
		f.name, ok = lua.Text(args[0])
		if !ok {
			return nil, nil, "first argument to redis.register_function must be a string"
		}
		callback, ok = args[1].(*lua.Function)
		if !ok {
			return nil, nil, "second argument to redis.register_function must be a function"
		}
		return f, callback, ""
	}
	return nil, nil, "wrong number of arguments to redis.register_function"
}

// namedFunction parses the table form of redis.register_function's arguments: {function_name=..., callback=...,
// flags={...}, description=...}. The results are those of functionOf.
func namedFunction(vm *lua.VM, t *lua.Table) (f *function, callback *lua.Function, problem string) {
	f = &function{}
	named := false
	t.Each(func(key, value lua.Value) bool {
		vm.Charge(10)
		name, isText := lua.Text(key)
		var ok bool
		name = strings.ToLower(name)
		switch {
		case !isText:
			problem = "named argument key given to redis.register_function is not a string"
		case name == "function_name":
			f.name, ok = lua.Text(value)
			if !ok {
				problem = "function_name argument given to redis.register_function must be a string"
			}
			named = true
		case name == "description":
			f.description, f.described = lua.Text(value)
			if !f.described {
				problem = "description argument given to redis.register_function must be a string"
			}
		case name == "callback":
			callback, ok = value.(*lua.Function)
			if !ok {
				problem = "callback argument given to redis.register_function must be a function"
			}
		case name == "flags":
			if flags, ok := value.(*lua.Table); ok {
				f.flags, problem = flagsOf(vm, flags)
			} else {
				problem = "flags argument to redis.register_function must be a table representing function flags"
			}
		default:
			problem = "unknown argument given to redis.register_function"
		}
		return problem == ""
	})
	switch {
	case problem != "":
	case !named:
		problem = "redis.register_function must get a function name argument"
	case callback == nil:
		problem = "redis.register_function must get a callback argument"
	}
	return f, callback, problem
}

// flagsOf parses a Lua list of flag names such as "no-writes". As in Redis, the list ends at the first nil. problem is
// the error message for an unknown flag, and "" otherwise.
func flagsOf(vm *lua.VM, t *lua.Table) (flags lua.Flags, problem string) {
	for i := 1; t.At(i) != nil; i++ {
		vm.Charge(10)
		name, _ := t.At(i).(string)
		flag, ok := lua.FlagOf(name)
		if !ok {
			return 0, "unknown flag given"
		}
		flags |= flag
	}
	return flags, ""
}
