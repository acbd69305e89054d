package fsm

import (
	"encoding/binary"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/lua"
)

// ruleCase has the outcomes of a trial in the last version without a rule and in the first one with it, or their beginnings.
// Those of a released version are final.
type ruleCase struct {
	rule          string
	try           trial
	before, after string
}

type trial func(m *versioned) string

// replyTo gives the last reply to lines as in versioned.do.
func replyTo(lines string) trial { return func(m *versioned) string { return m.do(lines) } }

// replyToExec gives the reply to a transaction that follows some lines.
func replyToExec(lines, transaction string) trial {
	return func(m *versioned) string {
		m.do(lines)
		return m.exec(transaction)
	}
}

// workOf gives the work of a trial's last entry.
func workOf(try trial) trial {
	return func(m *versioned) string {
		try(m)
		return fmt.Sprint(m.work, " steps")
	}
}

// admits tells whether a request may enter the log.
func admits(r Request) trial {
	return func(m *versioned) string { return fmt.Sprint(CheckRequest(r, m.v) == nil) }
}

// together applies requests in one entry. Their numbers are the same in every call.
func (m *versioned) together(requests ...Request) []Result {
	encoded, _ := EncodeGroup(nil, requests, 1000)
	section := Section{Incarnation: 1, Count: len(requests), Requests: encoded}
	return m.Apply(m.Index()+1, Stamp(AppendEntry(nil, m.now, 1, append(Marks(m.v), section)), m.v))
}

// with appends an argument to the request's first command. Unlike those of requestOf, it may contain a |.
func (r Request) with(arg string) Request {
	r.Calls[0].Args = append(r.Calls[0].Args, []byte(arg))
	return r
}

// restoring returns the lines that restore a payload, whatever bytes it has, and ask whether that has worked.
func restoring(dump []byte) string {
	codes := strings.ReplaceAll(strings.Trim(fmt.Sprint(dump), "[]"), " ", ",")
	return "EVAL|redis.call('restore','s',0,string.char(" + codes + "))|0;EXISTS|s"
}

func casesOfVersion2() []ruleCase {
	return []ruleCase{
		{"ownInterpreter", replyTo("EVAL|for i=1,30 do redis.call('setbit','b'..i,8388607,1) end|0;DBSIZE"), ":30", ":0"},
		{"ownInterpreter", replyTo("EVAL|redis.call('set','within',1) for i=1,4999900 do end|0;" +
			"EVAL|redis.call('set','beyond',1) for i=1,5000000 do end|0;MGET|within|beyond"), "*2 $1 1 $-1", "*2 $1 1 $1 1"},
		{"ownInterpreter", replyTo("EVAL|string.rep('x',1e8)|0;SCRIPT|EXISTS|" + scriptHash([]byte("string.rep('x',1e8)"))), "*1 :1", "*1 :0"},
		{"ownInterpreter", replyTo("EVAL|return redis.REDIS_VERSION|0"), "$5 7.2.4", "$5 7.4.9"},
		{"scriptOverheads", func(m *versioned) string {
			m.scripts.bytes = maxScriptBytes - 100
			return m.do("SCRIPT|LOAD|return 1")
		}, "$40", "-ERR more than"},
		{"workLimits", func(m *versioned) string {
			m.do("SETRANGE|k|21000000|x")
			return string(m.together(requestOf("BITCOUNT|k"), requestOf("INCR|n"))[1].Reply)
		}, ":1", "-TRYAGAIN"},
		{"watchQuotas", replyTo("CONFIG|SET|maxmemory|8000000;WATCH|1|" + strings.Repeat("k", 2<<20)), "+OK", "-ERR"},
		{"setConditions", replyTo("SET|k|acknowledged;SET|k|refused|IFEQ|acknowledged;GET|k"), "$12 acknowledged", "$7 refused"},
		{"ranksWithScores", replyTo("ZADD|z|1|a;EVAL|return redis.pcall('zrank','z','a','withscore')|0"), "-ERR Wrong number", "*2 :0"},
		{"streamPayloads", replyTo(restoring(dumpOf(newStream()))), ":0", ":1"},
		{"fieldsExpireAtZero", replyTo("HSET|h|a|1|b|2;HGETEX|h|PXAT|0|FIELDS|1|a;HLEN|h"), ":2", ":1"},
		{"listpackNames", replyTo("RPUSH|l|a;OBJECT|ENCODING|l"), "$9 quicklist", "$8 listpack"},
		{"mergedUnions", replyTo("SADD|a|2;SADD|b|1;SUNION|a|b|c|d|e"), "~2 $1 2 $1 1", "~2 $1 1 $1 2"},
		{"keyPolicies", admits(requestOf("POLICY|SET|p|touch|1%")), "false", "true"},
		{"VersionBlocking", admits(requestOf("AWAIT|1|BLPOP|q|0")), "false", "true"},
		{"VersionEntryMarks", replyTo("EVAL|redis.pcall('xadd','s','1','f','v')|0;EXISTS|s"), ":0", ":1"},
	}
}

