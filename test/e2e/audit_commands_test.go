package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// auditedCommands has the arguments of a sample of each audited command, in which MARK stands for auditMark. The samples
// that end in "!" fail, because the test needs its cluster afterwards, or lacks what they need.
var auditedCommands = map[string]string{
	"acl|deluser": "nobody", "acl|getuser": "default", "acl|list": "", "acl|load": "!", "acl|log": "RESET", "acl|save": "!",
	"acl|setuser": "extra off >MARK ~sess:MARK", "bgsave": "SCHEDULE", "client|kill": "ID 987654321", "client|pause": "0",
	"client|unblock": "987654321", "client|unpause": "", "cluster|failover": "MARK !", "cluster|forget": "MARK !",
	"cluster|meet": "MARK 1 !", "config|get": "requirepass", "config|resetstat": "", "config|rewrite": "",
	"config|set": "slowlog-max-len 64 requirepass MARK timeout x !", "debug": "SLEEP 0", "flushall": "", "flushdb": "",
	"function|delete": "MARK !", "function|flush": "", "function|load": "MARK !", "function|restore": "MARK !", "latency|reset": "",
	"migration|changes": "", "migration|fence": "owner", "migration|set": "MARK MARK !", "monitor": "", "policy|del": "other:",
	"policy|preset": "express", "policy|set": "sess: LIFETIME 12h", "psync": "? -1", "save": "", "script|flush": "",
	"session|revoke": "USER sess:MARK", "session|revokeall": "", "session|unfence": "USER sess:MARK", "shutdown": "ABORT !",
	"slowlog|get": "", "slowlog|reset": "", "swapdb": "2 3", "sync": "",
}

// unauditedCommands has the reason for each command that has no line, except for the ordinary ones that name keys.
var unauditedCommands = map[string]string{
	"it reads or writes keys as applications do": `blmpop bzmpop dbsize keys lmpop msetex randomkey scan sintercard xread
		xreadgroup zdiff zinter zintercard zmpop zunion session|count session|history session|list`,
	"the commands that it runs have lines": `eval eval_ro evalsha evalsha_ro fcall fcall_ro exec agent|await agent|call agent|clients
		agent|end agent|listen agent|migration agent|open agent|ping agent|publish agent|pulse agent|read agent|ready agent|register
		agent|receivers agent|renew agent|report agent|settle agent|ticket agent|touch agent|trial agent|write`,
	"only a failed login has a line":                   `auth hello`,
	"an agent whose ticket is refused goes on to AUTH": `agent|resume`,
	"it concerns only its own connection": `client|caching client|getname client|getredir client|id client|info
		client|maint_notifications client|no-evict client|no-touch client|reply client|setinfo client|setname client|tracking
		client|trackinginfo discard echo holdlocks multi ping quit readonly readwrite replconf reset select unwatch wait waitaof acl|whoami`,
	"it is part of pub/sub": `psubscribe publish punsubscribe spublish ssubscribe subscribe sunsubscribe unsubscribe pubsub|channels
		pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub`,
	"it changes nothing, and shows no password, key or value": `acl|cat acl|dryrun acl|genpass acl|users client|list cluster|info
		cluster|keyslot cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots
		command|count command|docs command|getkeys command|getkeysandflags command|info command|list function|dump function|kill
		function|list function|stats info lastsave latency|doctor latency|graph latency|histogram latency|history latency|latest lolwut
		memory|doctor memory|malloc-stats memory|purge memory|stats migration|agents migration|clients migration|get migration|scripts
		module|list policy|list policy|test role script|debug script|exists script|kill sentinel|ckquorum
		sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels
		sentinel|slaves session|check session|dropped session|explain session|stats slowlog|len time`,
	"applications fill the script cache with it, and it replaces nothing": `script|load`,
}

// answeredByAgents has the audited commands that an agent answers, and therefore logs, itself.
var answeredByAgents = strings.Fields(`client|kill client|pause client|unblock client|unpause latency|reset migration|changes
	migration|fence migration|set monitor shutdown slowlog|get slowlog|reset`)

func isUnaudited(r tableRow) bool {
	for _, names := range unauditedCommands {
		if slices.Contains(strings.Fields(names), r.name) {
			return true
		}
	}
	return r.hasKeys && !r.isAdmin || strings.HasSuffix(r.name, "|help")
}

// auditWay is a way in which a command arrives. send returns its outcome.
type auditWay struct {
	name, rules string
	send        func(t *testing.T, conn *harness.Conn, line []string) string
}

func sendPlainly(_ *testing.T, conn *harness.Conn, line []string) string {
	if line[0] != "sync" && line[0] != "psync" {
		return outcomeOf(conn.Do(line...))
	}
	conn.Send(line...)
	begin := make([]byte, 7)
	n, _ := conn.Read(begin)
	if begin[0] == '-' {
		return strings.TrimSpace(string(begin[1:n]))
	}
	return "OK"
}

var auditWays = []auditWay{
	{"plainly", "~* &* +@all", sendPlainly},
	{"without permission", "~* &*", sendPlainly},
	{"in a transaction", "~* &* +@all", func(t *testing.T, conn *harness.Conn, line []string) string {
		suite.Do(t, conn, "MULTI")
		if _, err := conn.Do(line...); err != nil {
			return outcomeOf(nil, err)
		}
		replies, err := conn.Do("EXEC")
		must(t, err)
		return outcomeOf(replies.([]any)[0], nil)
	}},
	{"in a script", "~* &* +@all", func(_ *testing.T, conn *harness.Conn, line []string) string {
		return outcomeOf(conn.Do(append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, line...)...))
	}},
}

