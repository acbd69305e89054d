package luav1

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The members of Lua's standard libraries that a script may use. Nothing is included that inspects the host machine,
// writes outside the keyspace, or runs without instruction counting (coroutines).
var (
	baseNames = []string{"assert", "error", "getmetatable", "ipairs", "next", "pairs", "rawequal", "rawget",
		"select", "tonumber", "type", "unpack", "xpcall", "_VERSION"}
	mathNames = []string{"abs", "acos", "asin", "atan", "atan2", "ceil", "cos", "cosh", "deg", "exp", "floor", "fmod", "frexp",
		"huge", "ldexp", "log", "log10", "max", "min", "mod", "modf", "pi", "pow", "rad", "sin", "sinh", "sqrt", "tan", "tanh"}
	stringNames = []string{"byte", "char", "find", "gfind", "gmatch", "gsub", "len", "lower", "match", "reverse", "sub", "upper"}
	tableNames  = []string{"getn", "insert", "maxn", "remove", "sort"}
)

const errReadOnlyTable = "Attempt to modify a readonly table"

func newVM() *vm {
	l := lua.NewState(lua.Options{SkipOpenLibs: true, CallStackSize: 8192, MinimizeStackMemory: true,
		RegistrySize: 1024, RegistryMaxSize: 256 << 10, RegistryGrowStep: 4096})
	v := &vm{state: l, globals: l.NewTable(), protected: map[*lua.LTable]bool{}}
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenTable, lua.OpenString, lua.OpenMath} {
		l.Push(l.NewFunction(open))
		l.Call(0, 0)
	}
	given := l.Get(lua.GlobalsIndex).(*lua.LTable)
	pick := func(from *lua.LTable, names []string) *lua.LTable {
		t := l.NewTable()
		for _, name := range names {
			t.RawSetString(name, from.RawGetString(name))
		}
		return t
	}
	for _, name := range baseNames {
		v.globals.RawSetString(name, given.RawGetString(name))
	}
	library := func(name string, names []string, own map[string]lua.LGFunction) *lua.LTable {
		t := l.NewTable()
		if from, ok := given.RawGetString(name).(*lua.LTable); ok {
			t = pick(from, names)
		}
		l.SetFuncs(t, own)
		proxy := v.protect(t, lua.LNil)
		v.globals.RawSetString(name, proxy)
		return t
	}
	strings := library("string", stringNames, map[string]lua.LGFunction{"rep": v.luaRep, "format": v.luaFormat})
	for _, name := range []string{"find", "gmatch", "gsub", "match", "gfind"} {
		strings.RawSetString(name, v.bounded(strings.RawGetString(name).(*lua.LFunction)))
	}
	for _, name := range []string{"lower", "upper", "reverse", "sub", "char"} {
		strings.RawSetString(name, v.counted(strings.RawGetString(name).(*lua.LFunction)))
	}
	// A call like s:rep(3) finds its method through the metatable of strings, which luaGetMetatable hides from scripts.
	meta := l.NewTable()
	meta.RawSetString("__index", strings)
	meta.RawSetString("__metatable", lua.LNil)
	l.SetMetatable(lua.LString(""), meta)

	library("table", tableNames, map[string]lua.LGFunction{"concat": v.luaConcat})
	tables := v.protectedTable("table")
	for _, name := range []string{"insert", "remove"} {
		tables.RawSetString(name, v.shifting(tables.RawGetString(name).(*lua.LFunction)))
	}
	library("math", mathNames, map[string]lua.LGFunction{"random": v.luaRandom, "randomseed": v.luaRandomSeed})
	v.globals.RawSetString("os", lua.LTrue) // the global "os" is set and at once removed again, so scripts have no such library
	v.globals.RawSetString("os", lua.LNil)
	library("redis", nil, v.redisFunctions())
	v.redisConstants(v.protectedTable("redis"))
	for name, functions := range libraries(v) {
		library(name, nil, functions)
	}
	v.protectedTable("cjson").RawSetString("null", jsonNull)

	l.SetFuncs(v.globals, map[string]lua.LGFunction{
		"pcall":    v.luaPCall,
		concatName: v.concat, "tostring": v.luaToString, "setmetatable": v.luaSetMetatable, "rawset": v.luaRawSet,
		"getmetatable": v.luaGetMetatable, "loadstring": v.luaLoadString, "load": v.luaLoadString,
		"collectgarbage": func(l *lua.LState) int { l.Push(lua.LNumber(0)); return 1 },
		"setfenv":        v.luaSetFenv, "getfenv": v.luaGetFenv,
	})
	missing := l.NewTable()
	missing.RawSetString("__index", l.NewFunction(func(l *lua.LState) int {
		l.RaiseError("Script attempted to access nonexistent global variable '%s'", lua.LVAsString(l.Get(2)))
		return 0
	}))
	l.SetMetatable(v.globals, missing)
	env := v.protect(v.globals, lua.LFalse)
	v.globals.RawSetString("_G", env)
	l.G.Global = env
	l.Env = env
	return v
}