func casesOfVersion3() []ruleCase {
	const big = "CONFIG|SET|maxmemory|8000000;SETRANGE|big|599999|x"
	const dumpOfRedis8 = "\x00\x01v\x0d\x00"
	return []ruleCase{
		{"knownCommands", func(m *versioned) string { return fmt.Sprint(CheckEntry(entryOf(m.v, 1, 1, requestOf("LATER")))) }, "<nil>", "command"},
		{"atomicTransactions", replyToExec(big, "INCR|n;SETRANGE|k|20000000|x"), "*2 :1 -OOM", "-EXECABORT"},
		{"roomForTransactions", func(m *versioned) string {
			m.do(big)
			get := Request{Multi: true, Calls: requestOf("GET|big").Calls}
			return string(m.together(get, get, get)[2].Reply)
		}, "*1", "-TRYAGAIN"},
		{"stagedTransactions", admits(Request{Multi: true, Stage: Stage{Number: 1}}), "false", "true"},
		{"boundedCallReplies", replyTo(big + ";EVAL|return #redis.call('mget'" + strings.Repeat(",'big'", 16) + ")|0"), ":16", "-ERR the reply"},
		{"freeMoves", workOf(replyTo("SETRANGE|k|4000000|x;RENAME|k|l")), "262436 steps", "290 steps"},
		{"compiledOnce", workOf(func(m *versioned) string {
			m.scripts.bytes = lua.CacheBytes
			return m.exec(strings.Repeat("EVAL|return 1|0;", 20) + "DBSIZE")
		}), "6990 steps", "6270 steps"},
		{"currentPayloads", replyTo(restoring(binary.LittleEndian.AppendUint64([]byte(dumpOfRedis8), rdbenc.UpdateCRC(0, []byte(dumpOfRedis8))))), ":0", ":1"},
		{"policyLists", replyTo("POLICY|SET|s|touch|1%|evict|never"), "-ERR wrong number", "+OK"},
		{"sessionPolicies", replyTo("POLICY|SET|s|user|@text"), "-ERR unknown policy", "+OK"},
		{"VersionLimitSettings", replyTo(big + ";CONFIG|SET|write-max-instructions|100000;BITCOUNT|big"), ":4", "-ERR the command would visit"},
		{"VersionRecorded", func(m *versioned) string { return fmt.Sprint(StampOf(Stamp(AppendCheck(nil, 1), m.v))) }, "0", "3"},
		{"VersionClockCorrections", func(m *versioned) string { return fmt.Sprint(StampOf(AppendClockCorrection(nil, 1)) <= m.v) }, "false", "true"},
	}
}