// Every row of the command table has a decision, and leaves exactly one line or none: at a node and at an agent, and in
// every way that it can come.
func TestEveryCommandIsAudited(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	rows := tableRows(t, a.leader)
	want := map[string]auditLine{} // by user and action
	for _, at := range []*harness.Node{a.follower, a.agent} {
		for _, way := range auditWays {
			user := a.addUser(way.rules)
			for _, r := range rows {
				if _, ok := auditedCommands[r.name]; ok {
					want[user+" "+r.name] = a.runSample(at, user, way, r)
				}
			}
		}
		a.runUnaudited(at, rows)
	}
	a.stop()

	for _, got := range a.lines(auditLine.isByClient) {
		line, isWanted := want[got.User+" "+got.Action]
		delete(want, got.User+" "+got.Action)
		isByAgent := got.server == a.agent
		isRight := got.Msg == "client action" && got.Client == line.Client && got.Count <= 1 && (line.Outcome == "" || got.Outcome == line.Outcome)
		switch {
		case !isWanted && got.With["resent"] != nil: // a slow machine has made the agent fail over
		case !isWanted:
			t.Errorf("a line too many: %+v", got)
		case !isRight || (got.Agent != "") != (line.server == a.agent && !isByAgent):
			t.Errorf("got %+v, want %+v", got, line)
		case isByAgent && got.Outcome == "OK" && !slices.Contains(answeredByAgents, got.Action):
			t.Errorf("only the agent has logged %+v", got)
		}
	}
	for name, line := range want {
		if line.Outcome != "" {
			t.Errorf("%s at %s has no line; want %+v", name, line.server, line)
		}
	}
}

// runSample sends an audited command on a new connection, and returns the line that it must leave. The line has no
// Outcome if the command cannot come that way.
func (a *auditedCluster) runSample(at *harness.Node, user string, way auditWay, r tableRow) auditLine {
	sample, fails := strings.CutSuffix(auditedCommands[r.name], "!")
	line := slices.Concat(strings.Split(r.name, "|"), strings.Fields(strings.ReplaceAll(sample, "MARK", auditMark)))
	conn := a.logIn(at, user)
	defer conn.Close()
	outcome := way.send(a.t, conn, line)
	isRefusedHere := at == a.agent && line[0] == "migration"
	if way.name == "plainly" && (outcome != "OK") != (fails || isRefusedHere) {
		a.t.Errorf("%q at %s has the outcome %s", line, at, outcome)
	}
	if way.name == "in a script" && outcome != "OK" {
		outcome = "" // scripts cannot call most of the commands
	}
	return auditLine{Client: conn.LocalAddr().String(), Outcome: outcome, server: at}
}

// runUnaudited sends every command that must leave no line, and fails the test for a row without a decision.
func (a *auditedCluster) runUnaudited(at *harness.Node, rows []tableRow) {
	user := a.addUser("~* &* +@all")
	for _, r := range rows {
		_, isAudited := auditedCommands[r.name]
		switch {
		case isAudited:
			continue
		case !isUnaudited(r):
			a.t.Errorf("decide whether %s is audited, in auditRules of package resp and here", r.name)
		}
		line := r.shortestLine()
		for i := strings.Count(r.name, "|") + 1; i < len(line); i++ {
			line[i] = "0.001" // a timeout for the commands that block
		}
		conn := a.logIn(at, user)
		if r.name != "auth" {
			conn.Do(line...)
		}
		conn.Close()
	}
	suite.Do(a.t, a.logIn(at, user), "CONFIG", "GET", "maxmemory*")
	suite.Do(a.t, a.logIn(at, user), "EVAL_RO", "redis.pcall('FLUSHDB')", "0")
}

func TestAuditDetails(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	hash := strings.Repeat("ab", 32)
	for _, at := range []*harness.Node{a.follower, a.agent} {
		user := a.addUser("~* &* +@all")
		conn := a.logIn(at, user)
		a.saveSession("ada")
		suite.Do(t, conn, "SELECT", "3")
		for _, test := range []struct {
			line []string
			want string
		}{
			{[]string{"ACL", "SETUSER", "bob", "reset", "on", ">two " + auditMark, "#" + hash, "~blog:*", "(+get %R~" + auditMark + ")"},
				"map[name:bob rules:reset on >(redacted) #(redacted) ~blog:* (+get %R~(redacted)]"},
			{[]string{"CONFIG", "SET", "slowlog-max-len", "7", "RequirePass", ""}, "map[settings:slowlog-max-len 7 RequirePass (redacted)]"},
			{[]string{"SESSION", "REVOKE", "USER", "ada", "BLOCK", "1ms"}, "map[affected:1 block:1ms user:ada]"},
			{[]string{"SESSION", "UNFENCE", "USER", "48213"}, "map[affected:0 user:48213]"},
			{[]string{"ACL", "DELUSER", "nobody", ">" + auditMark}, "map[names:nobody >(redacted)]"},
			{[]string{"POLICY", "SET", "sess:", "CAP", "9"}, "map[policy:sess: CAP 9]"},
			{[]string{"FLUSHDB"}, "map[db:3]"},
		} {
			suite.Do(t, conn, test.line...)
			action := strings.ToLower(strings.Join(test.line[:min(2, len(test.line))], "|"))
			if got := fmt.Sprint(a.await(user, action)[0].With); got != test.want {
				t.Errorf("%s at %s has the details %s, want %s", action, at, got, test.want)
			}
		}
	}
}
