package sim

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/random"
)

// change is a use of a row of the command table that changes the state that onceFixture sets up.
type change struct {
	row   string
	lines [][]string
	mark  string // occurs in the agent's messages that carry the change, and in no others
}

const (
	onceLibrary = "#!lua name=once\nredis.register_function('count', function() return redis.call('INCR', 's0') end)"
	onceScript  = "return(redis.call('INCR','s0'))"
)

// describeKeys is a script that returns all keys and values. Of a deadline it tells only that it exists, so that equal commands give
// equal results at different times.
const describeKeys = `
local all = {}
local function add(...) all[#all + 1] = {...} end
for db = 0, 15 do
	redis.call('SELECT', db)
	local keys = redis.call('KEYS', '*')
	table.sort(keys)
	for _, key in ipairs(keys) do
		add(db, key, redis.call('TTL', key) > 0)
		local kind = redis.call('TYPE', key).ok
		if kind == 'hash' then
			for _, field in ipairs(redis.call('HKEYS', key)) do
				add(field, redis.call('HGET', key, field), redis.call('HTTL', key, 'FIELDS', 1, field)[1] > 0)
			end
		elseif kind == 'stream' then
			add(redis.call('XINFO', 'STREAM', key), redis.call('XINFO', 'GROUPS', key))
		else
			add(redis.call('DUMP', key))
		end
	end
end
return redis.sha1hex(cjson.encode(all))`

// describeData returns the commands that show what the commands of package random can change.
func describeData() [][]string {
	return [][]string{{"EVAL_RO", describeKeys, "0"}, {"FUNCTION", "LIST"}, {"SCRIPT", "EXISTS", sha1Of(onceScript), sha1Of("return")}}
}

// lines splits a text into commands at semicolons, and those into words.
func lines(text string) (commands [][]string) {
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.Trim(words[i], `"`)
		}
		commands = append(commands, words)
	}
	return commands
}

// onceFixture has keys of every type, under the names that package random uses.
func onceFixture() [][]string {
	unfence := fmt.Sprintf("SESSION UNFENCE HANDLE %v; SESSION UNFENCE HANDLE %v;",
		session.HandleOf([]byte("user:1")), session.HandleOf([]byte("user:2")))
	return append(lines(unfence+`FLUSHALL; SCRIPT FLUSH; FUNCTION FLUSH; SCRIPT LOAD `+onceScript+`; POLICY DEL web:; POLICY SET user: USER @text;
		MSET s0 1 s1 a user:1 ann user:2 bob; SET user:3 ""; SETEX s2 999 2; RPUSH l0 a b c 1 2 3; RPUSH l1 a b c; SADD e0 a b c 1; SADD e1 a b 2;
		HSET h0 a 1 b 2 c 3; HSET h1 a 1 b 2; HEXPIRE h1 999 FIELDS 2 a b; ZADD z0 1 a 2 b 3 c; ZADD z1 1 a 2 b; ZADD y0 0 a 0 b 0 c;
		SADD e2 a; PFADD p0 a; GEOADD g0 13 38 a 13.1 38 b; XADD x0 1 a 1; XADD x0 2 a 2; XGROUP CREATE x0 g 0;
		XREADGROUP GROUP g c COUNT 1 STREAMS x0 >; SESSION REVOKE USER eve BLOCK 10m`), []string{"FUNCTION", "LOAD", onceLibrary})
}

// onceExamples has the changes that package random does not make, or too rarely. The last command in lower case is the one that meets
// the fault.
var onceExamples = map[string][]string{
	"acl|deluser":       {"acl DELUSER subject"},
	"acl|load":          {"acl LOAD"},
	"acl|setuser":       {"acl SETUSER subject (~k +get)"},
	"config|set":        {"config SET slowlog-max-len 7", "config SET requirepass other slowlog-max-len 7"},
	"policy|del":        {"policy DEL user:"},
	"policy|preset":     {"policy PRESET express PREFIX web: PATH user"},
	"policy|set":        {"policy SET web: TOUCH 10%"},
	"session|restore":   {`session RESTORE user:9 0 ann ""`},
	"session|revoke":    {"session REVOKE USER ann"},
	"session|revokeall": {"session REVOKEALL"},
	"session|setuser":   {"session SETUSER user:3 ann"},
	"session|unfence":   {"session UNFENCE USER eve"},
	"exec":              {"WATCH l0; MULTI; incr s0; LPOP l0; EXEC", "MULTI; acl DELUSER subject; EXEC"},
	"publish":           {"publish news hello"},
	"spublish":          {"spublish news hello"},
	"eval":              {"eval " + onceScript + " 0"},
	"evalsha":           {"evalsha " + sha1Of(onceScript) + " 0"},
	"fcall":             {"fcall count 0"},
	"function|delete":   {"function DELETE once"},
	"script|load":       {"script LOAD return"},
	"spop":              {"spop e2"}, // a larger set would leave the reply to chance
	"xack":              {"xack x0 g 1"},
	"xclaim":            {"xclaim x0 g d 0 1"},
	"xdel":              {"xdel x0 1"},
}

