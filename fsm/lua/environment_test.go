package lua

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// graph writes down everything that can be reached from a value, with the identity of each table and
// function.
func graph(v any) string {
	var b strings.Builder
	seen := map[any]int{}
	var visit func(v Value)
	visit = func(v Value) {
		if n, ok := seen[v]; ok {
			fmt.Fprintf(&b, "#%d ", n)
			return
		}
		switch v := v.(type) {
		case *Table:
			seen[v] = len(seen)
			fmt.Fprintf(&b, "table %p %v %d {", v, v.readOnly, len(v.array))
			v.Each(func(key, value Value) bool { visit(key); visit(value); return true })
			if v.meta != nil {
				visit(v.meta)
			}
			b.WriteString("} ")
		case *Function:
			seen[v] = len(seen)
			fmt.Fprintf(&b, "function %p %x %p %v ", v, reflect.ValueOf(v.native).Pointer(), v.code, v.cells)
		default:
			fmt.Fprintf(&b, "%T %v ", v, v)
		}
	}
	visit(v)
	return b.String()
}

func (e *Environment) graph() string {
	return graph(e.globals) + graph(e.strings) + graph(e.stringMeta) + graph(e.globalMeta)
}

// A script leaves nothing behind for the next one. Each gets a VM of its own, and shares only the
// environment. Here scripts call every function on every table within reach, with several kinds of
// arguments, and write to the tables in every other way. Everything that can be reached from the
// environment is the same afterwards.
func TestEnvironmentNeverChanges(t *testing.T) {
	env := NewEnvironment(map[string]Value{"call": func(vm *VM, _ []Value) []Value { return vm.one(1.) }})
	before := env.graph()
	const attack = `
local tables, functions, seen, calls = {}, {}, {}, 0
local function collect(v)
	if seen[v] then return end
	seen[v] = true
	if type(v) == 'function' then functions[#functions+1] = v end
	if type(v) == 'table' then
		tables[#tables+1] = v
		for key, value in pairs(v) do collect(key) collect(value) end
		collect(getmetatable(v) or 0)
	end
end
collect(_G) collect(getmetatable('')) collect(getmetatable(_G)) collect(next) collect((ipairs({})))
local others = {1, 2, 'x', 'a.b', {}, function(...) return ... end, '\1', true}
for _, f in ipairs(functions) do
	for _, t in ipairs(tables) do
		pcall(f, t)
		for _, a in ipairs(others) do
			calls = calls + 1
			pcall(f, t, a) pcall(f, a, t) pcall(f, t, a, a) pcall(f, t, a, 'y') pcall(f, a, t, t)
		end
	end
end
for _, t in ipairs(tables) do
	for _, key in ipairs({1, 'x', 'insert', '__index', '__newindex', '__metatable', true}) do
		pcall(function() t[key] = 1 end) pcall(function() t[key] = nil end)
		pcall(function() t[key], t.y = 1, 2 end) pcall(function() function t.rep() end end)
	end
end
return {#functions, #tables, calls}`
	program, err := env.compileScript(attack)
	if err != nil {
		t.Fatal(err)
	}
	vm := env.NewVM(nil)
	vm.steps, vm.memory = 1<<40, 1<<40
	result, err := vm.Run(program, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if counts := result.(*Table); counts.At(1).(float64) < 90 || counts.At(2).(float64) < 11 {
		t.Errorf("only %v functions and %v tables were found", counts.At(1), counts.At(2))
	}
	if env.graph() != before {
		t.Error("a script has changed what others see")
	}
}

// The same for a library of functions: neither what it does while it is loaded nor its functions change what others see.
func TestLibraryEnvironmentNeverChanges(t *testing.T) {
	var registered *Function
	register := func(_ *VM, args []Value) []Value { registered = args[0].(*Function); return nil }
	env := NewLibraryEnvironment(map[string]Value{"register": register}, map[string]Value{"call": register})
	before := env.graph() + graph(env.loading)
	program, err := env.compileScript(`#!lua name=l
local loading, upper, calls = redis, ('').upper, 0
redis.register(function(keys, args)
	calls = calls + 1
	for _, t in ipairs({loading, redis, _G, string, getmetatable(''), getmetatable(_G), getmetatable(loading)}) do
		for _, change in ipairs({rawset, setmetatable, table.insert, function(t, v) t.left = v end, function(t) t.call = nil end}) do
			pcall(change, t, 'left', 'behind') pcall(change, t, {}) pcall(change, t, 1)
		end
	end
	return calls
end)`)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		vm := env.NewVM(nil)
		if err := vm.Load(program); err != nil {
			t.Fatal(err)
		}
		if calls, err := vm.Call(registered, nil, nil); err != nil || calls != 1. {
			t.Errorf("got %v, %v", calls, err)
		}
	}
	if env.graph()+graph(env.loading) != before {
		t.Error("a library has changed what others see")
	}
}

// untilLimit returns the limit that f has exceeded, or nil.
func untilLimit(f func()) (limit any) {
	defer func() {
		if limit = recover(); limit != nil {
			_ = limit.(LimitError)
		}
	}()
	f()
	return nil
}

// FuzzScript runs any source. It ends, at a limit at the latest, and twice in the same way.
func FuzzScript(f *testing.F) {
	for _, source := range []string{"return 1", "local t = {1,2,x=3} for k,v in pairs(t) do t[k]=nil end return #t", "return ('a1b2'):gsub('%d', {['1']='x'})",
		"local function f(n) return n < 2 and n or f(n-1) + f(n-2) end return f(9)", "return cjson.encode(cjson.decode('[1,{\"a\":null}]'))",
		"return pcall(error, {err='X'})", "return select(2, loadstring('x ='))", "while true do local s = ('x'):rep(1e5) end", "return setmetatable({}, {__index=_G}).math.pi",
		"return struct.unpack('>I2', cmsgpack.pack(258))", "return string.format('%5.1f %q', 1.25, '\\0')", "local a <const> = [==[ ]] ]==] --[[ x"} {
		f.Add(source)
	}
	env := NewEnvironment(nil)
	before := env.graph()
	f.Fuzz(func(t *testing.T, source string) {
		program, err := env.compileScript(source)
		if err != nil {
			return
		}
		run := func() string {
			vm := env.NewVM(nil)
			vm.steps, vm.memory = 1e6, 4<<20
			var result Value
			limit := untilLimit(func() { result, err = vm.Run(program, [][]byte{[]byte("key")}, [][]byte{[]byte("1")}) })
			return fmt.Sprint(displayString(result), err, limit, vm.steps, vm.memory)
		}
		if first, second := run(), run(); first != second {
			t.Errorf("first %s, then %s", first, second)
		}
		if env.graph() != before {
			t.Error("the script has changed the environment")
		}
	})
}
