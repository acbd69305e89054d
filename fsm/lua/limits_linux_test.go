//go:build long

package lua

import (
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// hostile are the most expensive scripts that are known, at least one for each operator and function whose
// work depends on its arguments. All of them run until a limit.
var hostile = strings.Split(strings.TrimSpace(`
while true do end
local a,b=1.5,2.5 while true do a=a*b b=b/a end
local t={a=1,b=2,c=3,d=4,e=5,f=6,g=7,h=8} while true do local x=t.h end
while true do local t={1,2,3,4,5,6,7,8} end
while true do local t={a=1,b=2,c=3,d=4} end
local x while true do local f=function() return x end end
local function f(a,b,c) return a end while true do f(1,2,3) end
local function f(...) return ... end while true do f(1,2,3) end
local function f() return 1+f() end while true do pcall(f) end
local function f(n) if n==0 then return 0 end return f(n-1) end while true do f(1000) end
local function f(n) if n>0 then return (f(n-1)) end end while true do f(5000) end
while true do pcall(error,'x') end
while true do pcall(error,'x',1e15) end
local t={} while true do pcall(function() return t.x.y end) end
local s=string.rep('a',1e5) while true do local x = s..'b' end
local s=string.rep('a',1e5) local r=s..'' while true do local x = s==r end
local s=string.rep('a',1e5) local r=s..'' while true do local x = s<r end
local s=string.rep('a',1e5) local t={[s..'']=1} while true do local x = t[s] end
local s=string.rep('a',1e7) while true do local x = ('')[s] end
local s=string.rep('a',1e7) local t={[s]=1} while true do next(t,s) end
local s=string.rep('1',1e4) while true do local x = s+1 end
local t={} for i=1,90 do t=setmetatable({},{__index=t}) end while true do local x=t.y end
local mt={__add=function(a,b) return a end} local t=setmetatable({},mt) while true do t=t+1 end
while true do local x=2.1^0.3 end
while true do local x=2.1^63 end
while true do local x=0.5^1073.3 end
local f=math.tan while true do f(1e40) end
local f=math.cos while true do f(1e-155) end
local f=math.acos while true do f(0.7) end
local f=math.atan2 while true do f(-3,-2) end
local f=math.tanh while true do f(0.7) end
local f=math.log10 while true do f(0.7) end
while true do local x = 1.1 .. '' end
local s=('b'):rep(1e7)..'%a' while true do ('a'):find(s) end
local s=('b'):rep(1e7)..'%a' while true do ('a'):gsub(s,'') end
local s=('b'):rep(1e7) while true do ('%.1s'):format(s) end
local s=('%1'):rep(3e6) while true do ('a'):gsub('()',s) end
local s=('b'):rep(1e7) while true do pcall(cjson.encode_keep_buffer,s) end
local s=('0'):rep(1e7) while true do for i=s,0 do end end
while true do string.find(('a'):rep(110), 'a*a*a*a*b') end
while true do string.find(('a'):rep(1e5), '.-.-.-b') end
while true do string.find(('a'):rep(1e4), '(.*)(.*)(.*)b') end
while true do string.find(('a'):rep(1e5), '[' .. ('b'):rep(1e5) .. ']') end
while true do string.find(('('):rep(1e5), '%b()') end
local s,p=('a'):rep(1e5),('a'):rep(5e4)..'b' while true do string.find(s, p, 1, true) end
local s=('a'):rep(1e4) while true do string.gsub(s, 'a', 'b') end
local s=('a'):rep(1e4) while true do string.gsub(s, 'a', function() end) end
while true do for w in string.gmatch('a b c d', '%a') do end end
while true do string.format('%d %s %5.2f', 1, 'x', 1.5) end
while true do string.format('%99.99f', 1e308) end
local s=('x'):rep(1e5) while true do string.format('%q', s) end
while true do tostring(1e300/3) end
while true do tonumber('1.5') end
local s=('x'):rep(1e5) while true do s:upper() end
while true do ('abc'):sub(2) end
while true do math.fmod(1e300,3) end
while true do bit.tohex(255) end
local t={} for i=1,1e4 do t[i]=(i*7919)%1e4 end while true do table.sort(t) table.sort(t,function(a,b) return a>b end) end
local t={} for i=1,1e4 do t[i]=i end while true do table.insert(t,1,0) table.remove(t,1) end
while true do table.insert({},-1e9,0) end
local t={} while true do t[#t+1]=1 end
local t={} t[67108862]=1 t[1e15]=1 while true do t[-#t]=1 end
local t={} local i=0 while true do i=i+1 t['k'..i]=i end
local t={} local i=0 while true do i=i+1 t[i]={} end
local t={} for i=1,1e4 do t[-i]=i end for i=1,1e4 do t[-i]=nil end while true do next(t) end
local t={} for i=1,1e4 do t[-i]=i end while true do for k,v in pairs(t) do end end
local t={} for i=1,7000 do t[i]=i end while true do math.max(unpack(t)) end
local t={} for i=1,1e4 do t[i]=i end while true do table.concat(t) end
local t={} for i=1,1e4 do t[i]=i end while true do cjson.encode(t) end
local s=('\1'):rep(8e6) while true do cjson.encode(s) end
local s='['..('1,'):rep(1e4)..'1]' while true do cjson.decode(s) end
local s='"'..('\\u0041'):rep(1e4)..'"' while true do cjson.decode(s) end
local s=('['):rep(1000)..(']'):rep(1000) while true do cjson.decode(s) end
local s=('\1'):rep(7e3) while true do cmsgpack.unpack(s) end
local t={} for i=1,1e4 do t[i]=i end while true do cmsgpack.pack(t) end
while true do struct.pack('i4i4i4',1,2,3) end
local f=('b'):rep(7e3) while true do struct.unpack(f,f) end
local s='return {'..('1,'):rep(1e4)..'}' while true do loadstring(s) end
local s=('x()'):rep(1e4) while true do loadstring(s) end
while true do load(function() return ' ' end) end
while true do loadstring('x=') end
local s=('a'):rep(1e7) while true do loadstring('',s) end
local s=('local function f('..('a,'):rep(190)..'a) '):rep(90)..('x=x '):rep(15000) while true do loadstring(s) end
local s=('a'):rep(1e7) while true do pcall(struct.size,s) end
local s=('a'):rep(1e7) while true do pcall(struct.unpack,'s',s) end
local t={} for i=1,98 do t=setmetatable({},{__newindex=t}) end while true do t.x=nil end
local t={} for i=1,5e3 do t[-i]=i end for i=2,5e3 do t[-i]=nil end while true do cmsgpack.pack(t) end
local function f(a,b,c,d,e,g,h,i,j,k) return function() return a,b,c,d,e,g,h,i,j,k end end while true do f() end
`), "\n")

// No script takes more than two seconds to reach the default limit on a fast processor. Each one gets a twentieth of the
// instructions here, and may take five times its share, because processors differ and others use them too.
func TestLimitsBoundTime(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	env := NewEnvironment(nil)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for _, script := range hostile {
		program, err := env.compileScript(script)
		if err != nil {
			t.Errorf("%s: %v", script, err)
			continue
		}
		vm := env.NewVM(nil)
		vm.SetLimits(Limits{Steps: 12_500_000, Memory: 768 << 20, Supplements: true})
		vm.UsePortableMath()
		began := harness.ThreadCPU(t)
		if limit := untilLimit(func() { _, err = vm.Run(program, nil, nil) }); limit == nil {
			t.Errorf("%s: ends without reaching a limit: %v", script, err)
		}
		const most = 500 * time.Millisecond
		took := harness.ThreadCPU(t) - began
		t.Logf("%4.1f ns for each instruction: %s", float64(took)/float64(vm.Work()), script)
		if took > most {
			t.Errorf("%s: takes %v, more than %v", script, took, most)
		}
	}
}

// arguments are for functions that expect all kinds of them.
var arguments = strings.Split(strings.TrimSpace(`
''
'abc'
'abc','b'
'abc','b','c'
'abc',1,0
'x',1
'x='
'1e5'
'[1,2]'
'a','(.)','%1'
'%d %s',1,2
'%5.3f',1.25
'>i8i8i8',1,2,3
'\147\1\2\3'
'#',1,2
1.5
3,7
1,-1
nil
{1,2,3}
{1,2,3},1
{a=1,b=2}
{{},{},{{}}}
{3,1,2},function(a,b) return a<b end
{},{__index=type}
function() end
error,'x'
`), "\n")

// No function of a library takes much longer than it is charged for, whatever it is given. Each gets
// some arguments by chance, and a million instructions.
func TestFunctionsBoundTime(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	env := NewEnvironment(nil)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	measure := func(function string) {
		script := "local f=" + function + " while true do pcall(f," + arguments[rand.IntN(len(arguments))] + ") end"
		program, err := env.compileScript(script)
		if err != nil {
			t.Fatal(err)
		}
		vm := env.NewVM(nil)
		vm.SetLimits(Limits{Steps: 1_000_000, Memory: maxMemory, Supplements: true})
		vm.UsePortableMath()
		began := harness.ThreadCPU(t)
		untilLimit(func() { vm.Run(program, nil, nil) })
		took := harness.ThreadCPU(t) - began
		t.Logf("%4.1f ns for each instruction: %s", float64(took)/1e6, script)
		if took > 60*time.Millisecond {
			t.Errorf("%s: a million instructions take %v", script, took)
		}
	}
	for _, global := range env.globals.entries {
		name := global.key.(string)
		library, ok := global.value.(*Table)
		if !ok {
			measure(name)
			continue
		}
		for _, member := range library.entries {
			measure(name + "." + member.key.(string))
		}
	}
}

// However a script calls itself, it uses less of Go's stack than 128 MB, an eighth of what a process
// has. More would end this test's process.
func TestLimitsBoundStack(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	defer debug.SetMaxStack(debug.SetMaxStack(128 << 20))
	env := NewEnvironment(nil)
	nested := func(begin, before, after string) string {
		return "local function f() " + begin + strings.Repeat(before, 90) + "f()" + strings.Repeat(after, 90) + " end f()"
	}
	for _, script := range []string{
		"local function f() return 1+f() end f()",
		"local function f() pcall(f) end f()",
		"local function f() xpcall(f,f) end f()",
		"local function f() table.sort({1,2},f) end f()",
		"local function f() string.gsub('a','a',f) end f()",
		"local function f() for x in f do end end f()",
		"local function f() load(f) end f()",
		"local function f() tostring(setmetatable({},{__tostring=f})) end f()",
		"local function f(...) f(1,2,3,...) end f()",
		"local function f() loadstring('local f=... f()')(f) end f()",
		"local t t=setmetatable({},{__index=function(s,k) return t[k]..'x' end}) return t.x",
		"local t t=setmetatable({},{__concat=function(a,b) return (a..b) end}) return t..1",
		"local t t=setmetatable({},{__lt=function(a,b) return (a<b) end}) return t<setmetatable({},getmetatable(t))",
		nested("local x=", "{", "}"), nested("local x=", "(1+", ")"), nested("local x=", "not ", ""), nested("local x=", "f(", ")"),
		nested("", "do ", " end"), nested("", "for i=1,2 do ", " end"), nested("", "for i in pairs({1}) do ", " end"), nested("", "repeat ", " until 1"),
		"local function f() local x=f()" + strings.Repeat("+1", 4000) + " end f()",
		"local function f() local x=f()" + strings.Repeat("()", 4000) + " end f()",
	} {
		program, err := env.compileScript(script)
		if err != nil {
			t.Errorf("%.80s: %v", script, err)
			continue
		}
		untilLimit(func() { env.NewVM(nil).Run(program, nil, nil) })
	}
	for _, part := range []string{"not ", "-", "(", "{", "#", "a.", "a(", "a[", "1+", "1^", "1 ..", "a=a ", "do ", "if a then ", "while a do ", "repeat ", "function a() ", "for i=1,2 do ", "a,", "f()", "{{},", "elseif "} {
		for _, prefix := range []string{"", "return ", "if a then "} {
			env.compileScript(prefix + strings.Repeat(part, maxSource/len(part)-20))
		}
	}
}