func casesOfVersion4() []ruleCase {
	const fenced = `POLICY|SET|s|user|@json.u|fence|1m;SET|s1|{"u":1};`
	return []ruleCase{
		{"exactACL", replyTo("ACL|SETUSER|u v"), "+OK", "-ERR Usernames"},
		{"stagingShares", func(m *versioned) string {
			m.do("CONFIG|SET|maxmemory|1000000")
			part := "SET|k|" + strings.Repeat("x", 150_000)
			m.step(0, part)
			return m.step(0, part, func(r *Request) { r.User, r.Stage.Number = "other", 8 })
		}, "-EXECABORT", "+OK"},
		{"scriptSupplements", workOf(replyTo("CONFIG|SET|script-limits|1;EVAL|return tonumber('1e309')|0")), "378 steps", "5028 steps"},
		{"chargedConversions", workOf(replyTo("HSET|h|a|1|b|2;HSET|h|a|" + strings.Repeat("v", 5000))), "340 steps", "460 steps"},
		{"narrowedIntsets", func(m *versioned) string {
			m.do("SADD|s|1|2|3|4|5|6|7|8|9000000000;SREM|s|9000000000;SADD|t|1|2|3|4|5|6|7|8")
			return fmt.Sprint(m.do("MEMORY|USAGE|s") == m.do("MEMORY|USAGE|t"))
		}, "false", "true"},
		{"watchesByQuota", workOf(replyTo("WATCH|1|k;WATCH|2|k;FLUSHDB")), "210 steps", "390 steps"},
		{"lcsBulkLimit", replyTo("SETRANGE|k|12000|a;LCS|k|k"), "-ERR Insufficient memory, failed", "-ERR Insufficient memory, transient"},
		{"checkedPolicies", replyTo(fenced + "POLICY|SET||idle|1h"), "+OK", "-ERR IDLE on the prefix"},
		{"classifiedSessions", replyTo(fenced + "SADD|s2|a;SESSION|REVOKEALL"), ":2", ":1"},
		{"sessionDiagnostics", replyTo(fenced + `DEL|s1;SET|s1|{"u":1};SESSION|DROPPED`), "-ERR", "*1"},
		{"dormantFences", replyTo(fenced + `SET|s1|{"u":2};SET|s1|{"u":1};GET|s1`), `$7 {"u":2}`, `$7 {"u":1}`},
		{"fenceTrials", replyTo("POLICY|SET|s|fence|1m,observe"), "-ERR FENCE: only ,all or ,delete may", "+OK"},
		{"fenceTrials", admits(requestOf("POLICY|SET|s|fence|1m,observe")), "false", "true"},
		{"userBlocks", replyTo(fenced + "SESSION|REVOKE|USER|1|BLOCK|1s"), "-ERR syntax", ":1"},
		{"springIndexes", replyTo("POLICY|SET|n:sessions:|field|user|ended|timeout|shape|[12]{1};HSET|n:sessions:1|user|ann;" +
			"SET|n:sessions:expires:1|;SESSION|REVOKE|USER|ann;EXISTS|n:sessions:expires:1"), ":1", ":0"},
		{"readingWrites", replyTo("POLICY|SET|h|field|u|probation|1h;HSET|h|a|1;HGETEX|h|FIELDS|1|a;TTL|h"), ":3600", ":-1"},
		{"VersionSessionMarks", replyTo("POLICY|SET|s|mark|login"), "-ERR unknown policy", "+OK"},
		{"VersionSessionMarks", replyTo(fenced + "DEL|s1;SET|s1|{;EXISTS|s1"), ":1", ":0"},
		{"VersionLocalTouches", replyTo("POLICY|SET|s|touch|5%,local"), "-ERR the value is not a percentage from 0% to 100%, such as 1% or 0.25%", "+OK"},
		{"VersionLocalTouches", admits(requestOf("POLICY|SET|s|touch|5%,local")), "false", "true"},
		{"VersionStaleCopies", replyTo("SETMIGRATION||owner copying;SET|k|v"), "+OK", "-ERR a migration"},
		{"VersionDatabases", replyTo("CONFIG|SET|databases|32;SWAPDB|0|31"), "-ERR", "+OK"},
		{"VersionConfigReplace", replyTo("CONFIG|REPLACE|timeout||1"), "-ERR syntax", "+OK"},
	}
}

