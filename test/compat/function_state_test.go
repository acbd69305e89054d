package compat

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// variablePlace is a place in which a library keeps a value. # stands for a number that is unique in the library, and VALUE
// for the value.
type variablePlace struct{ declare, get, set string }

var variablePlaces = []variablePlace{
	{"local x# = VALUE", "x#", "x# = VALUE"},
	{"M.x# = VALUE", "M.x#", "M.x# = VALUE"},
	{"local t# = {inner = {x = VALUE}}", "t#.inner.x", "t#.inner.x = VALUE"},
	{"local t# = {VALUE}", "t#[1]", "rawset(t#, 1, VALUE)"},
	{"local get#, set# = (function(x) return function() return x end, function(v) x = v end end)(VALUE)", "get#()", "set#(VALUE)"},
	{"local o# = {x = VALUE} function o#:put(v) self.x = v end", "o#.x", "o#:put(VALUE)"},
}

// libraryFeature is a use of one variable by some functions. In their bodies, X is the variable, SET(…); assigns to it, a and b are
// the call's arguments, and k is its key.
type libraryFeature struct {
	name, initial string
	bodies        []string
}

// cachingFeatures give the same results whether or not the variable is kept.
var cachingFeatures = []libraryFeature{
	{"constant", "{1, 2, 3}", []string{"return X[a]"}},
	{"lazy table", "nil", []string{"if not X then SET({}); for i = 1, 50 do X[i] = i * i end end return X[a]"}},
	{"lazy with or", "nil", []string{"SET(X or string.rep('ab', 3)); return X .. a"}},
	{"lazy behind a flag", "{ready = false}", []string{
		"if not X.ready then X.low = 2 X.high = 4 X.ready = true end return a > X.low",
		"if not X.ready then X.low = 2 X.high = 4 X.ready = true end return a < X.high"}},
	{"lazy list", "{}", []string{"if #X == 0 then for i = 9, 1, -1 do table.insert(X, i) end table.sort(X) end return X[a]"}},
	{"lazy function", "nil", []string{"if not X then SET(function(n) return n + 7 end); end return X(a)"}},
	{"lazy from a key", "nil", []string{"SET(X or redis.call('GET', 'constant')); return X"}},
	{"lazy from the call's key", "nil", []string{"SET(X or #redis.call('TYPE', k).ok); return X"}},
	{"lazy key", "false", []string{"if not X then redis.call('SETNX', 'made#', 1) SET(true); end return redis.call('INCR', 'made#')"}},
	{"memo", "{}", []string{"if not X[a] then X[a] = a * 3 end return X[a]"}},
	{"memo and a write", "{}", []string{"X[a] = X[a] or a * 3 return redis.call('INCRBY', k, X[a])"}},
	{"memo by key", "{}", []string{"X[k] = X[k] or redis.sha1hex(k) return X[k]"}},
	{"shared memo", "{}", []string{"X[a] = X[a] or a * a return X[a]", "X[b] = X[b] or b * b return -X[b]", "SET({}); return 1"}},
	{"recursive memo", "{}", []string{
		"local function fib(n) if n < 2 then return n end X[n] = X[n] or fib(n - 1) + fib(n - 2) return X[n] end return fib(10 + a)"}},
	{"bounded memo", "{size = 0, items = {}}", []string{
		"if not X.items[a] then if X.size == 2 then X.size, X.items = 0, {} end X.items[a] = a + 9 X.size = X.size + 1 end return X.items[a]"}},
	{"memo in a metatable", "{}", []string{
		"if not getmetatable(X) then setmetatable(X, {__index = function(t, n) t[n] = n + 1 return n + 1 end}) end return X[a]"}},
	{"last result", "{}", []string{"if X.of ~= a then X.of, X.result = a, a * 5 end return X.result"}},
	{"last result as text", "{}", []string{"if X.of ~= b then X.of, X.result = b, tostring(b) end return X.result"}},
	{"compiled code", "{}", []string{"X[a] = X[a] or loadstring('return ' .. a) return X[a]()"}},
	{"write-through cache", "{}", []string{
		"local old = X[a] or redis.call('HGET', 'hash#', a) redis.call('HSET', 'hash#', a, b) X[a] = tostring(b) return old",
		"X[a] = X[a] or redis.call('HGET', 'hash#', a) return X[a]"}},
	{"scratch variable", "0", []string{"SET(a); SET(X + b); return X", "SET(b); return X"}},
	{"scratch buffer", "{}", []string{"for i = 1, a do X[i] = b end local s = table.concat(X) for i = a, 1, -1 do X[i] = nil end return s"}},
}