// protect returns a read-only proxy for t: an empty table whose metamethods read from t and refuse writes.
func (v *vm) protect(t *lua.LTable, metatable lua.LValue) *lua.LTable {
	l := v.state
	proxy, meta := l.NewTable(), l.NewTable()
	meta.RawSetString("__index", t)
	meta.RawSetString("__newindex", l.NewFunction(func(l *lua.LState) int {
		l.RaiseError(errReadOnlyTable)
		return 0
	}))
	if metatable != lua.LNil {
		meta.RawSetString("__metatable", metatable)
	}
	proxy.Metatable = meta
	v.protected[proxy], v.protected[t], v.protected[meta] = true, true, true
	return proxy
}

// protectedTable returns the real table of the named library, which scripts see only through its read-only proxy.
func (v *vm) protectedTable(name string) *lua.LTable {
	proxy := v.globals.RawGetString(name).(*lua.LTable)
	return proxy.Metatable.(*lua.LTable).RawGetString("__index").(*lua.LTable)
}

// Allocated implements allocator: it counts bytes against the running script's memory limit.
func (v *vm) Allocated(l *lua.LState, bytes int) { v.run.allocate(l, bytes) }

// counted wraps a library function so that the string it returns counts against the script's memory limit.
func (v *vm) counted(f *lua.LFunction) lua.LValue {
	return v.state.NewFunction(func(l *lua.LState) int {
		n := f.GFunction(l)
		if s, ok := l.Get(-n).(lua.LString); n > 0 && ok {
			v.run.allocate(l, len(s))
		}
		return n
	})
}

const (
	maxMatchWork  = 1e10 // limit for the estimated worst-case steps of matching one pattern
	maxGsubResult = 256 << 20
)

// bounded wraps a pattern-matching function so that it refuses patterns that might take too long, and replacements that
// might become too large. The script's instruction and memory limits cannot stop either, because they happen within one
// instruction.
func (v *vm) bounded(f *lua.LFunction) lua.LValue {
	return v.state.NewFunction(func(l *lua.LState) int {
		subject, pattern := l.CheckString(1), l.CheckString(2)
		work := 1.0
		for _, c := range pattern {
			if c == '*' || c == '+' || c == '-' || c == '?' {
				work *= float64(len(subject) + 1)
			}
		}
		if work > maxMatchWork {
			l.RaiseError("pattern too complex for a string of %d bytes", len(subject))
		}
		if replacement, ok := l.Get(3).(lua.LString); ok && (len(subject)+1)*len(replacement) > maxGsubResult {
			l.RaiseError("resulting string too large")
		}
		v.run.charge(len(subject))
		l.Insert(f, 1)
		l.Call(l.GetTop()-1, lua.MultRet)
		for i := 1; i <= l.GetTop(); i++ {
			if s, ok := l.Get(i).(lua.LString); ok {
				v.run.allocate(l, len(s))
			}
		}
		return l.GetTop()
	})
}