func casesOfVersion5() []ruleCase {
	return []ruleCase{
		{"retainedOutcomes", func(m *versioned) string {
			script := requestOf("EVAL|return {err=ARGV[1]}|0|" + ErrPutOff.Error())
			m.together(script)
			return string(m.together(script, requestOf("INCR|n"))[1].Reply)
		}, "-TRYAGAIN", ":1"},
		{"typedLimits", replyToExec("DBSIZE", "EVAL|return {err=ARGV[1]}|0|"+errOOM.Error()), "-EXECABORT", "*1 -OOM"},
		{"readsByOptions", replyTo("POLICY|SET|s|user|@json.u|probation|1h;SET|s|{};SET|s|{}|GET;TTL|s"), ":3600", ":-1"},
		{"oneLineCodes", replyTo(`EVAL|error({err="A\r\n+OK"})|0`), "-A +OK", "-A  +OK"},
		{"roomForReads", func(m *versioned) string {
			m.do("CONFIG|SET|maxmemory|8000000;SETRANGE|big|600000|x")
			get := requestOf("GET|big")
			return string(m.together(get, get, get)[2].Reply)
		}, "-UNCERTAIN", "-TRYAGAIN"},
		{"restoredSessions", replyTo("SESSION|RESTORE|s|0|ann||DRYRUN"), "-ERR 'session|restore' in this form needs cluster version 5", "+OK"},
		{"VersionGuests", replyTo("POLICY|SET|s|guest|0"), "-ERR unknown policy", "+OK"},
		{"VersionGuests", admits(requestOf("POLICY|SET|s|guest|0")), "false", "true"},
		{"plainUnits", replyTo("POLICY|SET|s|fence|3M;SESSION|REVOKE|USER|1|BLOCK|3M"), ":0", "-ERR BLOCK takes"},
		{"tokenlessTrials", replyTo(`SET|s|{"u":1};POLICY|SET|s|user|@json.u|fence|1m,observe|mark|login;STRLEN|s`), ":42", ":7"},
		{"VersionLastingTrials", replyTo("POLICY|SET|s|fence|1m,observe;POLICY|SET|s|fence|1h"), "+OK", "-ERR this change of FENCE"},
		{"VersionLastingTrials", replyTo("POLICY|SET|s|preset|koa|fence|1m"), "-ERR unknown policy", "+OK"},
		{"VersionLastingTrials", admits(requestOf("POLICY|SET|s|preset|koa|fence|1m")), "false", "true"},
		{"VersionChains", admits(Request{Calls: requestOf("GET|k").Calls, Behind: 1}), "false", "true"},
		{"VersionNoTouch", admits(Request{Calls: requestOf("GET|k").Calls, NoTouch: true}), "false", "true"},
	}
}

// eventsOf gives the number of keyspace events of each line.
func eventsOf(lines string) trial {
	return func(m *versioned) (counts string) {
		m.do("CONFIG|SET|notify-keyspace-events|K$")
		for line := range strings.SplitSeq(lines, ";") {
			m.do(line)
			counts += fmt.Sprint(len(m.Events()))
		}
		return counts
	}
}

func casesOfVersion6() []ruleCase {
	return []ruleCase{
		{"unchangedBits", eventsOf("SETBIT|k|0|0;SETBIT|k|0|1;SETBIT|k|0|1;SETBIT|k|8|0"), "1111", "1101"},
		{"unchangedBits", eventsOf("BITFIELD|k|SET|u8|0|0;BITFIELD|k|SET|u8|0|1;BITFIELD|k|INCRBY|u8|0|256;BITFIELD|k|SET|u8|8|0"), "1111", "1101"},
		{"VersionAgentRequests", admits(new(Request).Refusal()), "false", "true"},
		{"seededScripts", replyTo("EVAL|" + randomScript + "|0"), "$16 " + firstRandomOfSeedZero, "$16 0.23120625374429"},
		{"seededScripts", replyToExec("SADD|s|1|2|3|4|5|6|7|8|9", "EVAL|return 0|0;SPOP|s"), "*2 :0 $1 6", "*2 :0 $1 7"},
	}
}

