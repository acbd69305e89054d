package compat

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// Random expressions mean the same in our Lua and in that of Redis, errors included. Strings,
// patterns and formats are the larger part of them, because Holdfast has its own of all three.
func TestLuaExpressions(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	seed := *differentialSeed
	if seed == 0 {
		seed = need.Seed(t)
	}
	t.Logf("-differential-seed %d", seed)
	g := &luaSource{rand.New(rand.NewPCG(seed, 0))}
	ours, redis := conversation.NewMachine(), dialServers(t, 2, suite.StartRedis(t).Addr)
	defer redis.Close()
	expressions := 0
	for left := 50 * *differentialRounds; left > 0 && !t.Failed(); left-- {
		var script strings.Builder
		var list []string
		for range 50 {
			list = append(list, g.expression(3))
			fmt.Fprintf(&script, "show(function() return %s end)\n", list[len(list)-1])
		}
		args := []string{"EVAL", showResults + script.String() + "return results", "0"}
		got, err := ours.Do(args)
		if err != nil {
			t.Fatal(err)
		}
		want, err := redis.Do(args)
		if err != nil {
			t.Fatal(err)
		}
		if got.Kind != '*' || want.Kind != '*' {
			t.Fatalf("got %v, want %v, from\n%s", got, want, script.String())
		}
		for i := range want.Items {
			if got := got.Items[i].Text; got != want.Items[i].Text {
				t.Errorf("%s\n got %q\nwant %q", list[i], got, want.Items[i].Text)
			}
		}
		expressions += len(list)
	}
	t.Logf("%d expressions", expressions)
}

// showResults defines show, which writes down what a function returns. It also defines canonical, because
// the signs of zero and of NaN depend on the processor.
const showResults = `
local function canonical(x)
	if x == x and x ~= 0 then return x end
	return 0
end
local function fmod(...) return canonical(math.fmod(...)) end
local results = {}
local plain = tostring
local function tostring(...)
	local kind = type((...))
	return (kind == 'table' or kind == 'function') and kind or plain(...) -- without its address
end
local function text(v, depth)
	if type(v) == 'table' and depth < 3 then
		local parts = {}
		for i = 1, #v do parts[#parts+1] = text(v[i], depth + 1) end
		return '{' .. table.concat(parts, ',') .. '}'
	elseif type(v) == 'string' then
		return string.format('%q', v)
	elseif type(v) == 'function' or type(v) == 'table' or v ~= v then
		return type(v)
	end
	return tostring(v)
end
local function show(f)
	local all = {pcall(f)}
	local parts = {}
	for i = 1, select('#', unpack(all)) do parts[i] = text(all[i], 0) end
	results[#results+1] = table.concat(parts, ' ')
end
`

// luaSource makes random expressions of Lua.
type luaSource struct{ *rand.Rand }