// shifting wraps table.insert or table.remove so that the elements that it may shift count against the script's
// instruction limit.
func (v *vm) shifting(f *lua.LFunction) lua.LValue {
	return v.state.NewFunction(func(l *lua.LState) int {
		v.run.charge(l.CheckTable(1).Len() / 64)
		return f.GFunction(l)
	})
}

// concat implements the operator "..", and counts the result against the script's memory limit: see concatName.
func (v *vm) concat(l *lua.LState) int {
	a, aok := text(l.Get(1))
	b, bok := text(l.Get(2))
	if aok && bok {
		v.run.allocate(l, len(a)+len(b))
		l.Push(lua.LString(a + b))
		return 1
	}
	for i := 1; i <= 2; i++ {
		if meta := l.GetMetaField(l.Get(i), "__concat"); meta != lua.LNil {
			left, right := l.Get(1), l.Get(2)
			l.Push(meta)
			l.Push(left)
			l.Push(right)
			l.Call(2, 1)
			return 1
		}
	}
	bad := l.Get(1)
	if aok {
		bad = l.Get(2)
	}
	l.RaiseError("attempt to concatenate a %s value", bad.Type())
	return 0
}

// text converts a string or a number to a string, a number with 14 significant digits as in Lua. It returns false for
// other values.
func text(value lua.LValue) (string, bool) {
	switch value := value.(type) {
	case lua.LString:
		return string(value), true
	case lua.LNumber:
		return formatNumber(float64(value)), true
	}
	return "", false
}

// luaToString implements tostring without revealing addresses, which differ from node to node.
func (v *vm) luaToString(l *lua.LState) int {
	value := l.CheckAny(1)
	if meta := l.GetMetaField(value, "__tostring"); meta != lua.LNil {
		l.Push(meta)
		l.Push(value)
		l.Call(1, 1)
		return 1
	}
	l.Push(lua.LString(plain(value)))
	return 1
}

func plain(value lua.LValue) string {
	if s, ok := text(value); ok {
		return s
	}
	switch value.Type() {
	case lua.LTNil, lua.LTBool:
		return value.String()
	}
	return value.Type().String() + ": 0x0"
}

func (v *vm) luaRep(l *lua.LState) int {
	s, n := l.CheckString(1), max(l.CheckInt(2), 0)
	if len(s) > 0 && n > maxMemory/len(s) {
		n = maxMemory/len(s) + 1
	}
	v.run.allocate(l, len(s)*n)
	l.Push(lua.LString(strings.Repeat(s, n)))
	return 1
}

func (v *vm) luaFormat(l *lua.LState) int {
	s, err := luaFormat(l, plain)
	if err != nil {
		l.RaiseError("%s", err.Error())
	}
	v.run.allocate(l, len(s))
	l.Push(lua.LString(s))
	return 1
}

func (v *vm) luaConcat(l *lua.LState) int {
	t, separator := l.CheckTable(1), l.OptString(2, "")
	first, last := l.OptInt(3, 1), l.OptInt(4, t.Len())
	if last-first > maxInstructions {
		last = first + maxInstructions
	}
	var parts []string
	bytes := 0
	for i := first; i <= last; i++ {
		s, ok := text(t.RawGetInt(i))
		if !ok {
			l.RaiseError("invalid value (%s) at index %d in table for 'concat'", t.RawGetInt(i).Type(), i)
		}
		v.run.charge(1)
		bytes += len(s) + len(separator)
		if bytes > maxMemory {
			v.run.allocate(l, bytes)
		}
		parts = append(parts, s)
	}
	v.run.allocate(l, bytes)
	l.Push(lua.LString(strings.Join(parts, separator)))
	return 1
}

