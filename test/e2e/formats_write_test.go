package e2e

import (
	"crypto/sha1"
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/fsm/session"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// write has the fixture's release write a snapshot and a tail of the log, and stops it without another
// snapshot:
//
//	go test ./test/e2e -run TestDataFormats/NAME -write-fixture NAME
//
// Every release gets the same commands. What it refuses must stay refused when the log is replayed.
func (f fixture) write(t *testing.T) {
	program, flags := suite.Binary, []string{"--trailing-logs", "4"}
	if f.release != "" {
		program = suite.Release(t, f.release)
	}
	if f.format == 1 {
		flags = append(flags, "--log-store", f.logStore)
	}
	c, other := newSingleNode(t, program, flags...), newSingleNode(t, program, flags...)
	conn, scratch := startSingleNode(t, c), startSingleNode(t, other)
	if f.release == "" {
		waitForLatestVersion(t, c)
		waitForLatestVersion(t, other)
	}
	if f.format >= 4 {
		for _, to := range []*harness.Conn{conn, scratch} { // the defaults would take long to replay
			suite.Do(t, to, "CONFIG", "SET", "script-max-instructions", "30000000", "script-max-memory", "48mb")
		}
	}
	run := func(args ...string) {
		if _, err := conn.Do(args...); err != nil {
			t.Logf("refused: %.70q: %v", strings.Join(args, " "), err)
		}
	}
	for _, part := range []string{"snapshot", "tail"} {
		if f.format >= 8 && part == "tail" {
			suite.Do(t, conn, "EVAL", copyHistory, "1", "snapshot:history")
		}
		for line := range strings.Lines(strings.ReplaceAll(strings.TrimSpace(everyType), "%", part)) {
			run(strings.Fields(line)...)
		}
		run("EVAL", largeValues, "0", part)
		run("SCRIPT", "LOAD", "return '"+part+"'")
		run("FUNCTION", "LOAD", fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function(keys) return redis.call('INCR', keys[1]) end)", part))
		run("FCALL", part, "1", part+":function")
		run("POLICY", "SET", part+":touched:", "TOUCH", "5%")
		run("POLICY", "SET", part+":local:", "TOUCH", "5%,local")
		for line := range strings.Lines(strings.ReplaceAll(strings.TrimSpace(markedSessions+highDatabases+usesOfSessions), "%", part)) {
			run(strings.Fields(line)...)
		}
		run("MULTI")
		run("EVAL", "redis.call('INCR', KEYS[1]) return {err = 'ERR Script exceeded the limit of nothing'}", "1", part+":no-limit")
		run("EXEC")
		if f.format >= 5 {
			writeChain(t, conn, part)
			for line := range strings.Lines(strings.ReplaceAll(trialWithGuests, "%", part)) {
				run(strings.Fields(line)...)
			}
			named := session.Past{Record: session.Record{User: session.UserOf([]byte("8")), Began: 1 << 40, Named: true}, Seen: 1 << 40}
			run("SESSION", "RESTORE", part+":s:returned", "0", "sealed", string(named.Encode()))
			run("SESSION", "RESTORE", part+":s:revoked", "0", `{"user":3}`, "")
			run("EVAL", "return redis.call('SET', KEYS[1], redis.call('SESSION', 'LIST', '8')[1][8])", "1", part+":began")
		}
		if f.format >= 6 {
			for line := range strings.Lines(strings.ReplaceAll(unchangedBits, "%", part)) {
				run(strings.Fields(line)...)
			}
			// The first request is refused, which enters the log because the second runs.
			writeAsAgent(t, conn, strings.ToUpper(part), 0, "CONFIG SET maxmemory-policy unknown", "ACL SETUSER % +get")
		}
		if f.format >= 7 {
			run("EVAL", portableMath, "1", part+":math")
			lines := claimOfGreatestID + savesAtLimit + confinedUser + retriedLogin
			if f.format >= 8 {
				lines += unreadSessions + envelopedSessions
			}
			for line := range strings.Lines(strings.ReplaceAll(lines, "%", part)) {
				run(strings.Fields(line)...)
			}
			suite.Do(t, conn, "POLICY", "SET", part+":many:", "USER", "@json.user")
			suite.Do(t, conn, "EVAL", manySessions, "0", part+":many:")
			suite.Do(t, conn, "SESSION", "REVOKE", "USER", "many")
			if f.format >= 8 {
				for line := range strings.Lines(strings.ReplaceAll(endedSessions, "%", part)) {
					suite.Do(t, conn, strings.Fields(line)...)
				}
				suite.Do(t, conn, "EVAL", copyHistory, "1", part+":own-history")
			}
			suite.Do(t, conn, "EVAL", slowScript, "0") // last, because the next entry clears its record
		}
		if part == "snapshot" {
			suite.Do(t, conn, "SAVE")
		}
	}
	for line := range strings.Lines(strings.TrimSpace(onlyInTail)) {
		run(strings.Fields(line)...)
	}
	for _, script := range tailScripts {
		run("EVAL", script, "0")
	}
	for _, s := range limitScripts {
		script := "redis.call('SET', KEYS[1], ARGV[1]) for i = 1, tonumber(ARGV[1]) do " + s.step + " end"
		over := sort.Search(s.tooMany, func(n int) bool {
			suite.Do(t, scratch, "FLUSHALL")
			_, err := scratch.Do("EVAL", script, "1", "within:"+s.limit, strconv.Itoa(n))
			return err != nil
		})
		suite.Do(t, conn, "EVAL", script, "1", "within:"+s.limit, strconv.Itoa(over-1))
		if _, err := conn.Do("EVAL", script, "1", "beyond:"+s.limit, strconv.Itoa(over)); err == nil {
			t.Fatalf("%d steps are within the limit of %s", over, s.limit)
		}
	}
	time.Sleep(time.Second) // wall time: the short TTLs have to pass
	content := strings.Join(f.content(t, conn), "\n") + "\n"
	conn.Close()
	n := c.Nodes[0]
	if err := n.Stop(); err != nil || len(n.Snapshots()) != 1 {
		t.Fatalf("%v; snapshots: %v", err, n.Snapshots())
	}
	tar(t, "-czf", f.path(".tar.gz"), "--owner=0", "--group=0", "--numeric-owner", "-C", n.Dir, ".")
	if err := os.WriteFile(f.path(".txt"), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// unchangedBits has a transaction that runs only by the rules of format 6.
const unchangedBits = `WATCH %:bits
SETBIT %:bits 77 1
MULTI
SET %:undisturbed yes
EXEC`

// portableMath stores numbers whose bits format 7 has changed.
const portableMath = `redis.call('RPUSH', KEYS[1], math.sin(math.pi), math.acos(0.99999999), math.log10(1e15), 10^308, bit.tobit(tonumber('nan')))`

// manySessions gives one user so many sessions that format 7 revokes them in steps.
const manySessions = `for i = 1, 6000 do redis.call('SET', ARGV[1] .. i, '{"user":"many"}') end`

// slowScript is slow enough for format 7 to record it in the state.
const slowScript = `for i = 1, 2000000 do end`

// claimOfGreatestID leaves a delivery count of 2 by the rules of format 7, and a higher one by earlier rules.
const claimOfGreatestID = `XADD %:full 18446744073709551615-18446744073709551615 a 1
XGROUP CREATE %:full group 0
XREADGROUP GROUP group first STREAMS %:full >
XAUTOCLAIM %:full group second 0 0`

// savesAtLimit evicts one anonymous session, and logs a user out, with memory above the limit. The session that is left
// is stored with its last use.
const savesAtLimit = `
POLICY SET %:a: USER @json.user ANONYMOUS evict
MSET %:a:left {"user":8} %:a:evicted {}
CONFIG SET maxmemory 1
SET %:a:login {"user":9}
SET %:a:left {}
CONFIG SET maxmemory 0`

// unreadSessions evicts, by the rules of format 8, a guest's fence and the sessions that were never read, but not the
// session of database 1. It leaves an unread session and an evictable fence for the snapshot.
const unreadSessions = `POLICY SET u: USER @json.user FENCE 3650d,all ANONYMOUS unread
MSET u:%:user {"user":8} u:%:read {} u:%:evicted {} u:%:deleted {}
GETEX u:%:read
DEL u:%:deleted
SELECT 1
SET u:%:elsewhere {}
SELECT 0
CONFIG SET maxmemory 1
SET u:%:login {"user":9}
CONFIG SET maxmemory 0
MSET u:%:deleted {"again":1} u:%:unread {} u:%:fenced {}
DEL u:%:fenced
`

// envelopedSessions has format 8's path with @data, shape with alternatives and policy ACCEPT. It leaves a marked session
// for each alternative.
const envelopedSessions = `POLICY SET %:e: USER @json.session.@data.user SHAPE [0-9]{2}|[a-z]{3} FENCE 3650d MARK login ACCEPT adminId,databases
MSET %:e:12 {"session":{"user":10}} %:e:abc {"session":{"user":10},"created":1} %:e:other {"session":{"user":10}}
`

// endedSessions leaves a flush, a change of id and a deletion that is not final yet in format 8's history of the user "many".
const endedSessions = `SELECT 9
SET %:many:flushed {"user":"many"}
FLUSHDB
SELECT 0
SET %:many:old {"user":"many"}
RENAME %:many:old %:many:new
DEL %:many:new
`

// copyHistory stores the latest entries of that history in a key. The history itself is too old to be kept when a later
// release opens the fixture, but the replay of the log still sees it.
const copyHistory = `redis.call('SET', KEYS[1], cjson.encode(redis.call('SESSION', 'HISTORY', 'many', 'LIMIT', 5)))`

// loadedScript returns the name of the script that write loads in a part of the fixture.
func loadedScript(part string) string {
	return fmt.Sprintf("%x", sha1.Sum([]byte("return '"+part+"'")))
}

// everyType runs before the snapshot and after it; % is the part. 3155760000 s are 100 years.
const everyType = `
SET %:string value
SET %:relative value EX 3155760000
SET %:absolute value PXAT 4133980800000
SET %:expired value PX 50
INCRBY %:integer -42
INCRBYFLOAT %:float 0.1
SETRANGE %:range 5 text
SETBIT %:bits 77 1
BITFIELD %:bitfield SET u8 0 200 INCRBY i5 9 20
HSET %:hash a 1 b 2 c 3 d 4
HEXPIRE %:hash 3155760000 FIELDS 1 a
HPEXPIRE %:hash 50 FIELDS 1 b
RPUSH %:list a b c 1 2 3
LMOVE %:list %:moved LEFT RIGHT
SADD %:set a b c d e f g h
SPOP %:set 3
SADD %:intset 1 2 3 -70000
ZADD %:zset 1 a 2.5 b -inf c 1e100 d
ZUNIONSTORE %:union 2 %:zset %:set WEIGHTS 0.1 3
SORT %:intset DESC STORE %:sorted
PFADD %:hyperloglog a b c
GEOADD %:geo 13.361389 38.115556 Palermo 15.087269 37.502669 Catania
XADD %:stream 1-1 a 1
XADD %:stream * b 2
XADD %:stream * c 3
XDEL %:stream 1-1
XGROUP CREATE %:stream group 0
XREADGROUP GROUP group consumer COUNT 1 STREAMS %:stream >
COPY %:hash %:copy DB 3
MULTI
INCR %:transaction
LPUSH %:transaction wrong-type
INCR %:transaction
EXEC
ACL SETUSER % on >secret-of-% ~%:* &news +@read +set -keys
ACL SETUSER %-off off nopass allkeys +@all -@dangerous
POLICY SET %:cache: EVICT first
`

// markedSessions is like everyType, for what version 4 adds to sessions.
const markedSessions = `
POLICY SET %:s: USER @json.user FENCE 3650d MARK login
MSET %:s:kept {"user":1} %:s:left {"user":2} %:s:revoked {"user":3} %:s:switched {"user":4} %:s:counter 7
SET %:s:left {"message":"bye"}
SET %:s:switched {"user":5}
SESSION REVOKE USER 3 BLOCK 10m
SET %:s:blocked {"user":3}
SET %:s:left {"user":2,"holdfast_mark":"0000000000000002"}
`

// highDatabases is the same for the setting databases.
const highDatabases = `CONFIG SET databases 256
COPY %:hash %:high DB 255
COPY %:s:kept %:s:high DB 200
SESSION REVOKE USER 1 DB 200 BLOCK 10m
COPY %:s:kept %:s:high DB 200
COPY %:s:kept %:s:high DB 127
CONFIG SET databases 16
`

// usesOfSessions is the same for what ends a probation from version 5 on. It records their TTLs, because reading
// the sessions back would change them.
const usesOfSessions = `POLICY SET %:p: USER @json.user PROBATION 3650d
MSET %:p:swapped {} %:p:inspected {}
SET %:p:swapped {} GET
CLIENT NO-TOUCH ON
EVAL redis.call('GET',KEYS[1]) 1 %:p:inspected
CLIENT NO-TOUCH OFF
EVAL redis.call('RPUSH',KEYS[1],redis.call('TTL',KEYS[2]),redis.call('TTL',KEYS[3])) 3 %:probations %:p:swapped %:p:inspected
DEL %:p:swapped %:p:inspected
`

// trialWithGuests is the same for trials and GUEST. The tail ends the trial of the snapshot, which therefore has to know
// what was set by hand, and that its fence cannot tell a login.
const trialWithGuests = `POLICY PRESET express PREFIX snapshot:t: PATH user
SET snapshot:t:left {"user":6}
POLICY PRESET fastify PREFIX %:t: PATH user GUEST 0 OBSERVE
POLICY SET %:t: FENCE 3650d,observe
POLICY SET %:t: FENCE 1h
MSET %:t:left {"user":6} %:t:kept {"user":7}
SET %:t:left {"user":0}
`

// confinedUser is the same for ACL rules for databases, and for a confined SCAN, whose result its script stores.
const confinedUser = `
ACL SETUSER %-confined on nopass ~%:s:* +@all -scan db=0,1 (+scan|confined)
AUTH %-confined any
EVAL redis.call('SET',KEYS[1],#redis.call('SCAN',0,'COUNT',1000)[2]) 1 %:s:scanned
EVAL redis.pcall('SELECT',2)redis.call('SET',KEYS[1],1) 1 %:s:selected
AUTH default any
`

// retriedLogin is the same for a user inside a JWT, whose claims are {"sub":"ada"}, and for a login after a dropped write.
const retriedLogin = `POLICY SET %:j: USER @json.t.@jwt.sub FENCE 3650d MARK logout
SET %:j:first {"t":"e30.eyJzdWIiOiJhZGEifQ.c2ln"}
SET %:j:first {"left":1}
SET %:j:first {"t":"e30.eyJzdWIiOiJhZGEifQ.c2ln"}
SET %:j:second {"t":"e30.eyJzdWIiOiJhZGEifQ.c2ln"}
`

// largeValues makes a value of each type that is too large for the compact encodings.
const largeValues = `for i = 1, 600 do
	redis.call('HSET', ARGV[1] .. ':large-hash', 'f' .. i, i)
	redis.call('RPUSH', ARGV[1] .. ':large-list', 'e' .. i)
	redis.call('SADD', ARGV[1] .. ':large-set', 'm' .. i)
	redis.call('ZADD', ARGV[1] .. ':large-zset', i / 4, 'm' .. i)
end`

// onlyInTail changes what the snapshot has, and uses what releases understand differently.
const onlyInTail = `
CONFIG SET notify-keyspace-events Ex
CONFIG SET maxmemory-policy volatile-ttl
APPEND snapshot:string -appended
PERSIST snapshot:absolute
RENAME snapshot:moved renamed
ACL SETUSER snapshot +del
ACL SETUSER streams on nopass +xadd
SWAPDB 3 4
MSET conditional acknowledged kept acknowledged session:revoked x
SET conditional changed IFEQ acknowledged
DELEX kept IFEQ acknowledged
MSETEX 1 msetex value EX 3155760000
HSET at-zero a 1 b 2
HEXPIREAT at-zero 0 FIELDS 1 a
RPUSH queue first second
BLPOP queue 1
SET wrong-syntax value EX 0
INCR snapshot:string
`

var tailScripts = []string{
	// 30 bitmaps of 1 MB.
	`redis.call('DEL', 'session:revoked') redis.call('SET', 'report', 'done')
	for i = 1, 30 do redis.call('SETBIT', 'bitmap:' .. i, 8 * 1024 * 1024 - 1, 1) end`,
	// Ten million elements visited, with short replies.
	`for i = 1, 500 do redis.call('RPUSH', 'scanned', unpack(redis.call('LRANGE', 'tail:large-list', 0, 99))) end`,
	`for i = 1, 200 do redis.call('LPOS', 'scanned', 'absent') end redis.call('SET', 'scans', 200)`,
	// Commands and options that only later releases have.
	`for i, command in ipairs({{'XADD', 'script:stream', '1-1', 'a', '1'}, {'PFADD', 'script:hyperloglog', 'a'}, {'DELEX', 'tail:string'},
		{'SET', 'tail:integer', 'changed', 'IFNE', 'x'}}) do
		local reply = redis.pcall(unpack(command))
		redis.call('RPUSH', 'script:refused', tostring(type(reply) == 'table' and reply.err ~= nil))
	end`,
	// What a script can learn of its interpreter.
	`redis.call('RPUSH', 'script:environment', redis.REDIS_VERSION, math.random(1000000), 1 / 3, tostring(2 ^ 53), cjson.encode({1, 'a', {b = 2}}))`,
	`redis.call('RPUSH', 'script:time', unpack(redis.call('TIME')))`,
	// An error does not undo what a script has written.
	`redis.call('SET', 'script:before-error', 1) redis.call('INCR', 'snapshot:string') redis.call('SET', 'script:after-error', 1)`,
}

// limitScripts run a step as often as the release allows, and once more often than that.
var limitScripts = []struct {
	limit, step string
	tooMany     int
}{
	{"instructions", "local x = i % 7", 40_000_000},
	{"memory", "local s = string.rep('x', 1048576)", 200},
	{"calls", "redis.call('INCR', KEYS[1] .. ':count')", 1_000_000},
}
