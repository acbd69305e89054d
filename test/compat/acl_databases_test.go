//go:build long

package compat

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

func pickOne(dice *rand.Rand, all ...string) string { return all[dice.IntN(len(all))] }

func randomDatabaseRules(dice *rand.Rand, inSelector bool) (rules []string) {
	for range 1 + dice.IntN(4) {
		switch kind := dice.IntN(20); {
		case kind < 4 && !inSelector:
			rules = append(rules, "("+strings.Join(randomDatabaseRules(dice, true), " ")+")")
		case kind < 11:
			rules = append(rules, pickOne(dice, "db=0", "db=1", "DB=2,1,1", "db=0,1,2", "db=0,3,99", "db=15,14,13,12,11,10,9,8,7,6,5,4,3,2,1,0", "db=01,+2", "alldbs", "resetdbs"))
		case kind < 12:
			rules = append(rules, pickOne(dice, "db=", "db=1,", "db=-1", "db=x", "db=2147483648", "db=1,,2", "clearselectors"))
		default:
			rules = append(rules, pickOne(dice, "+@all", "+@all", "-@dangerous", "+flushdb", "+@read", "-@read", "-@pubsub", "-@keyspace", "-get", "+select", "allkeys", "resetkeys"))
		}
	}
	return rules
}

// databaseLines cover each way in which a command relates to databases. # stands for a database's number. MOVE and COPY are left
// to TestMovesNeedBothDatabases in package fsm, because Valkey 9.1.0 lets them take keys out of any database.
var databaseLines = strings.Split("SELECT #;SELECT #;SELECT #;GET a;SET a 1;DEL a b;EXPIRE a 100;SORT l;BLPOP l 0.001;XREAD STREAMS s 0;"+
	"WATCH a;DBSIZE;SCAN 0;KEYS *;RANDOMKEY;FLUSHDB;FLUSHALL;SWAPDB # #;PING;TIME;PUBLISH c m;SPUBLISH c m;MEMORY USAGE a;OBJECT ENCODING a;"+
	"FUNCTION FLUSH;FUNCTION LIST;SCRIPT FLUSH;EVAL return 0;LOLWUT", ";")

func randomDatabaseLine(dice *rand.Rand) []string {
	words := strings.Fields(pickOne(dice, databaseLines...))
	for i, word := range words {
		if word == "#" {
			words[i] = pickOne(dice, "0", "0", "1", "1", "2", "3", "16", "-1", "x")
		}
	}
	return words
}

// aclVerdict reduces a reply to what ACL rules decide.
func aclVerdict(reply any) string {
	text := strings.ToLower(fmt.Sprint(reply))
	for _, verdict := range []string{"execabort", "permissions to access database"} {
		if strings.Contains(text, verdict) {
			return verdict
		}
	}
	if strings.Contains(text, "no permissions") || strings.Contains(text, "executing the script can't") {
		return "refused"
	}
	return "allowed"
}

var databaseRule = regexp.MustCompile(`db=[\d,]+|resetdbs|\(`)

// Random rules for databases give the same permissions as at Valkey 9.1, at a node and at an agent.
func TestDatabaseRulesAsInValkey(t *testing.T) {
	t.Parallel()
	valkey, err := harness.StartRedisOf(filepath.Join(suite.Installed(t, "valkey-9"), "bin", "valkey-server"), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer valkey.Kill()
	c := suite.Start(t)
	servers := []*harness.Node{c.Nodes[1], suite.StartAgent(t, c, 1)}
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	verdicts := map[string]int{}
	for round := range 200 {
		user := fmt.Sprint("user", round)
		rules := append([]string{"ACL", "SETUSER", user, "on", ">word", "~*", "&*", "+@all"}, randomDatabaseRules(dice, false)...)
		_, ourErr := c.Nodes[0].Do(rules...)
		_, theirErr := valkey.Do(rules...)
		if (ourErr == nil) != (theirErr == nil) {
			t.Fatalf("%q: got %v, and from Valkey %v", rules, ourErr, theirErr)
		}
		if ourErr != nil {
			continue
		}
		listed := func(n *harness.Node) string {
			line := regexp.MustCompile(`user ` + user + ` .*?( user |$)`).FindString(fmt.Sprint(suite.MustDo(t, n, "ACL", "LIST")))
			return fmt.Sprint(databaseRule.FindAllString(line, -1))
		}
		if got, want := listed(c.Nodes[0]), listed(valkey); got != want {
			t.Fatalf("%q: ACL LIST has %s, and at Valkey %s", rules, got, want)
		}
		script := append([][]string{{"AUTH", user, "word"}}, randomDatabaseScript(dice)...)
		ours, theirs := pipelineAt(t, servers[round%2], script), pipelineAt(t, valkey, script)
		for i := range script {
			got, want := aclVerdict(ours[i]), aclVerdict(theirs[i])
			if got != want {
				t.Fatalf("%q at %s, after %q: got %q, and from Valkey %q", rules, servers[round%2].Name, script[:i+1], ours[i], theirs[i])
			}
			verdicts[got]++
		}
	}
	t.Log(verdicts)
	if len(verdicts) < 4 {
		t.Errorf("some verdicts never came up: %v", verdicts)
	}
}

// randomDatabaseScript returns commands, of which some run in transactions and Lua scripts.
func randomDatabaseScript(dice *rand.Rand) (script [][]string) {
	const selectAndCall = "redis.pcall('SELECT', table.remove(ARGV, 1)) return redis.call(unpack(ARGV))"
	for range 30 {
		line := randomDatabaseLine(dice)
		switch kind := dice.IntN(8); {
		case line[0] == "WATCH":
			script = append(script, line, []string{"UNWATCH"})
		case kind == 0:
			script = append(script, []string{"MULTI"}, []string{"SELECT", pickOne(dice, "0", "1", "2", "99")}, line, []string{"EXEC"})
		case kind == 1 && !strings.Contains("FUNCTION SCRIPT EVAL LOLWUT BLPOP", line[0]):
			script = append(script, append([]string{"EVAL", selectAndCall, "0", pickOne(dice, "0", "1", "2")}, line...))
		default:
			script = append(script, line)
		}
	}
	return script
}

func pipelineAt(t *testing.T, n *harness.Node, script [][]string) []any {
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	replies, err := conn.Pipeline(script...)
	if err != nil {
		t.Fatal(err)
	}
	return replies
}
