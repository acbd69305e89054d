package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/kit/conversation"
)

// BenchmarkScript runs what applications do in scripts, and some work inside Lua.
func BenchmarkScript(b *testing.B) {
	for _, test := range []struct{ name, script, args string }{
		{"nothing", "return 1", "0"},
		{"unlock", "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end", "1 lock me"},
		{"rate limit", "local c = redis.call('incr', KEYS[1]) if c == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end return {c, redis.call('pttl', KEYS[1])}", "1 rate 60000"},
		{"sliding window", `
			local now, window, limit = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
			redis.call('zremrangebyscore', KEYS[1], 0, now - window)
			local count = redis.call('zcard', KEYS[1])
			if count < limit then redis.call('zadd', KEYS[1], now, now .. '-' .. count) end
			redis.call('pexpire', KEYS[1], window)
			return {count < limit and 1 or 0, limit - count}`, "1 window 1700000000000 60000 100"},
		{"a job in JSON", `
			local job = cjson.decode(ARGV[1])
			job.attempts = (job.attempts or 0) + 1
			local fields = {}
			for name, value in pairs(job) do
				if type(value) ~= 'table' then fields[#fields+1] = name; fields[#fields+1] = tostring(value) end
			end
			redis.call('hset', KEYS[1], unpack(fields))
			return cjson.encode(job)`, `1 job {"id":42,"name":"send-mail","to":"someone@example.org","options":{"priority":3,"delay":0},"tags":["a","b"]}`},
		{"patterns", `
			local found = 0
			for key, value in string.gmatch(ARGV[1], '([%w_]+)=([^&]*)') do
				if string.find(value, '^%d+$') then found = found + tonumber(value) end
			end
			return {found, (string.gsub(ARGV[1], '&', ', ')), string.match(ARGV[1], 'name=(%a+)')}`,
			"0 id=17&name=anna&city=berlin&age=42&interests=reading&visits=1024"},
		{"a loop", "local sum = 0 for i = 1, 1000 do sum = sum + i % 7 end return sum", "0"},
		{"a table", "local t = {} for i = 1, 300 do t[i] = 300 - i end table.sort(t) local s = 0 for i, v in ipairs(t) do s = s + v * i end return s", "0"},
		{"calls", "local function fib(n) if n < 2 then return n end return fib(n-1) + fib(n-2) end return fib(12)", "0"},
	} {
		b.Run(strings.ReplaceAll(test.name, " ", "-"), func(b *testing.B) {
			m := conversation.NewMachine()
			line := append([]string{"EVAL", test.script}, strings.Fields(test.args)...)
			b.ReportAllocs()
			for range b.N {
				if reply := m.Run(0, line); reply.IsError() {
					b.Fatalf("%s", reply)
				}
			}
		})
	}
}

// BenchmarkFunction calls a function that does nothing, of libraries of several sizes: each call runs the library anew.
// Compare it with "nothing" of BenchmarkScript.
func BenchmarkFunction(b *testing.B) {
	for _, functions := range []int{1, 10, 100} {
		for form, register := range map[string]string{"plain": "redis.register_function('f%d', %s)", "flags": "redis.register_function{function_name='f%d', callback=%s, flags={'no-writes'}}"} {
			b.Run(fmt.Sprintf("%s-%d", form, functions), func(b *testing.B) {
				library := "#!lua name=l\nlocal limits = {day = 100, hour = 10}\n"
				for i := range functions {
					library += fmt.Sprintf(register, i, "function(keys, args) return limits.day and 1 end") + "\n"
				}
				m := conversation.NewMachine()
				m.Run(0, []string{"FUNCTION", "LOAD", library})
				b.ReportAllocs()
				for range b.N {
					if reply := m.Run(0, []string{"FCALL", "f0", "0"}); reply.IsError() {
						b.Fatalf("%s", reply)
					}
				}
			})
		}
	}
}
