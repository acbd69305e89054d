package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// unlikeReplies says why a command's successful replies may differ between two servers. Its errors must still be equal.
// A name without a subcommand stands for all of them.
var unlikeReplies = map[string]string{
	"it describes the server or its connections": "acl|log client|id client|info client|list cluster config|get debug hello info lastsave latency " +
		"memory role sentinel slowlog",
	"it depends on chance": "acl|genpass hrandfield randomkey spop srandmember zrandmember",
	"it depends on the time": "expiretime hexpiretime hpexpiretime hpttl httl object|idletime pexpiretime policy|list pttl session " +
		"time ttl xadd xinfo",
}

// notCompared says why TestDatabaseUserAtAgent does not send a command.
var notCompared = map[string]string{
	"only a node has it":                 "agent migration",
	"it stops the server or its clients": "quit shutdown client|pause client|kill",
	"it fails while an earlier one runs": "bgrewriteaof bgsave save",
	"it has no ordinary reply":           "client|reply sync psync replconf",
}

func isListed(reasons map[string]string, name string) bool {
	container, _, _ := strings.Cut(name, "|")
	for _, names := range reasons {
		if words := strings.Fields(names); slices.Contains(words, name) || slices.Contains(words, container) {
			return true
		}
	}
	return false
}

// databaseSide is a cluster of one node whose ACL user shop may do everything, but only in database 1.
type databaseSide struct {
	t      *testing.T
	node   *harness.Node
	server *harness.Node // where shop connects: the node or an agent
	admin  *harness.Conn
}

func newDatabaseSide(t *testing.T, throughAgent bool) *databaseSide {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	must(t, err)
	suite.EndsWith(t, c)
	must(t, c.Start())
	s := &databaseSide{t: t, node: c.Nodes[0], server: c.Nodes[0], admin: suite.DialNode(t, c.Nodes[0])}
	suite.Do(t, s.admin, strings.Fields("ACL SETUSER shop on >p ~* &* +@all db=1")...)
	suite.Do(t, s.admin, strings.Fields("POLICY SET sess: USER @text TOUCH 5%")...)
	suite.Do(t, s.admin, "SELECT", "1")
	if throughAgent {
		s.server = suite.StartAgent(t, c, 1)
	}
	return s
}

// transact runs commands in one transaction of the administrator.
func (s *databaseSide) transact(lines ...string) {
	commands := [][]string{{"MULTI"}}
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	_, err := s.admin.Pipeline(append(commands, []string{"EXEC"})...)
	must(s.t, err)
}

// ask sends commands on a new connection of shop's in database 1, and returns the reply to the last one.
func (s *databaseSide) ask(commands ...[]string) (reply any) {
	conn, err := s.server.Dial()
	must(s.t, err)
	defer conn.Close()
	suite.Do(s.t, conn, "HELLO", "3", "AUTH", "shop", "p")
	suite.Do(s.t, conn, "SELECT", "1")
	for _, command := range commands {
		reply, err = conn.Do(command...)
		if refusal, ok := errors.AsType[harness.Error](err); ok {
			reply = refusal
		} else if err != nil {
			s.t.Fatalf("%q at %s: %v", commands, s.server.Name, err)
		}
	}
	return reply
}

// errorsIn returns the errors in a reply, also those inside an array such as EXEC's.
func errorsIn(reply any) (found []harness.Error) {
	if refusal, ok := reply.(harness.Error); ok {
		return []harness.Error{refusal}
	}
	elements, _ := reply.([]any)
	for _, element := range elements {
		found = append(found, errorsIn(element)...)
	}
	return found
}

// A user who is limited to database 1 runs every row of the command table with each of its options, alone and in a
// transaction, and gets the same replies at an agent as at a node. `make test` tries only the first option of each row.
func TestDatabaseUserAtAgent(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	direct, proxied := newDatabaseSide(t, false), newDatabaseSide(t, true)
	keys := []string{"FLUSHDB", "SET string 1", "RPUSH list 1 ada", "SADD set 1 ada", "HSET hash ada 1", "ZADD zset 1 ada",
		"XADD stream 1-1 ada 1", "XGROUP CREATE stream ada 0"}
	table := &sharedCluster{t: t, leader: direct.node, guesses: guessesFor(nil, "999999", "0")}
	table.guesses["prefix"] = []string{"other:"}

	for i, r := range table.rows() {
		if isListed(notCompared, r.name) {
			continue
		}
		session := fmt.Sprint("sess:", i) // a new one, because an earlier command may have fenced the last
		keys := append(slices.Clone(keys), "SET "+session+" ada PXAT 4000000000000")
		table.guesses["key"] = strings.Fields("string list set hash zset stream missing " + session)
		options := slices.Repeat(append(optionsOf(r.arguments), ""), 10)
		for _, option := range need.Cases(1, options...) {
			line := append(strings.Split(r.name, "|"), table.randomArguments(dice, r.arguments, option)...)
			for _, commands := range [][][]string{{line}, {{"MULTI"}, line, {"EXEC"}}} {
				direct.transact(keys...)
				proxied.transact(keys...)
				want, got := direct.ask(commands...), proxied.ask(commands...)
				if isListed(unlikeReplies, r.name) {
					want, got = errorsIn(want), errorsIn(got)
				}
				if fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%q: the agent answers %.300v, and the node %.300v", commands, fmt.Sprint(got), fmt.Sprint(want))
				}
			}
		}
	}
}