func casesOfVersion7() []ruleCase {
	last := lastStreamID.String()
	return []ruleCase{
		{"finiteAutoclaims", replyTo("XADD|s|" + last + "|a|1;XGROUP|CREATE|s|g|0;XREADGROUP|GROUP|g|c|STREAMS|s|>;XAUTOCLAIM|s|g|d|0|0|COUNT|3|JUSTID"),
			"*3 $41 " + last + " *3 $41", "*3 $3 0-0 *1 $41"},
		{"pacedReaping", func(m *versioned) string {
			m.do("EVAL|for i=1,100 do redis.call('set',i,1,'px',1) end|0")
			m.now++
			return m.do("DBSIZE")
		}, ":0", ":68"},
		{"VersionSessionJobs", admits(requestOf("SESSION|REVOKE|JOB|0|USER|ann")), "false", "true"},
		{"VersionSessionJobs", replyTo("POLICY|SET|s|user|@text;MSET|s1|ann|s2|ann;EVAL|return #redis.call('session','list','ann','limit',1)|0"),
			"-ERR", ":1"},
		{"VersionSessionJobs", admits(requestOf("SESSION|COUNT|ann|AS|app")), "false", "true"},
		{"VersionSessionJobs", func(m *versioned) string {
			m.do("POLICY|SET|s|user|@text|cap|1;EVAL|for i=1,100 do redis.call('set','s'..i,'ann') end|0")
			m.now += 2 * capDelay
			return m.do("DBSIZE")
		}, ":1", ":100"},
		{"portableMath", replyTo("EVAL|return tostring(10^308 == 1e308)|0"), "$5 false", "$4 true"},
		{"portableMath", replyTo("EVAL|return tostring(math.log10(1e15) == 15)|0"), "$5 false", "$4 true"},
		{"portableMath", replyTo("EVAL|return bit.tobit(tonumber('nan'))|0"), ":1", ":0"},
		{"portableMath", replyTo("FUNCTION|LOAD|#!lua name=l\nredis.register_function(10^308 == 1e308 and 'f' or 'g', function() return 1 end);FCALL|f|0"),
			"-ERR Function not found", ":1"},
		{"VersionFullStore", replyTo("POLICY|SET|s|USER|@text;SET|s1|ada;CONFIG|SET|maxmemory|1;SET|s1|"), "-OOM", "+OK"},
		{"VersionFullStore", replyTo("POLICY|SET|s|USER|@text|ANONYMOUS|evict"), "-ERR unknown policy", "+OK"},
		{"VersionScriptOverlap", func(m *versioned) string { return fmt.Sprint(BehindScripts.Check(m.v) == nil) }, "false", "true"},
		{"VersionScriptOverlap", func(m *versioned) string {
			m.do("EVAL|for i=1,1e6 do end|0")
			return fmt.Sprint(m.HasSlowScripts())
		}, "false", "true"},
		{"VersionJWT", admits(requestOf("POLICY|SET|s|user|@jwt.sub")), "false", "true"},
		{"VersionJWT", replyTo("POLICY|SET|s|user|@jwt.sub"), `-ERR USER: path "@jwt.sub": unknown format`, "+OK"},
		{"VersionJWT", func(m *versioned) string {
			return fmt.Sprint(strings.Contains(m.do("POLICY|SET|s|user|@xml"), "jwt"))
		}, "false", "true"},
		{"retriedLogins", func(m *versioned) string {
			m.do(`POLICY|SET|s|user|@json.u|fence|1m;SET|s1|{"u":1};SET|s1|{};SET|s1|{"u":1};SET|s2|{"u":1}`)
			return fmt.Sprint(m.sessions.history.Drops()[0].Retry)
		}, "0", "3"},
		{"shownAdoption", func(m *versioned) string {
			m.do("SET|s1|ada;POLICY|SET|s|user|@text")
			m.reapAll()
			return m.do("SESSION|LIST|ada")
		}, "*1 %8", "*1 %9"},
		{"databaseRules", replyTo("ACL|SETUSER|u|db=1"), "-ERR Error in ACL SETUSER", "+OK"},
		{"databaseRules", replyTo("ACL|LOAD|user u off resetchannels db=1 -@all"), "-ERR", "+OK"},
		{"clientCategories", func(m *versioned) string {
			m.do("ACL|SETUSER|u|&*|+@all|-@pubsub")
			return m.doAs("u", "EVAL|return redis.call('PUBLISH', 'c', 'm')|0")
		}, ":0", "-ERR The user executing the script"},
		{"VersionConfinement", replyTo("SCAN|0|AS|blog"), "-ERR syntax error", "*2"},
		{"VersionConfinement", func(m *versioned) string {
			m.confineBlog()
			return m.doAs("blog", "EVAL|return redis.call('SCAN', 0)|0")
		}, "-ERR The user executing the script", "*2"},
		{"VersionConfinement", func(m *versioned) string {
			m.confineBlog()
			m.do("SET|wiki:1|v")
			return m.doAs("blog", "KEYS|*")
		}, "*1", "*0"},
	}
}

