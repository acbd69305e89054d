//go:build long

package fsm

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// typical are scripts whose work is linear in n, with a size at which redis-server needs some tens of milliseconds.
var typical = []struct {
	name            string
	n               int
	prepare, script string
}{
	{"empty loop", 10e6, "", "for i=1,n do end"},
	{"arithmetic", 3e6, "", "local s=0 for i=1,n do s=s+i%7 end"},
	{"fields", 2e6, "", "local t={a=1,b=2} for i=1,n do if t.a<t.b then t.c=t.a end end"},
	{"calls", 1e6, "", "local function f(a,b) return a+b end local s=0 for i=1,n do s=f(s,1) end"},
	{"array", 500e3, "", "local t,s={},0 for i=1,n do t[#t+1]=i end for _,v in ipairs(t) do s=s+v end"},
	{"records", 150e3, "", "local t={} for i=1,n do t[i]={id=i,state='due'} end"},
	{"string keys", 70e3, "", "local t={} for i=1,n do t['job:'..i]=i end for k,v in pairs(t) do end"},
	{"sort", 60e3, "", "local t={} for i=1,n do t[i]=i*7919%100003 end table.sort(t)"},
	{"format", 100e3, "", "for i=1,n do local s=string.format('%s:%d','job',i) end"},
	{"patterns", 100e3, "", "for i=1,n do local a,b=string.match('bull:mail:1234','(%a+):(%d+)') end"},
	{"cjson", 20e3, "", `for i=1,n do cjson.encode(cjson.decode('{"id":42,"name":"send-mail","to":"a@example.org","tags":["a","b"]}')) end`},
	{"cmsgpack", 30e3, "", "for i=1,n do cmsgpack.unpack(cmsgpack.pack({id=i,name='send-mail',tags={'a','b'}})) end"},
	{"GET", 80e3, "redis.call('set','k','v')", "for i=1,n do redis.call('get','k') end"},
	{"INCR", 80e3, "", "for i=1,n do redis.call('incr','n') end"},
	{"SET", 40e3, "", "for i=1,n do redis.call('set','k'..i,'v') end"},
	{"HSET", 25e3, "", "for i=1,n do redis.call('hset','k'..i,'name','mail','data','{}','opts','{}','delay','0') end"},
	{"ZADD", 30e3, "", "for i=1,n do redis.call('zadd','z',i,'m'..i) end"},
	{"XADD", 30e3, "", "for i=1,n do redis.call('xadd','s','*','event','added','id',i) end"},
	{"RPUSH and LPOP", 40e3, "", "for i=1,n do redis.call('rpush','l','x') end for i=1,n do redis.call('lpop','l') end"},
	{"KEYS and DEL", 40e3, "for i=1,n do redis.call('set','k'..i,'v') end", "for _,k in ipairs(redis.call('keys','k*')) do redis.call('del',k) end"},
	{"LRANGE", 200e3, "for i=1,n do redis.call('rpush','l','job:'..i) end", "return #redis.call('lrange','l',0,-1)"},
	{"SMEMBERS", 100e3, "for i=1,n do redis.call('sadd','s','job:'..i) end", "return redis.call('smembers','s')"},
	{"backlog of 1 KB", 10e3, "for i=1,n do redis.call('zadd','z',1,i..('x'):rep(1000)) end",
		"local all=redis.call('zrange','z',0,-1) redis.call('del','z') for i=1,n-99,100 do redis.call('rpush','l',unpack(all,i,i+99)) end return all"},
}

// The default limits admit what redis-server runs in about a quarter of a second. They are the same on every machine, whereas Redis
// does more on a fast processor, so the test asks for a fifth. It times each script on Redis, and then scales it to that span.
func TestDefaultLimitsAgainstRedis(t *testing.T) {
	const span = 200 * time.Millisecond
	need.Programs(t, "redis-server")
	redis, err := harness.StartRedis(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Kill()
	redisCPU := func() time.Duration {
		info, err := redis.Info("cpu")
		if err != nil {
			t.Fatal(err)
		}
		user, _ := strconv.ParseFloat(info["used_cpu_user"], 64)
		system, _ := strconv.ParseFloat(info["used_cpu_sys"], 64)
		return time.Duration((user + system) * 1e9)
	}
	for _, test := range typical {
		source := func(text string, n int) string { return fmt.Sprintf("local n=%d %s", n, text) }
		var theirs time.Duration
		for _, line := range [][]string{{"FLUSHALL"}, {"EVAL", source(test.prepare, test.n), "0"}, {"EVAL", source(test.script, test.n), "0"}} {
			began := redisCPU()
			if _, err := redis.Do(line...); err != nil {
				t.Fatalf("%s: %v", test.name, err)
			}
			theirs = redisCPU() - began
		}
		n := int(float64(test.n) * float64(span) / float64(theirs))
		m := newVersioned(LatestVersion)
		m.do("CONFIG|SET|node-memory|4000000000|script-max-instructions|2000000000;EVAL|" + source(test.prepare, n) + "|0")
		m.do(fmt.Sprint("CONFIG|SET|script-max-instructions|", scriptWorkLimit.Default))
		runtime.GC()
		began := processCPU()
		reply := m.do("EVAL|" + source(test.script, n) + "|0")
		ours := processCPU() - began
		t.Logf("%-16s n=%-9d %4d million instructions, %5d ms: %4.1f times redis-server", test.name, n, m.work/1e6, ours.Milliseconds(), float64(ours)/float64(span))
		if strings.HasPrefix(reply, "-") {
			need.TooSlow(t, "%s: %s", test.name, reply)
		}
	}
}

// processCPU includes the garbage collector.
func processCPU() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
