package lua

import (
	"maps"
	"slices"
)

// Environment holds the global variables that a script starts with: the basic functions and the libraries. No script
// can change it, so all scripts share it, even those that run concurrently.
//
// It exposes nothing of the host machine: there is no library io, and os has only a deterministic clock.
type Environment struct {
	Chunk     string // chunk name in error messages: "user_script" or "user_function"
	compiling string // how compile errors describe the source, as in "Error compiling function"

	globals    *Table // all global variables except KEYS, ARGV and _G
	strings    *Table // the library "string", in which a call like s:rep(3) finds its method
	stringMeta *Table // what getmetatable("") returns
	globalMeta *Table // what getmetatable(_G) returns
	loading    *Table // globals that a function library sees while it loads; nil in an Environment for scripts
}

// Native is a function that is implemented in Go and callable from Lua. args is valid only until the Native calls
// another function through the VM. Its results are consumed before the VM's next call, so they may be in reused memory:
// see VM.Results.
type Native = func(vm *VM, args []Value) []Value

// NewEnvironment returns an Environment for scripts. It has this package's libraries, and a library "redis" with the
// given members. aliases are further global names of that library.
func NewEnvironment(redis map[string]Value, aliases ...string) *Environment {
	e := &Environment{Chunk: "user_script", compiling: "script (new function)", strings: library(stringLibrary)}
	members := maps.Clone(baseLibrary)
	members["string"] = e.strings
	for name, functions := range map[string]map[string]Value{
		"table": tableLibrary, "math": mathLibrary, "bit": bitLibrary, "os": osLibrary,
		"cjson": jsonLibrary, "cmsgpack": msgpackLibrary, "struct": structLibrary, "redis": redis,
	} {
		members[name] = library(functions)
	}
	addAliases(members, aliases)
	e.globals = library(members)
	e.stringMeta = library(map[string]Value{"__index": e.strings})
	e.globalMeta = library(map[string]Value{"__index": missingGlobal})
	return e
}

// NewLibraryEnvironment returns an Environment for function libraries (FUNCTION LOAD). While a library's top-level code
// runs, its only global variables are "redis" and the aliases, whose members are the first argument. Its functions later
// see the same globals as scripts, with the second argument as the members of "redis", but without KEYS and ARGV: they
// get their keys and arguments as parameters.
func NewLibraryEnvironment(loading, redis map[string]Value, aliases ...string) *Environment {
	e := NewEnvironment(redis, aliases...)
	e.Chunk, e.compiling = "user_function", "function"
	visible := library(loading)
	visible.meta = library(map[string]Value{"__index": missingMember})
	globals := map[string]Value{"redis": visible}
	addAliases(globals, aliases)
	e.loading = library(globals)
	return e
}

func addAliases(globals map[string]Value, aliases []string) {
	for _, name := range aliases {
		globals[name] = globals["redis"]
	}
}

// library returns a read-only table of the given members. They are inserted in sorted order, so that iteration is
// deterministic.
func library(members map[string]Value) *Table {
	t := &Table{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		value := members[name]
		if f, ok := value.(Native); ok {
			value = &Function{native: f}
		}
		t.put(name, value)
	}
	t.readOnly = true
	return t
}

func missingGlobal(vm *VM, args []Value) []Value {
	return vm.one(vm.global(displayString(argument(args, 2)), vm.callSite()))
}

// missingMember is the __index metamethod of the restricted table "redis" that a function library sees while it loads.
// It raises an error for every missing member.
func missingMember(vm *VM, args []Value) []Value {
	vm.failGlobal(displayString(argument(args, 2)), vm.callSite())
	return nil
}

func (vm *VM) failGlobal(name string, at *site) {
	vm.fail(at, "Script attempted to access nonexistent global variable '%s'", name)
}

// global looks up a global variable that the parser could not resolve to a constant: KEYS, ARGV, _G, or any global
// while a function library loads. It raises an error if the variable does not exist.
func (vm *VM) global(name string, at *site) Value {
	switch {
	case vm.loading:
		if v := vm.env.loading.Get(name); v != nil {
			return v
		}
	case name == "_G":
		return vm.globalTable()
	case vm.env.loading != nil: // functions have no KEYS and ARGV, but get their keys and arguments as parameters
	case name == "KEYS":
		return vm.keys
	case name == "ARGV":
		return vm.args
	}
	vm.failGlobal(name, at)
	return nil
}

// globalTable returns _G, a read-only table of all global variables, which it builds on first use.
func (vm *VM) globalTable() Value {
	if vm.globals == nil {
		t := vm.NewTable(0, len(vm.env.globals.entries)+3)
		for _, e := range vm.env.globals.entries {
			t.put(e.key, e.value)
		}
		if vm.env.loading == nil {
			t.put("KEYS", vm.keys)
			t.put("ARGV", vm.args)
		}
		t.put("_G", t)
		t.meta, t.readOnly, vm.globals = vm.env.globalMeta, true, t
	}
	return vm.globals
}
