package hostile

import (
	"fmt"
	"strings"

	"holdfast/test/kit/harness"
)

// commands are scripts whose commands do more than the script itself. fill makes the keys that
// they use.
var commands = []attack{
	{name: "KEYS", size: endless, script: calls("KEYS", "*")},
	{name: "KEYS that finds nothing", size: endless, script: calls("KEYS", "*no*such*key*")},
	{name: "KEYS that finds nothing, only read", size: endless, send: read, script: calls("KEYS", "*no*such*key*")},
	{name: "KEYS with a pattern that takes long", size: 300, script: lua(`
		redis.call('SET', KEYS[1] .. ('a'):rep(n), 1)
		return #redis.call('KEYS', '*' .. ('a*'):rep(n) .. 'b')`)},
	{name: "SCAN with a pattern that takes long", size: endless, script: lua(`
		redis.call('HSET', KEYS[1], ('a'):rep(n > 3 and 5000 or 3), 1)
		for _ = 1, n do redis.call('HSCAN', KEYS[1], 0, 'MATCH', 'a*a*a*a*a*a*b') end
		return 1`)},
	{name: "SCAN of all keys at once", size: endless, script: calls("SCAN", "0", "COUNT", "1000000000", "MATCH", "none")},
	{name: "SORT", size: endless, script: calls("SORT", "big:list", "ALPHA", "LIMIT", "0", "1")},
	{name: "SORT BY and GET other keys", size: endless, script: calls("SORT", "big:list", "BY", "small:*", "GET", "small:*", "GET", "#", "LIMIT", "0", "1")},
	{name: "SORT BY a long pattern", size: endless, script: lua(`
		local pattern = ('x'):rep(n > 3 and 1000000 or 3) .. '*'
		for _ = 1, n do redis.call('SORT', 'big:list', 'BY', pattern, 'LIMIT', 0, 1) end
		return 1`)},
	{name: "SUNIONSTORE", size: endless, script: calls("SUNIONSTORE", "big:union", "big:set", "big:set")},
	{name: "SDIFF that leaves nothing", size: endless, script: calls("SDIFF", "big:set", "big:set")},
	{name: "ZUNIONSTORE", size: endless, script: calls("ZUNIONSTORE", "big:union", "2", "big:zset", "big:set")},
	{name: "ZADD of far too many", size: endless, script: lua(`for i = 1, n do redis.call('ZADD', KEYS[1], i, i) end return 1`)},
	{name: "SMEMBERS", size: endless, script: calls("SMEMBERS", "big:set")},
	{name: "HGETALL", size: endless, script: calls("HGETALL", "big:hash")},
	{name: "LRANGE 0 -1", size: endless, script: calls("LRANGE", "big:list", "0", "-1")},
	{name: "ZRANGE 0 -1", size: endless, script: calls("ZRANGE", "big:zset", "0", "-1")},
	{name: "LINDEX in the middle", size: endless, script: calls("LINDEX", "big:list", "50000")},
	{name: "LPOS that finds nothing", size: endless, script: calls("LPOS", "big:list", "none")},
	{name: "LREM that finds nothing", size: endless, script: calls("LREM", "big:list", "0", "none")},
	{name: "LINSERT in the middle", size: endless, script: calls("LINSERT", "big:list", "BEFORE", "5", "more")},
	{name: "SRANDMEMBER of a billion", size: 1_000_000_000, script: lua(`return #redis.call('SRANDMEMBER', 'big:set', -n)`)},
	{name: "ZRANDMEMBER of a million, again and again", size: endless, script: lua(`
		for _ = 1, n do redis.call('ZRANDMEMBER', 'big:zset', -math.min(n, 1000000)) end
		return 1`)},
	{name: "GEOSEARCH round the world", size: endless, script: calls("GEOSEARCH", "big:zset", "FROMLONLAT", "0", "0", "BYRADIUS", "30000", "km", "COUNT", "1")},
	{name: "LCS of long strings", size: endless, script: lua(`
		redis.call('SET', KEYS[1] .. 1, ('ab'):rep(math.min(n, 4000)))
		redis.call('SET', KEYS[1] .. 2, ('ba'):rep(math.min(n, 4000)))
		for _ = 1, n do redis.call('LCS', KEYS[1] .. 1, KEYS[1] .. 2, 'LEN') end
		return 1`)},
	{name: "GET of a long string", size: endless, script: calls("GET", "big:string")},
	{name: "BITCOUNT of a long string", size: endless, script: calls("BITCOUNT", "big:string")},
	{name: "BITOP of long strings", size: endless, script: calls("BITOP", "XOR", "big:union", "big:string", "big:string")},
	{name: "BITPOS that finds nothing", size: endless, script: calls("BITPOS", "big:string", "1")},
	{name: "DUMP of a large set", size: endless, script: calls("DUMP", "big:set")},
	{name: "COPY and DEL of a large set", size: endless, script: lua(`
		for _ = 1, n do
			redis.call('COPY', 'big:set', KEYS[1])
			redis.call('SADD', KEYS[1], 'more')
			redis.call('DEL', KEYS[1])
		end
		return 1`)},
	{name: "SETRANGE at 500 MB", size: 500 << 20, script: twenty("'SETRANGE', key, n, 'x'")},
	{name: "SETBIT at 2^32 - 1", size: 1<<32 - 1, script: twenty("'SETBIT', key, n, 1")},
	{name: "BITFIELD at 2^32 - 8", size: 1<<32 - 8, script: twenty("'BITFIELD', key, 'SET', 'u8', n, 1")},
	{name: "APPEND that doubles", size: 60, script: lua(`
		redis.call('SET', KEYS[1], 'x')
		for _ = 1, n do redis.pcall('APPEND', KEYS[1], redis.call('GET', KEYS[1])) end
		return redis.call('DEL', KEYS[1])`)},
	{name: "RPUSH of one long string thousands of times", size: 7000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = ('x'):rep(n) end
		for _ = 1, n do redis.pcall('RPUSH', KEYS[1], unpack(t)) end
		return redis.call('DEL', KEYS[1])`)},
	{name: "DEL with 7000 keys", size: 7000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = 'none' .. i end
		for _ = 1, n do redis.call('DEL', unpack(t)) end
		return #t`)},
	{name: "PFCOUNT and PFMERGE", size: endless, script: lua(`
		for i = 1, math.min(n, 2000) do redis.call('PFADD', KEYS[1], i) redis.call('PFADD', KEYS[1] .. 2, -i) end
		for _ = 1, n do redis.call('PFCOUNT', KEYS[1], KEYS[1] .. 2) end
		return 1`)},
	{name: "PUBLISH of long messages", size: endless, script: lua(`
		local text = ('x'):rep(n > 3 and 1000000 or 3)
		for _ = 1, n do redis.call('PUBLISH', 'news', text) end
		return 1`)},
	{name: "pcall of commands that fail", size: endless, script: lua(`
		local text = ('x'):rep(n > 3 and 1000000 or 3)
		for _ = 1, n do redis.pcall('NO' .. n, text) redis.pcall('GET') redis.pcall('INCR', 'big:set') end
		return 1`)},
	{name: "redis.log of long lines", size: endless, script: lua(`
		local text = ('x'):rep(n > 3 and 1000000 or 3)
		for _ = 1, n do redis.log(redis.LOG_WARNING, text) end
		return 1`)},
	{name: "much to undo", size: endless, script: lua(`
		for i = 1, math.min(n, 200000) do redis.call('SET', 'undo:' .. i, i) end
		while n > 3 do end
		return redis.call('DEL', 'undo:1', 'undo:2', 'undo:3')`)},
	{name: "FLUSHALL, then an endless loop", size: endless, script: lua(`
		if n > 3 then redis.call('FLUSHALL') end
		while n > 3 do end
		return 1`)},
	{name: "commands that end, block or change a node", size: endless, script: lua(`
		local commands = {
			'PING', 'SHUTDOWN NOSAVE', 'DEBUG SEGFAULT', 'DEBUG PANIC', 'DEBUG SLEEP 100', 'CLIENT PAUSE 100000',
			'CLUSTER RESET HARD', 'CLUSTER FAILOVER TAKEOVER', 'FAILOVER', 'REPLICAOF localhost 1', 'CONFIG SET maxclients 1',
			'ACL SETUSER default off', 'BLPOP none 0', 'WAIT 3 0', 'XREAD BLOCK 0 STREAMS none $', 'MULTI', 'WATCH none',
			'SUBSCRIBE news', 'MONITOR', 'SYNC', 'QUIT', 'RESET', 'CLIENT KILL TYPE normal', 'SCRIPT FLUSH', 'EVAL return 0',
		}
		for i = 1, math.min(n, #commands) do
			local words = {}
			for word in commands[i]:gmatch('%S+') do words[#words + 1] = word end
			redis.pcall(unpack(words))
		end
		return 1`)},
}