// statefulFeatures give other results, sooner or later, if the variable is not kept.
var statefulFeatures = []libraryFeature{
	{"counter", "0", []string{"SET(X + 1); return X"}},
	{"counter from nil", "nil", []string{"SET((X or 0) + 1); return X"}},
	{"sum", "0", []string{"SET(X + a - 1); return X"}},
	{"counter in a write", "0", []string{"redis.call('INCR', k) SET(X + 1); redis.call('SET', 'last#', X) return 1"}},
	{"counter before an error", "0", []string{"SET(X + 1); if a > 2 then return redis.error_reply('NO more') end return X"}},
	{"counter of new keys", "0", []string{"if redis.call('EXISTS', 'new#' .. a) == 1 then return 0 end redis.call('SET', 'new#' .. a, 1) SET(X + 1); return X"}},
	{"hidden counter", "0", []string{"SET(X + 1); return X > 4"}},
	{"counters by name", "{}", []string{"X[a] = (X[a] or 0) + 1 return X[a]"}},
	{"counter and reader", "0", []string{"SET(X + 1); return 1", "return X"}},
	{"toggle", "false", []string{"SET(not X); return X"}},
	{"list", "{}", []string{"table.insert(X, a) return #X"}},
	{"queue", "{}", []string{"table.insert(X, 1, a) return 1", "return table.remove(X)"}},
	{"stock", "{1, 2, 3}", []string{"return table.remove(X)"}},
	{"iterator", "('a b c'):gmatch('%a')", []string{"return (X())"}},
	{"setter and getter", "nil", []string{"SET(a); return 1", "return X", "SET(nil); return 1"}},
	{"setter and writer", "7", []string{"SET(a); return X", "return redis.call('SET', 'copy#', X)"}},
	{"registry", "{}", []string{"X[a] = X[a] or b return 1", "return X[a]"}},
	{"switch", "false", []string{"SET(true); return 1", "return X"}},
	{"operations", "nil", []string{"if args[1] == '1' then SET(b); return 0 elseif args[1] == '4' then return X end"}},
	{"previous", "nil", []string{"local old = X SET(a); return old"}},
	{"first", "nil", []string{"SET(X or a); return X"}},
	{"first key", "nil", []string{"SET(X or k); return X"}},
	{"maximum", "0", []string{"SET(math.max(X, a)); return X"}},
	{"minimum", "9", []string{"SET(math.min(X, b)); return X"}},
	{"duplicates", "{}", []string{"if X[a] then return 0 end X[a] = true return 1"}},
	{"ids", "{next = 1}", []string{"if not X[a] then X[a] = X.next X.next = X.next + 1 end return X[a]"}},
	{"distinct keys", "{}", []string{"X[k] = true local n = 0 for _ in pairs(X) do n = n + 1 end return n"}},
	{"once", "false", []string{"if not X then SET(true); redis.call('INCR', 'once#') end return 1"}},
	{"reset once", "false", []string{"if not X then SET(true); redis.call('SET', 'n#', 0) end return redis.call('INCR', 'n#')"}},
	{"replaced function", "function() return 1 end", []string{"local n = X() SET(function() return 2 end); return n"}},
	{"random id", "nil", []string{"SET(X or math.random(1e9)); local same = redis.call('SET', 'id#', X, 'GET') return not same or same == tostring(X)"}},
}

// generatedFunction is a function of a generated library.
type generatedFunction struct {
	name, feature    string
	caches, readOnly bool
}