func casesOfVersion8() []ruleCase {
	const guests = `POLICY|SET|s|USER|@json.u|FENCE|1m,all|ANONYMOUS|evict;SET|s0|{"u":1};SET|s1|{};SET|s2|{};`
	atLimit := func(before, after string) trial {
		return func(m *versioned) string {
			m.do(before)
			m.limitTo(m.usedMemory() - 1)
			return m.do(after)
		}
	}
	storedHelp := func(command string) trial {
		return replyTo("EVAL|local lines = redis.call('" + command + "','help') for i = 1, #lines do lines[i] = lines[i].ok end " +
			`redis.call('set','k',redis.sha1hex(table.concat(lines,'\n')))|0;GET|k`)
	}
	return []ruleCase{
		{"VersionUnread", replyTo("POLICY|SET|s|USER|@text|ANONYMOUS|unread"), "-ERR ANONYMOUS: the value is neither evict nor keep", "+OK"},
		{"VersionUnread", admits(requestOf("POLICY|SET|s|ANONYMOUS|Unread")), "false", "true"},
		{"VersionUnread", func(m *versioned) string {
			m.do(`CONFIG|SET|maxmemory-policy|allkeys-lru;POLICY|SET|s|USER|@json.u|ANONYMOUS|evict;SET|s0|{"u":1}`)
			m.now += 60_000
			return atLimit("SET|s1|{}", "EXISTS|s1")(m)
		}, ":0", ":1"},
		{"evictedCompanions", atLimit(guests+"DEL|s1|s2", `SET|s3|{"u":2}`), "-OOM", "+OK"},
		{"evictedCompanions", atLimit("POLICY|SET|n:sessions:|FIELD|user|ENDED|timeout|SHAPE|[123]{1}|ANONYMOUS|evict;HSET|n:sessions:1|user|ann;"+
			"HSET|n:sessions:2|cart|1;SET|n:sessions:expires:2|", "HSET|n:sessions:3|user|bob;EXISTS|n:sessions:expires:2"), ":1", ":0"},
		{"slacklessEviction", func(m *versioned) string {
			m.do("CONFIG|SET|maxmemory-policy|volatile-ttl;POLICY|SET|s|USER|@text|TOUCH|5%;SET|s-old|ann|EX|1;EXPIRE|s-old|86400")
			m.now += 3600_000
			return atLimit("SET|s-new|bob|EX|86400", "EXISTS|s-new")(m)
		}, ":0", ":1"},
		{"atomicRevokes", func(m *versioned) string {
			m.do("POLICY|SET|s|USER|@text")
			m.logIn(0, "s", manySessions, "ann")
			return m.do("SESSION|REVOKEALL|JOB|0;EXISTS|s1")
		}, ":1", ":0"},
		{"roomForImports", atLimit(guests+"DBSIZE", `SESSION|RESTORE|s3|0|{"u":2}|`), "-OOM", "+OK"},
		{"roomForImports", atLimit(guests+"DBSIZE", "SET|"+ImportTag+"1|v"), "-OOM", "+OK"},
		{"roomForImports", replyTo("POLICY|SET|s|USER|@json.u|PROBATION|1h;SET|k|{};RENAME|k|s1;TTL|s1"), ":3600", ":-1"},
		{"orderedServing", overtakesWaiters, "$1", "-TRYAGAIN"},
		{"VersionEnvelopes", admits(requestOf("POLICY|SET|s|user|@json.s.@data.t.@jwt.sub")), "false", "true"},
		{"VersionEnvelopes", replyTo("POLICY|SET|s|user|@json.s.@data.u"), `-ERR USER: path "@json.s.@data.u": unknown format "data"`, "+OK"},
		{"VersionEnvelopes", replyTo("POLICY|SET|s|user|@php.@data"), `-ERR USER: path "@php.@data": unknown`, `-ERR USER: path "@php.@data": @data needs`},
		{"VersionShapeLists", admits(requestOf("POLICY|SET|s|shape").with("uuid|[a]{1}")), "false", "true"},
		{"VersionShapeLists", func(m *versioned) string {
			return string(m.together(requestOf("POLICY|SET|s|shape").with("[a]{1}|[b]{2}"))[0].Reply)
		}, `-ERR SHAPE: shape "[a]{1}|[b]{2}": lengths must be from 1 to 1023`, "+OK"},
		{"VersionAccept", replyTo("POLICY|SET|s|ACCEPT|a"), "-ERR unknown policy", "+OK"},
		{"VersionAccept", replyTo("POLICY|DEL|s|ACCEPT"), "-ERR unknown policy", ":0"},
		{"VersionAccept", admits(requestOf("POLICY|DEL|s|ACCEPT")), "false", "true"},
		{"VersionSessionHistory", replyTo("POLICY|SET|s|USER|@text;SET|s1|ann;DEL|s1;SESSION|EXPLAIN|s1"), "%12", "%14"},
		{"VersionSessionHistory", admits(requestOf("SESSION|HISTORY|ann")), "false", "true"},
		{"VersionSessionHistory", admits(Request{Calls: requestOf("FLUSHALL").Calls, Author: "admin"}), "false", "true"},
		{"VersionClients", admits(Request{Calls: requestOf("EVAL|return 1|0").Calls, Client: "10.0.0.1:9"}), "false", "true"},
		{"ownHelp", storedHelp("OBJECT"), "$40 b3f4c3ff37a2", "$40"},
		{"ownHelp", storedHelp("XGROUP"), "$40 78abdc4c3149", "$40"},
		{"ownHelp", storedHelp("XINFO"), "$40 dd8c49c535f5", "$40"},
	}
}