// sentOnce has the changes outside the keyspace, which an agent never resends.
var sentOnce = map[string]string{
	"acl|log": "acl LOG RESET", "acl|save": "acl SAVE", "bgsave": "bgsave", "cluster|failover": "cluster FAILOVER",
	"cluster|forget": "cluster FORGET n9", "config|resetstat": "config RESETSTAT", "save": "save",
}

// leavesClusterAlone has the administrative commands that only read, concern the agent's own process, or are refused there. A container
// stands for its subcommands.
var leavesClusterAlone = strings.Fields(`acl|dryrun acl|getuser acl|list acl|users client cluster|meet cluster|replicas cluster|slaves
	config|get config|rewrite debug latency migration module|list monitor policy|list psync replconf session|check session|dropped session|stats
	shutdown slowlog sync`)

// rowsThatMayChange returns the names of such rows in a reply to COMMAND.
func rowsThatMayChange(table conversation.Value) (names []string) {
	for _, row := range table.Items {
		name, flags, subcommands := row.Items[0].Text, row.Items[2].String(), row.Items[9]
		switch {
		case slices.Contains(leavesClusterAlone, name):
		case len(subcommands.Items) > 0:
			names = append(names, rowsThatMayChange(subcommands)...)
		case strings.Contains(flags, "write"), strings.Contains(flags, "admin"), onceExamples[name] != nil, writesInKeyspace(name):
			names = append(names, name)
		}
	}
	return names
}

// writesInKeyspace also holds for the commands that COMMAND does not call writes, because Redis does not.
func writesInKeyspace(name string) bool {
	row, err := fsm.Lookup(call(strings.Split(name, "|")).Args)
	return err == nil && row.Flags&(fsm.Write|fsm.Internal) == fsm.Write
}

func changeOf(row string, commands [][]string) change {
	c := change{row: row, lines: commands}
	for _, words := range commands {
		if words[0] == strings.ToLower(words[0]) {
			c.mark = string(rune(len(words[0]))) + words[0] // as package wire encodes it
		}
	}
	if strings.HasSuffix(row, "publish") {
		c.mark = "PUBLISH"
	}
	return c
}

// changesFor returns changes for the rows, and the rows for which it has found none.
func changesFor(rows []string, seed uint64) (changes []change, missing []string) {
	for _, row := range rows {
		for _, text := range onceExamples[row] {
			changes = append(changes, changeOf(row, lines(text)))
		}
		if text := sentOnce[row]; text != "" {
			changes = append(changes, changeOf(row, lines(text)))
		} else if onceExamples[row] == nil {
			missing = append(missing, row)
		}
	}
	source, m := random.New(seed), conversation.NewMachine()
	state := func() string { return fmt.Sprint(m.Pipeline(describeData())) }
	m.Pipeline(onceFixture())
	before := state()
	for tries := 0; len(missing) > 0 && tries < 2_000_000; tries++ {
		words := source.Command()
		row, err := fsm.Lookup(call(words).Args)
		if err != nil || !slices.Contains(missing, row.FullName()) {
			continue
		}
		reply := m.Write(fsm.Request{Calls: []fsm.Call{call(words)}})
		if state() == before {
			continue
		}
		if !reply.IsError() && !slices.Contains(words, "*") {
			changes = append(changes, changeOf(row.FullName(), [][]string{words}))
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == row.FullName() })
		}
		m.Pipeline(onceFixture())
	}
	return changes, missing
}
