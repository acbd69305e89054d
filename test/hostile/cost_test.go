//go:build long

package hostile

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/random"
	"holdfast/test/kit/wait"
)

const plainLoop = "local n,i=2^50,0 while i<n do i=i+1 end"

// scriptGroup is scripts that run until a limit ends them.
type scriptGroup struct {
	name, steps string
	keys        string // a script that fills the keyspace first
	scripts     []string
}

// Scripts with little data get a twenty-fifth of the default limit, because their time is linear in it.
func scriptGroups(t testing.TB, seed uint64) []scriptGroup {
	return []scriptGroup{
		{"operations", "10000000", "", scriptsIn(t, "testdata/operations.txt")},
		{"commands", "10000000", keysOfAllTypes, commandLoops(seed, 2)},
		{"mixtures", "250000000", "", mixtures(seed, 10)},
		{"heaps", "250000000", "", scriptsIn(t, "testdata/heaps.txt")},
	}
}

func (g scriptGroup) start(t testing.TB) *harness.Node {
	n := startAlone(t)
	suite.MustDo(t, n, "EVAL", g.keys, "0")
	suite.MustDo(t, n, "CONFIG", "SET", "script-max-instructions", g.steps)
	return n
}

// Every kind of work counts towards a limit, which ends the script and undoes its writes.
func TestScriptCosts(t *testing.T) {
	seed := harness.Seed(t)
	t.Logf("HOLDFAST_SEED=%d", seed)
	for _, group := range scriptGroups(t, seed) {
		t.Run(group.name, func(t *testing.T) {
			n := group.start(t)
			keys := suite.MustDo(t, n, "DBSIZE")
			for _, script := range group.scripts {
				runToLimit(t, n, script)
				if got := suite.MustDo(t, n, "DBSIZE"); got != keys {
					t.Fatalf("%s: got %v keys, want %v", script, got, keys)
				}
			}
		})
	}
}

// BenchmarkScriptCosts reports the processor time that each group's costliest script takes to reach a limit and be undone, as a
// ratio to a plain loop's. That time includes the garbage collector's. It logs the scripts that exceed the goal.
func BenchmarkScriptCosts(b *testing.B) {
	const goal, tries = 2, 4 // other programs make single runs slow
	for _, group := range scriptGroups(b, 1) {
		b.Run(group.name, func(b *testing.B) {
			n := group.start(b)
			var plain time.Duration
			var worst float64
			for b.Loop() {
				for i, script := range group.scripts {
					ratio := math.Inf(1)
					for try := 0; try < tries && ratio > goal; try++ {
						if try > 0 || i%10 == 0 {
							plain = timeToLimit(b, n, plainLoop)
						}
						ratio = min(ratio, float64(timeToLimit(b, n, script))/float64(plain))
					}
					if ratio > goal {
						b.Logf("%.2f times %v: %s", ratio, plain.Round(time.Millisecond), script)
					}
					worst = max(worst, ratio)
				}
			}
			b.ReportMetric(worst, "worst/plain")
		})
	}
}

// startAlone starts a cluster of one node, whose scripts may take the default amount of memory.
func startAlone(t testing.TB) *harness.Node {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1, Flags: []string{"--commit-timeout", wait.Timeout.String()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	n := c.Nodes[0]
	suite.MustDo(t, n, "CONFIG", "SET", "maxmemory", "1536mb")
	wait.For(t, func() error { // a new cluster first learns how much memory its nodes have
		_, err := n.Do("EVAL", "return #('x'):rep(6e7)", "0")
		return err
	})
	return n
}

// timeToLimit returns the node's processor time for runToLimit.
func timeToLimit(t testing.TB, n *harness.Node, script string) time.Duration {
	t.Helper()
	used := func() time.Duration {
		info, err := n.Info("cpu")
		if err != nil {
			t.Fatal(err)
		}
		user, _ := time.ParseDuration(info["used_cpu_user"] + "s")
		system, _ := time.ParseDuration(info["used_cpu_sys"] + "s")
		return user + system
	}
	before := used()
	runToLimit(t, n, script)
	return used() - before
}

// runToLimit runs a script that a limit has to end.
func runToLimit(t testing.TB, n *harness.Node, script string) {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(wait.Timeout))
	if reply, err := conn.Do("EVAL", script, "0"); err == nil || !strings.Contains(err.Error(), "exceeded the limit") {
		t.Fatalf("%s: got %s, want the error of a limit", script, describe(reply, err))
	}
}