func casesOfVersion9() []ruleCase {
	removes := func(m *versioned) string {
		m.do("ACL|SETUSER|ann|nopass;ACL|DELUSER|ann")
		return fmt.Sprint(m.RemovedPasswords().Has(PasswordID("ann", NoPassword)))
	}
	return []ruleCase{
		{"scriptShares", func(m *versioned) string {
			m.scripts.bytes = minScriptBytes
			return m.do("CONFIG|SET|maxmemory|100000000;SCRIPT|LOAD|return 1")
		}, "$40", "-ERR more than 8388608 bytes"},

		{"chargedSessionReads", workOf(replyTo("POLICY|SET|s:|USER|@json.u|PROBATION|1h;SET|s:1|{};GET|s:1")), "340 steps", "840 steps"},
		{"statelessFunctions", replyTo("FUNCTION|LOAD|#!lua name=l\nlocal n=0 redis.register_function('f', function() n=n+1 return n end);FCALL|f|0"),
			":1", "-ERR Function f keeps state"},
		{"distinctScriptTimes", replyTo(strings.Repeat("EVAL|redis.call('sadd','s',redis.call('time')[2],redis.call('time')[2])|0;", 3) + "SCARD|s"), ":1", ":3"},
		{"valkeyNames", replyTo("EVAL|return server.call('SET', 'k', 'v')|0"), "-ERR user_script:1: Script attempted to access nonexistent", "+OK"},
		{"valkeyNames", replyTo("EVAL|return redis.SERVER_NAME|0"), "$-1", "$8 holdfast"},
		{"valkeyNames", replyTo("FUNCTION|LOAD|#!lua name=l\nserver.register_function('f', function() end)"), "-ERR Error registering", "$1 l"},
		{"valkeyNames", replyTo("FUNCTION|LOAD|#!lua name=l\nredis.register_function('f', function() return server.call('PING') end);FCALL|f|0"),
			"-ERR user_function:2: Script attempted to access nonexistent", "+PONG"},
		{"confinedKeys", func(m *versioned) string {
			m.do("ACL|SETUSER|blog|on|~blog:*|+eval;SET|blog:1|v;SET|wiki:1|v")
			m.in(0, requestOf("ACL|SETUSER|blog").with(ConfiningRule))
			return m.doAs("blog", "EVAL|return redis.status_reply(table.concat(redis.call('KEYS', '*')) .. '.')|0")
		}, "-ERR The user executing the script", "+blog:1."},
		{"honestIdleTime", replyTo("SET|k|v;OBJECT|IDLETIME|k"), ":0", "-ERR An LRU maxmemory policy is not selected"},
		{"guardedImports", replyTo("POLICY|SET|s:|USER|@text;SET|s:1|ann;DEL|s:1;SET|holdfast-import:1|ann;RENAME|holdfast-import:1|s:1;EXISTS|s:1"), ":1", ":0"},
		{"VersionExactHistory", func(m *versioned) string {
			return causesIn(m.do("POLICY|SET|s:|USER|@text;SET|s:1|ann;DEL|s:1;SET|s:2|ann;SESSION|HISTORY|ann"))
		}, "new-id", "logout~new-id"},
		{"VersionExactHistory", func(m *versioned) string {
			m.do("POLICY|SET|s:|USER|@text;SET|s:1|ann;ACL|SETUSER|shop|on|~cart:*|+@all")
			return m.doAs("shop", "SESSION|REVOKE|USER|ann")
		}, ":0", "-NOPERM"},
		{"guardedImports", admits(requestOf("SESSION|RESTORE|s:1|0|v||UNDO|1|2|3")), "false", "true"},
		{"VersionDescent", replyTo(`POLICY|SET|s:|USER|@json.u;SET|s:1|{"u":1};SET|s:1|{"u":2,"by":1};SESSION|REVOKE|USER|1`), ":0", ":1"},
		{"VersionDescent", replyTo("POLICY|SET|s:|MARK|@php.data"), "-ERR MARK: the value is none of", "+OK"},
		{"VersionDescent", replyTo("POLICY|SET|s:|PLANNED|mark"), "-ERR unknown policy", "+OK"},
		{"VersionDescent", admits(requestOf("POLICY|SET|s:|MARK|@php.data")), "false", "true"},
		{"emptyValues", replyTo(`POLICY|SET|s:|USER|@json.u|FENCE|1m;SET|s:1|{"u":1};DEL|s:1;SET|s:1|;EXISTS|s:1`), ":0", ":1"},
		{"shapedTouches", replyTo("POLICY|SET|s:|SHAPE|uuid|TOUCH|5%;SET|s:1|v|EX|100;EXPIRE|s:1|600;TTL|s:1"), ":630", ":600"},
		{"applicationReads", replyToExec("POLICY|SET|s:|USER|@json.u|PROBATION|1h;SET|s:1|{}", "STRLEN|s:1;INCR|n;TTL|s:1"), "*3 :2 :1 :-1", "*3 :2 :1 :3600"},
		{"storedFlushes", func(m *versioned) string { m.do("SET|k|v;FLUSHALL"); return fmt.Sprint(m.flushes.stored) }, "0", "1"},
		{"VersionPasswords", removes, "false", "true"},
		{"VersionPasswords", replyTo("ACL|SETUSER|default|on;ACL|LOAD|user ann;ACL|DELUSER|default"), ":0", ":1"},
		{"VersionPasswords", replyTo("ACL|REPLACE||user ann"), "-ERR syntax", "+OK"},
		{"VersionPasswords", admits(requestOf("ACL|REPLACE||user ann")), "false", "true"},
		{"VersionReceipts", admits(requestOf("RECEIVED|1")), "false", "true"},
		{"VersionReceivers", admits(Request{Calls: requestOf("EVAL|return 1|0").Calls, Counting: Counting{Offered: true}}), "false", "true"},
		{"VersionReceipts", leftAfterBurst, ":0", ":2"},
	}
}