func (g *luaSource) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g *luaSource) expression(depth int) string {
	if depth == 0 {
		return g.pick(g.number(), g.text(), g.text(), "nil", "true", "false", "{}", "{1,2,3}")
	}
	e := func() string { return g.expression(g.IntN(depth)) }
	switch g.IntN(12) {
	case 0, 1:
		return "canonical(" + e() + " " + g.pick("+", "-", "*", "/", "%", "..", "==", "~=", "<", "<=", ">", ">=", "and", "or") + " " + e() + ")"
	case 2:
		operand := e()
		if operand == "0" {
			operand = "7" // after -(0), Redis's compiler may take other zeros of the script for -0
		}
		return "canonical(" + g.pick("not ", "-", "#") + "(" + operand + "))"
	case 3:
		// Without a nil in front of further results, because the length of such a table is unspecified.
		return "{" + g.pick(e()+",("+e()+")", e()+" or 0,"+e()) + "}"
	case 4, 5:
		return fmt.Sprintf("string.%s(%s,%s,%s)", g.pick("find", "match", "find", "match"), g.subject(), g.pattern(), g.pick(g.number(), "1", "nil"))
	case 6:
		return fmt.Sprintf("string.gsub(%s,%s,%s)", g.subject(), g.pattern(), g.pick(g.text(), "'<%0>'", "'%1%%'", "{a='x',b=false}", "string.upper", "function(...) return select('#',...) end"))
	case 7:
		return fmt.Sprintf("(function() local r = {} for a, b in string.gmatch(%s,%s) do r[#r+1] = {a,b or '-'} if #r > 9 then break end end return r end)()", g.subject(), g.pattern())
	case 8:
		return fmt.Sprintf("string.format(%s,%s,%s)", g.format(), e(), e())
	case 9:
		return fmt.Sprintf("string.%s(%s,%s,%s)", g.pick("sub", "byte", "upper", "lower", "len", "reverse", "char", "rep"), e(), g.small(), g.small())
	case 10:
		if g.IntN(4) == 0 { // a far position would keep Redis busy for minutes
			return fmt.Sprintf("(function(t) table.insert(t,%s,%s or 0) return t end)({1,'b',%s or 0})", g.pick("1", "2", "3", "4"), e(), e())
		}
		return fmt.Sprintf("table.%s(%s,%s,%s)", g.pick("concat", "remove", "sort", "maxn", "getn"), e(), e(), g.small())
	}
	return fmt.Sprintf("%s(%s,%s)", g.pick("tostring", "tonumber", "type", "select", "unpack", "math.floor", "math.ceil", "math.max", "math.min", "math.abs",
		"fmod", "rawequal", "assert", "error", "ipairs", "bit.band", "bit.lshift", "bit.tohex", "cjson.encode", "cjson.decode", "cmsgpack.pack"), e(), e())
}

func (g *luaSource) small() string { return g.pick("-3", "-1", "0", "1", "2", "5", "'2'", "nil") }

func (g *luaSource) number() string {
	return g.pick("0", "1", "-1", "2", "3.5", "-0.25", "10", "255", "1e15", "1e100", "123456789012", "0x1f", "1/3", fmt.Sprint(g.IntN(1000)))
}

func (g *luaSource) text() string {
	return g.pick("''", "'a'", "'abc'", "'10'", "' 7 '", "'0x10'", "'1e2'", "'[1,2]'", "'{\"a\":1}'", "'a\\0b'", "'%d'", "'x\\n\"y\\\\'", g.subject())
}

// subject is a string of few different letters, so that patterns match often.
func (g *luaSource) subject() string {
	var b strings.Builder
	for range g.IntN(12) {
		b.WriteString(g.pick("a", "a", "b", "B", "1", " ", "(", ")", "-", "%%", ".", "\\0", "\\n"))
	}
	return "'" + strings.ReplaceAll(b.String(), "%%", "%") + "'"
}

func (g *luaSource) pattern() string {
	var b strings.Builder
	b.WriteString(g.pick("", "", "", "^"))
	open := 0
	for range 1 + g.IntN(5) {
		if g.IntN(5) == 0 {
			b.WriteString("(")
			open++
		}
		b.WriteString(g.pick("a", "b", ".", "%a", "%d", "%s", "%w", "%A", "%W", "%p", "%%", "%.", "[ab]", "[^ab]", "[a-c1]", "[%a%d]", "[]]", "()", "%b()", "%f[%a]", "%z", "%1", "-", "(", ")", "%", "["))
		b.WriteString(g.pick("", "", "", "*", "+", "-", "?"))
		if open > 0 && g.IntN(2) == 0 {
			b.WriteString(")")
			open--
		}
	}
	b.WriteString(strings.Repeat(")", open))
	b.WriteString(g.pick("", "", "", "$"))
	return "'" + b.String() + "'"
}

func (g *luaSource) format() string {
	var b strings.Builder
	for range 1 + g.IntN(2) {
		b.WriteString(g.pick("", "x", "%%") + "%" + g.pick("", "", "-", "0", "+", " ", "#") + g.pick("", "", "0", "+", "#") + g.pick("", "", "5", "12", "100") + g.pick("", "", ".2", ".0", ".10", ".123"))
		b.WriteString(g.pick("d", "i", "u", "x", "X", "o", "c", "e", "f", "g", "G", "s", "s", "q", "y"))
	}
	return "'" + b.String() + "'"
}
