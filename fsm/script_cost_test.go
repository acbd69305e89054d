package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// What a script is charged decides the outcome of entries in a log. The numbers of version 3 are those of its release.
func TestScriptCharges(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, script string
		v3, v4       int
	}{
		{"many tables that stay alive", "local t={} for i=1,5e5 do t[i]={} end", 22_000_365, 23_535_718},
		{"a long list in random order", "local n=2^16 local t={} for i=1,n do t[i]=(i*1664525+12345)%n+1 end local x=1 for i=1,n do x=t[x] end", 2_621_834, 5_483_834},
		{"the same list in order", "local t={} for i=1,2^16 do t[i]=i end local s=0 for i=1,#t do s=s+t[i] end", 2_228_617, 2_433_418},
		{"a number out of range", "return tonumber('1e309')", 378, 5_028},
		{"a usual number", "return tonumber('1729000000.25')", 386, 386},
		{"a huge quotient", "return math.fmod(1e308,1e-308)", 418, 6_863},
		{"a subnormal product", "local a=1e-155 return a*a,-a,math.sin(a)", 374, 1_375},
		{"an intersection of compact sorted sets", "for i=1,100 do redis.call('zadd','z',i,i) end redis.call('zinterstore','o',2,'z','z')", 114_064, 204_916},
		{"a union of compact sets", "for i=1,100 do redis.call('sadd','s','m'..i) end redis.call('sunion','s','s') redis.call('sunion','s','s','s','s','s')", 100_136, 180_409},
		{"a tiny score", "return redis.call('zcount','z','1e-320','1')", 682, 5_418},
		{"new databases", "return redis.call('flushall')", 609, 8_644},
		{"many members at once", "local t={} for i=1,250 do t[i]=i end redis.call('zadd','z',unpack(t))", 20_393, 61_624},
		{"a set that changes its form", "for i=1,129 do redis.call('sadd','s','m'..i) end redis.call('srem','s','m1')", 49_182, 93_780},
		{"a scan of a compact set", "for i=1,100 do redis.call('sadd','s',i) end redis.call('sscan','s',0)", 37_246, 46_795},
		{"a scan of a compact hash", "for i=1,100 do redis.call('hset','h',i,i) end redis.call('hscan','h',0)", 45_534, 62_319},
		{"searches in a compact hash", "for i=1,500 do redis.call('hset','h',i,i) end redis.call('hexpire','h',9,'fields',3,7,8,9)", 195_031, 563_436},
		{"an element that is copied in one piece", "redis.call('rpush','l',('x'):rep(2e7))", 5_001_177, 20_392_298},
		{"a search in a block of a stream", "for i=1,100 do redis.call('xadd','x',i,'a',i) end redis.call('xrange','x',99,99)", 49_323, 47_487},
		{"the commands that add a job to a queue", "redis.call('hmset','j','name','n','data','{}','opts','{}','delay',0) redis.call('lpush','w',1) redis.call('publish','c',1)", 4_234, 2_863},
	} {
		for v, want := range map[Version]int{Version3: test.v3, Version4: test.v4} {
			m := newVersioned(v)
			reply := m.do(fmt.Sprintf("CONFIG|SET|node-memory|4000000000|script-max-instructions|250000000;EVAL|%s|0", test.script))
			if strings.HasPrefix(reply, "-") || m.work != want {
				t.Errorf("%s, version %d: got %d instructions and %q, want %d", test.name, v, m.work, reply, want)
			}
		}
	}
}