// rulesOfNodes decide only what a node proposes or sends, so no Machine can show them. Their tests are in and below package cluster.
var rulesOfNodes = []string{
	"VersionMaxMemory",      // TestNoMemoryLimitAtVersion1
	"VersionFullBus",        // TestMessagesShareRPCs, TestEntriesToEarlierVersion, TestUsersOfNodeThatIsBehind
	"VersionRollbackWindow", // TestRollingDowngrade
	"VersionDirectories",    // TestDirectoriesAreRecordedByVersion
	"VersionHistory",        // TestEventsGoToPeersThatKnowThem
	"VersionExactAuthors",   // TestScriptsChangesAtAgent
	"VersionTrials",         // TestRoundsBesideEarlierRelease
	"VersionCommitOffers",   // TestConditions
	"VersionUserReads",      // TestRestrictedReadsByVersion
	"VersionReadOrIndex",    // TestDistantFollowerAsksByVersion
	"VersionPublications",   // TestMessagesShareRPCs
}

func ruleCases() map[Version][]ruleCase {
	return map[Version][]ruleCase{
		Version2: casesOfVersion2(), Version3: casesOfVersion3(), Version4: casesOfVersion4(), Version5: casesOfVersion5(), Version6: casesOfVersion6(),
		Version7: append(casesOfVersion7(), fleetCases()...), Version8: casesOfVersion8(), Version9: casesOfVersion9(),
	}
}

func TestEntriesKeepTheirRules(t *testing.T) {
	t.Parallel()
	for v, cases := range ruleCases() {
		for _, c := range cases {
			before, after := c.try(newVersioned(v-1)), c.try(newVersioned(v))
			if !strings.HasPrefix(before, c.before) || !strings.HasPrefix(after, c.after) || before == after {
				t.Errorf("%s: got %.100q and then %.100q, want %q and then %q", c.rule, before, after, c.before, c.after)
			}
		}
	}
}

func TestEveryRuleHasCase(t *testing.T) {
	table, err := parser.ParseFile(token.NewFileSet(), "version_rules.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	shown := map[string]string{}
	for v, cases := range ruleCases() {
		for _, c := range cases {
			shown[c.rule] = fmt.Sprint("Version", v)
		}
	}
	for node := range ast.Preorder(table) {
		if row, ok := node.(*ast.ValueSpec); ok {
			rule, version := row.Names[0].Name, fmt.Sprint(row.Values[0])
			if shown[rule] != version && !slices.Contains(rulesOfNodes, rule) {
				t.Errorf("no case shows that %s begins with %s", rule, version)
			}
			delete(shown, rule)
		}
	}
	if len(shown) > 0 {
		t.Errorf("cases for rules that are not in the table: %v", shown)
	}
}