// scriptsIn returns the lines of a file, without the comment in its first one.
func scriptsIn(t testing.TB, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")[1:]
}

// mixtures returns scripts that make, keep and visit random kinds of values in one loop.
func mixtures(seed uint64, count int) (scripts []string) {
	values := []string{"i", "i/7", "{}", "{v}", "{id=i,next=v}", "'k'..i", "s..s", "s:sub(i%9)", "s:rep(20)", "function() return i end",
		"cjson.decode('[1,{\"a\":\"b\"}]')", "cmsgpack.pack(i,s)", "s:match('(%a+):')", "select(2,pcall(error,{}))",
		"redis.call('incr','n')", "redis.call('set','k'..i,s)", "redis.call('sadd','s',i)", "t[i*7919%(#t+1)]"}
	places := []string{"local x", "v", "t[#t+1]", "t[i%1000+1]", "t[i*7919%(#t+1)+1]", "h[i*7919%100003]", "h[s..i]"}
	dice := rand.New(rand.NewPCG(seed, 0))
	for range count {
		var body strings.Builder
		for range 1 + dice.IntN(4) {
			fmt.Fprintf(&body, "%s=%s ", places[dice.IntN(len(places))], values[dice.IntN(len(values))])
		}
		scripts = append(scripts, "local t,h,s,v={},{},'bull:mail' for i=1,1e15 do "+body.String()+"end")
	}
	return scripts
}

// keysOfAllTypes fills the keys that package random names: three with about the most elements that a compact encoding holds,
// which is searched from end to end, and one with many more.
const keysOfAllTypes = `
	for k, size in pairs({[0] = 100, 100, 127, 2000}) do
		for i = 1, size do
			redis.call('append', 's' .. k, 'a')
			redis.call('rpush', 'l' .. k, 'm' .. i)
			redis.call('sadd', 'e' .. k, k == 0 and i or 'm' .. i)
			redis.call('hset', 'h' .. k, 'f' .. i, i)
			redis.call('zadd', 'z' .. k, i / 7, 'm' .. i)
			redis.call('zadd', 'y' .. k, 0, 'm' .. i)
			redis.call('pfadd', 'p' .. k, i)
			redis.call('geoadd', 'g' .. k, 13 + i / size, 38 + i % 7, 'm' .. i)
			redis.call('xadd', 'x' .. k, i, 'a', i)
		end
		for _, group in ipairs({'g', 'h'}) do
			redis.call('xgroup', 'create', 'x' .. k, group, 0)
			redis.call('xreadgroup', 'group', group, 'a', 'count', 50, 'streams', 'x' .. k, '>')
		end
	end`

// commandLoops returns so many scripts for each command, each of which repeats a random command line.
func commandLoops(seed uint64, each int) (scripts []string) {
	source, made := random.New(seed), map[string]int{}
	for range 2000 * each {
		args := source.Command()
		if made[args[0]] == each {
			continue
		}
		made[args[0]]++
		for i, arg := range args {
			args[i] = luaString(arg)
		}
		scripts = append(scripts, "local line={"+strings.Join(args, ",")+"} while true do redis.pcall(unpack(line)) end")
	}
	return scripts
}

func luaString(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '\\' || c == '\'' {
			fmt.Fprintf(&b, `\%03d`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "'" + b.String() + "'"
}