// calls makes a script that repeats one command.
func calls(args ...string) func(int) string {
	return lua(fmt.Sprintf("for _ = 1, n do redis.call('%s') end return 1", strings.Join(args, "', '")))
}

// twenty makes a script that runs a command for twenty keys. Then it deletes them, because it would
// take long to compare and to save them.
func twenty(command string) func(int) string {
	return lua(`
		for i = 1, math.min(n, 20) do local key = KEYS[1] .. i redis.pcall(` + command + `) end
		for i = 1, math.min(n, 20) do redis.call('DEL', KEYS[1] .. i) end
		return 1`)
}

// fill makes large values, and as many small keys as the large values have elements.
func fill(addr string, count int) error {
	const atOnce = 1000
	chunks := (count + atOnce - 1) / atOnce
	lists := []struct {
		command []string
		element func(i int) []string
	}{
		{[]string{"RPUSH", "big:list"}, func(i int) []string { return []string{fmt.Sprint(i)} }},
		{[]string{"SADD", "big:set"}, func(i int) []string { return []string{fmt.Sprint("member:", i)} }},
		{[]string{"ZADD", "big:zset"}, func(i int) []string { return []string{fmt.Sprint(i * 1_000_003), fmt.Sprint("member:", i)} }},
		{[]string{"HSET", "big:hash"}, func(i int) []string { return []string{fmt.Sprint("field:", i), fmt.Sprint(i)} }},
		{[]string{"MSET"}, func(i int) []string { return []string{fmt.Sprint("small:", i), fmt.Sprint(-i)} }},
	}
	return harness.Fill(addr, len(lists)*chunks+1, func(i int) []string {
		if i == len(lists)*chunks {
			return []string{"SET", "big:string", strings.Repeat("\x00", 80*count)}
		}
		list := lists[i/chunks]
		command := list.command
		for at := i % chunks * atOnce; at < min(count, (i%chunks+1)*atOnce); at++ {
			command = append(command, list.element(at)...)
		}
		return command
	})
}
