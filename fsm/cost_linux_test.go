//go:build long

package fsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// expensive are commands that touch much, for the keys of TestScriptWork. Some of them answer little.
var expensive = strings.Split(strings.TrimSpace(`
APPEND b x
BITCOUNT b
BITFIELD b SET u8 0 1
BITOP NOT d b
COPY h h2 REPLACE
GEOSEARCH z FROMLONLAT 0 0 BYRADIUS 30000 km COUNT 1
GET b
GETRANGE b 5 6
HDEL h 1
HGETALL h
HINCRBYFLOAT h f 1.5
HSCAN h 0 MATCH *a*a*a*b COUNT 10000
KEYS *
LCS p p
LPOS l nosuch
LRANGE l 0 -1
LSET l 5000 x
MEMORY USAGE h
OBJECT ENCODING h
PFCOUNT nosuch neither
PUBLISH c x
RENAME h h
RPOPLPUSH l l
SCAN 0 COUNT 10000 MATCH nosuch
SDIFF s s2 s2 s2 s2 s2 s2 s2
SETBIT b 7 1
SETRANGE b 5 x
SETRANGE new 500000000 x
SORT l BY k* GET k* ALPHA
SMOVE s s2 m1
SORT l BY {long}*
SORT l BY nosort GET {long}*
SORT s BY nosort GET # LIMIT 0 1
SUNIONSTORE d s s2
ZADD z INCR 5 m1
ZRANGE z 0 -1
ZRANGEBYSCORE z -inf inf LIMIT 9000 1
ZREMRANGEBYRANK z 0 10
ZUNIONSTORE d 2 z s
{long} x
KEYS {long}
OBJECT {long} x
ZADD z {long} m
`), "\n")

// What commands do for a script counts towards its limits: a script that calls an expensive command again
// and again reaches one as soon as any other script does.
func TestScriptWork(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for _, line := range expensive {
		m := New()
		m.version, m.settings = LatestVersion, settings{{NodeMemorySetting, "4000000000"}, {ScriptWorkSetting, "25000000"}}
		m.applySettings()
		run := func(args ...string) (Reply, int) {
			tx := Tx{m: m, now: 1000}
			reply := tx.run(commandCall(args...))
			return reply, tx.work
		}
		for i := range 20 {
			var pairs, members []string
			for k := i * 500; k < i*500+500; k++ {
				members, pairs = append(members, fmt.Sprint("m", k)), append(pairs, fmt.Sprint(k), fmt.Sprint("m", k))
			}
			run(append([]string{"SADD", "s"}, members...)...)
			run(append([]string{"SADD", "s2"}, members[:250]...)...)
			run(append([]string{"RPUSH", "l"}, members...)...)
			run(append([]string{"ZADD", "z"}, pairs...)...)
			run(append([]string{"HSET", "h"}, pairs...)...)
			run(append([]string{"MSET"}, pairs...)...)
		}
		run("SETRANGE", "b", "1000000", "x")
		run("SET", "p", strings.Repeat("a", 2000))
		call := "redis.pcall('" + strings.Join(strings.Fields(line), "','") + "')"
		script := "local long = ('x'):rep(1e6) for i = 1, 1e9 do " + strings.ReplaceAll(call, "{long}", "'..long..'") + " end"
		began := harness.ThreadCPU(t)
		reply, work := run("EVAL", script, "0")
		took := harness.ThreadCPU(t) - began
		if !strings.Contains(string(reply), "exceeded the limit") {
			t.Errorf("%s: %.100q", line, reply)
		}
		t.Logf("%4.1f ns for each instruction: %s", float64(took)/float64(work), line)
		if took > time.Second { // five times its share of two seconds
			t.Errorf("%s: %v until the limit, and %d instructions", line, took, work)
		}
	}
}