func (v *vm) luaSetMetatable(l *lua.LState) int {
	t := l.CheckTable(1)
	if v.protected[t] {
		l.Error(lua.LString(errReadOnlyTable), 0)
	}
	l.CheckTypes(2, lua.LTNil, lua.LTTable)
	if l.GetMetaField(t, "__metatable") != lua.LNil {
		l.RaiseError("cannot change a protected metatable")
	}
	l.SetMetatable(t, l.Get(2))
	l.SetTop(1)
	return 1
}

// luaGetMetatable implements getmetatable. It hides the metatables of strings and of read-only tables, so that scripts
// cannot change them.
func (v *vm) luaGetMetatable(l *lua.LState) int {
	value := l.CheckAny(1)
	t, ok := value.(*lua.LTable)
	switch {
	case value.Type() == lua.LTString:
		l.Push(l.NewTable())
		return 1
	case !ok || v.protected[t]:
		l.Push(lua.LNil)
		return 1
	}
	if hidden := l.GetMetaField(value, "__metatable"); hidden != lua.LNil {
		l.Push(hidden)
	} else {
		l.Push(l.GetMetatable(value))
	}
	return 1
}

// luaPCall implements pcall. If the error is a table with a field "err", as redis.call raises it, it returns that
// field's text instead of the table.
func (v *vm) luaPCall(l *lua.LState) int {
	l.CheckAny(1)
	err := l.PCall(l.GetTop()-1, lua.MultRet, nil)
	if err == nil {
		l.Insert(lua.LTrue, 1)
		return l.GetTop()
	}
	object := lua.LValue(lua.LString(err.Error()))
	if raised, ok := err.(*lua.ApiError); ok && raised.Object != nil {
		object = raised.Object
	}
	if t, ok := object.(*lua.LTable); ok {
		if text, ok := t.RawGetString("err").(lua.LString); ok {
			object = text
		}
	}
	l.Push(lua.LFalse)
	l.Push(object)
	return 2
}

func (v *vm) luaRawSet(l *lua.LState) int {
	t := l.CheckTable(1)
	if v.protected[t] {
		l.Error(lua.LString(errReadOnlyTable), 0)
	}
	t.RawSet(l.CheckAny(2), l.CheckAny(3))
	l.SetTop(1)
	return 1
}

func (v *vm) luaLoadString(l *lua.LState) int {
	name := "@" + chunkName
	proto, err := compileChunk(l.CheckString(1), l.OptString(2, name))
	v.run.charge(len(l.CheckString(1)))
	if err != nil {
		l.Push(lua.LNil)
		l.Push(lua.LString(err.Error()))
		return 2
	}
	l.Push(l.NewFunctionFromProto(proto))
	return 1
}

func (v *vm) luaSetFenv(l *lua.LState) int {
	f, ok := l.Get(1).(*lua.LFunction)
	if !ok || f.IsG {
		l.RaiseError("'setfenv' cannot change environment of given object")
	}
	f.Env = l.CheckTable(2)
	l.SetTop(1)
	return 1
}

func (v *vm) luaGetFenv(l *lua.LState) int {
	if f, ok := l.Get(1).(*lua.LFunction); ok && !f.IsG {
		l.Push(f.Env)
	} else {
		l.Push(v.globals.RawGetString("_G"))
	}
	return 1
}

func (v *vm) luaRandom(l *lua.LState) int {
	r := float64(v.run.rand.next()%math.MaxInt32) / math.MaxInt32
	low, high := 1, 0
	switch l.GetTop() {
	case 0:
		l.Push(lua.LNumber(r))
		return 1
	case 1:
		high = l.CheckInt(1)
	default:
		low, high = l.CheckInt(1), l.CheckInt(2)
	}
	if low > high {
		l.RaiseError("bad argument #%d to 'random' (interval is empty)", l.GetTop())
	}
	l.Push(lua.LNumber(math.Floor(r*float64(high-low+1)) + float64(low)))
	return 1
}

func (v *vm) luaRandomSeed(l *lua.LState) int {
	v.run.rand.seed(uint32(l.CheckInt(1)))
	return 0
}