// source returns the code of a feature in a place, and its functions.
func (f libraryFeature) source(number int, place variablePlace, caches bool) (code string, functions []generatedFunction) {
	code = strings.Replace(place.declare, "VALUE", f.initial, 1) + "\n"
	for i, body := range f.bodies {
		for strings.Contains(body, "SET(") {
			before, rest, _ := strings.Cut(body, "SET(")
			value, after, _ := strings.Cut(rest, ");")
			body = before + strings.Replace(place.set, "VALUE", value, 1) + ";" + after
		}
		g := generatedFunction{fmt.Sprint("f", number, "_", i), f.name, caches, !strings.Contains(body, "SET") && !strings.Contains(body, "INCR")}
		body = strings.NewReplacer("SETNX", "SETNX", "EXISTS", "EXISTS", "#X", "LENGTH"+place.get, "#redis", "LENGTHredis", "X", place.get).Replace(body)
		flags := map[bool]string{true: "'no-writes'"}[g.readOnly]
		code += fmt.Sprintf("redis.register_function{function_name = '%s', flags = {%s}, callback = function(keys, args)\n"+
			"local k, a, b = keys[1], tonumber(args[1]), tonumber(args[2]); %s end}\n", g.name, flags, body)
		functions = append(functions, g)
	}
	return strings.NewReplacer("#", fmt.Sprint(number), "LENGTH", "#").Replace(code), functions
}

// Each call of a generated library gives the reply and the keys that it gives on Redis, or it is refused and changes
// nothing. The functions that only cache are never refused.
func TestFunctionStateAgainstRedis(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	redis := dialServers(t, 2, suite.StartRedis(t).Addr)
	defer redis.Close()
	features, refused := slices.Concat(cachingFeatures, statefulFeatures), map[string]int{}
	for round := range need.Count(1, 10) * len(features) {
		source, functions := "#!lua name=generated\nlocal M = {}\n", []generatedFunction(nil)
		for number, i := range []int{round % len(features), dice.IntN(len(features)), dice.IntN(len(features))}[:1+dice.IntN(3)] {
			code, more := features[i].source(number, variablePlaces[dice.IntN(len(variablePlaces))], i < len(cachingFeatures))
			source, functions = source+code, append(functions, more...)
		}
		run := libraryRun{t, conversation.NewMachine(), redis}
		run.same("FLUSHALL")
		run.same("MSET", "constant", "c", "k0", "0", "k1", "0", "k2", "0")
		run.same("FUNCTION", "LOAD", "REPLACE", source)
		for range 20 * len(functions) {
			f := functions[dice.IntN(len(functions))]
			if !run.call(f, dice) {
				refused[f.feature]++
			}
		}
		if t.Failed() {
			t.Fatalf("HOLDFAST_SEED=%d, with\n%s", seed, source)
		}
	}
	for _, f := range statefulFeatures {
		if refused[f.name] == 0 {
			t.Errorf("no call of %q was refused, so it shows nothing", f.name)
		}
	}
}

// libraryRun is one library at Holdfast and at Redis.
type libraryRun struct {
	t           *testing.T
	ours, redis interface {
		Do(args []string) (conversation.Value, error)
	}
}

// call calls a function, and reports whether Holdfast has accepted that. Redis gets only those calls.
func (r libraryRun) call(f generatedFunction, dice *rand.Rand) (accepted bool) {
	command := "FCALL"
	if f.readOnly && dice.IntN(2) == 0 {
		command = "FCALL_RO"
	}
	args := []string{command, f.name, "1", fmt.Sprint("k", dice.IntN(3)), fmt.Sprint(1 + dice.IntN(4)), fmt.Sprint(1 + dice.IntN(4))}
	got, _ := r.ours.Do(args)
	accepted = !strings.Contains(got.Text, "keeps state")
	if accepted {
		r.compare(args, got)
	} else if f.caches {
		r.t.Errorf("%q, which only caches (%s): %s", args, f.feature, got.Text)
	}
	r.same("EVAL_RO", describeStrings, "0")
	return accepted
}

const describeStrings = `local all = redis.call('KEYS', '*')
table.sort(all)
for i, key in ipairs(all) do all[i] = {key, redis.call('TYPE', key).ok == 'string' and redis.call('GET', key)} end
return all`

func (r libraryRun) same(args ...string) {
	got, _ := r.ours.Do(args)
	if got.Kind == '-' {
		r.t.Errorf("%.40q: %s", args, got.Text)
	}
	r.compare(args, got)
}

func (r libraryRun) compare(args []string, got conversation.Value) {
	want, err := r.redis.Do(args)
	if err != nil || got.String() != want.String() || strings.Contains(want.Text, "user_function") {
		r.t.Errorf("%.40q: got %v, want %v (%v)", args, got, want, err)
	}
}
