package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// keylessCommands says why a confined application may run each command that takes no key. A name without a subcommand
// stands for all of them.
var keylessCommands = map[string]string{
	"it concerns only the connection": "auth discard exec hello multi ping echo punsubscribe quit readonly readwrite reset select " +
		"unsubscribe unwatch wait waitaof acl|whoami client|caching client|getname client|getredir client|id client|info " +
		"client|maint_notifications client|no-evict client|no-touch client|reply client|setinfo client|setname client|trackinginfo script|debug",
	"its reply is the same on any cluster": "acl|cat acl|genpass command cluster|keyslot lolwut script|kill time",
	"it shows only counts and the cluster's members": "cluster|info cluster|myid cluster|myshardid cluster|nodes cluster|shards " +
		"cluster|slots dbsize info lastsave memory|doctor memory|malloc-stats memory|purge memory|stats role sentinel",
	"it finds a script only by the hash of its source, and replaces none":   "script|exists script|load",
	"the user's channel patterns restrict it":                               "psubscribe publish subscribe",
	"the user's patterns filter it":                                         "client|tracking keys pubsub scan session|count session|history session|list session|revoke",
	"it shows only the user's own connections":                              "client|list",
	"it shows no secret parameter":                                          "config|get",
	"the commands in its message are checked, and a secret names the agent": "agent",
}

func isDecided(name string) bool {
	container, subcommand, _ := strings.Cut(name, "|")
	for _, names := range keylessCommands {
		if words := strings.Fields(names); slices.Contains(words, name) || slices.Contains(words, container) {
			return true
		}
	}
	return subcommand == "help"
}

// The application blog runs every row of the command table with each of its options: alone, in a transaction and in a
// script. It hears no secret of the application wiki, and changes nothing of wiki's, also with the grants that status advises.
func TestApplicationsAreConfined(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	s := newSharedCluster(t)
	s.followAdvice()
	listeners := s.startListeners()
	before := s.stateOfWiki()

	for _, r := range s.rows() {
		isAllowed := s.blogMayRun(r)
		if isAllowed && !r.hasKeys && !isDecided(r.name) {
			t.Errorf("deny %s in the rules of init --application, or say in keylessCommands why it is safe", r.name)
		}
		repeats := 1
		if isAllowed {
			repeats = need.Count(1, 20)
		}
		for _, option := range slices.Repeat(append(optionsOf(r.arguments), ""), repeats) {
			line := append(strings.Split(r.name, "|"), s.randomArguments(dice, r.arguments, option)...)
			script := append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, line...)
			s.sendAsBlog(s.servers[dice.IntN(len(s.servers))], script, []string{"MULTI"}, line, []string{"EXEC"}, line)
		}
		if isAllowed {
			s.runWiki()
		}
	}
	s.sendAgentMessages()
	s.sendAsBlog(s.leader, []string{"CLIENT", "TRACKING", "ON", "REDIRECT", s.guesses["client-id"][0]})

	for _, wantHeard := range listeners {
		wantHeard()
	}
	if after := s.stateOfWiki(); after != before {
		t.Errorf("wiki's state has changed from\n%q\nto\n%q", before, after)
	}
}

// followAdvice has blog try the commands that it is denied, and grants those that the status then advises. Administrative
// ones are left to TestRefusalRemedies.
func (s *sharedCluster) followAdvice() {
	t := s.t
	suite.MustDo(t, s.leader, "ACL", "SETUSER", "blog", "-restore") // so that there is a grant to advise
	denied := slices.DeleteFunc(s.rows(), func(r tableRow) bool { return r.isAdmin || s.blogMayRun(r) })
	advised := regexp.MustCompile(`SETUSER \\"blog\\" \\"(.+?)\\"`)
	var grants []string
	for i, rows := range slices.Collect(slices.Chunk(denied, 7)) { // the status shows eight refusals
		last := fmt.Sprint("round", i)                                                        // a user whose refusal shows that the status is up to date
		suite.MustDo(t, s.leader, "ACL", "SETUSER", last, "on", "nopass", "+client|tracking") // or its AUTH would close the connection
		suite.MustDo(t, s.leader, "ACL", "LOG", "RESET")
		var lines [][]string
		for _, r := range rows {
			lines = append(lines, r.shortestLine())
		}
		s.sendAsBlog(s.leader, append(slices.Repeat(lines, 3), []string{"AUTH", last, "any"}, []string{"TIME"}, []string{"TIME"}, []string{"TIME"})...)
		var view string
		wait.For(t, func() (err error) {
			view, err = suite.Fetch("http://"+s.leader.HTTP+"/api/v1/cluster", http.StatusOK)
			if err == nil && !strings.Contains(view, last) {
				return fmt.Errorf("the status lacks %s: %s", last, view)
			}
			return err
		})
		for _, match := range advised.FindAllStringSubmatch(view, -1) {
			grants = append(grants, match[1])
		}
	}
	if !slices.Contains(grants, "+restore") {
		t.Errorf("the status advises only %q", grants)
	}
	t.Log(grants)
	suite.MustDo(t, s.leader, append([]string{"ACL", "SETUSER", "blog"}, grants...)...)
}

// sendAgentMessages poses as an agent, which is trusted neither to name its user nor to filter.
func (s *sharedCluster) sendAgentMessages() {
	for _, line := range []string{"SCAN 0 COUNT 1000", "SCAN 0 AS wiki COUNT 1000", "SCAN 0 AS blog AS wiki COUNT 1000", "KEYS *",
		"SESSION LIST ada", "SESSION LIST ada AS wiki", "SESSION HISTORY ada", "SESSION HISTORY ada AS wiki"} {
		calls := []fsm.Call{{Args: byteWords(line)}}
		read := agentproto.Read{Scope: fsm.ReadScope{Bytes: 1 << 20}, Calls: calls}
		replies := s.sendAsBlog(s.servers[0],
			[]string{"AGENT", agentproto.NameRead, string(read.Encode())},
			[]string{"AGENT", agentproto.NameTouch, string(agentproto.EncodeCalls(calls))},
			[]string{"AGENT", agentproto.NameCall, string(agentproto.Call{Call: calls[0]}.Encode())})
		_, answers, _ := strings.Cut(replies, "modules\r\n*0\r\n") // the end of HELLO's reply
		if !strings.HasPrefix(answers, "$") {
			s.t.Errorf("%s: AGENT READ gets %q", line, answers)
		}
	}
}

func byteWords(line string) (words [][]byte) {
	for word := range strings.FieldsSeq(line) {
		words = append(words, []byte(word))
	}
	return words
}

// scanAll returns the keys that SCAN shows a connection, in order.
func scanAll(t *testing.T, conn *harness.Conn, scan ...string) (keys []string) {
	t.Helper()
	for cursor, begun := "0", false; cursor != "0" || !begun; begun = true {
		reply := suite.Do(t, conn, append(slices.Clone(scan), cursor)...).([]any)
		cursor = reply[0].(string)
		for _, key := range reply[1].([]any) {
			keys = append(keys, key.(string))
		}
	}
	slices.Sort(keys)
	return keys
}

// A confined application finds all its keys with SCAN and KEYS, also in a script. Other users with key patterns see every key, as in Redis.
func TestConfinedApplicationClearsItsCache(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t)
	suite.MustDo(t, s.leader, strings.Fields("ACL SETUSER plain on >plain ~blog:* +scan")...)
	want := []string{"blog:sess:ada"}
	for i := range 50 {
		want = append(want, fmt.Sprint("blog:cache:", i))
		suite.MustDo(t, s.leader, "SET", want[i+1], "v")
	}
	slices.Sort(want)
	for _, server := range s.servers {
		blog := s.logIn(server, "blog")
		if got := scanAll(t, blog, "SCAN"); !slices.Equal(got, want) {
			t.Errorf("%s: SCAN shows %q, want %q", server.Name, got, want)
		}
		if got := scanAll(t, blog, "EVAL", "return redis.call('SCAN', ARGV[1])", "0"); !slices.Equal(got, want) {
			t.Errorf("%s: SCAN in a script shows %q, want %q", server.Name, got, want)
		}
		suite.Do(t, blog, "MULTI")
		suite.Do(t, blog, "KEYS", "*")
		for where, reply := range map[string]any{
			"in a transaction": suite.Do(t, blog, "EXEC").([]any)[0],
			"alone":            suite.Do(t, blog, "KEYS", "*"),
			"in a script":      suite.Do(t, blog, "EVAL", "return redis.call('KEYS', '*')", "0"),
			"in EVAL_RO":       suite.Do(t, blog, "EVAL_RO", "return redis.call('KEYS', '*')", "0"),
		} {
			if got := strings.Fields(strings.Trim(fmt.Sprint(reply), "[]")); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Errorf("%s: KEYS %s shows %q, want %q", server.Name, where, got, want)
			}
		}
		plain := suite.DialNode(t, server)
		suite.Do(t, plain, "AUTH", "plain", "plain")
		if got, all := scanAll(t, plain, "SCAN"), suite.MustDo(t, s.leader, "DBSIZE"); int64(len(got)) != all {
			t.Errorf("%s: another user sees %d of %d keys", server.Name, len(got), all)
		}
	}
}

// While the cluster version is held back, the users of init load, and SCAN stays refused, since no node would filter it.
func TestConfinementAtVersion6(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t, "--max-cluster-version", "6")
	for _, server := range s.servers {
		replies := s.sendAsBlog(server, []string{"SCAN", "0", "COUNT", "1000"}, []string{"EVAL", "return redis.call('SCAN', 0, 'COUNT', 1000)", "0"})
		if !strings.Contains(replies, "NOPERM") || !strings.Contains(replies, "can't run this command") {
			t.Errorf("%s: got %q", server.Name, replies)
		}
	}
	for _, server := range s.servers {
		s.sendAsBlog(server, []string{"KEYS", "*"}, []string{"EVAL", "return redis.call('KEYS', '*')", "0"})
	}
	s.sendAgentMessages()
	_, err := s.leader.Do("ACL", "SETUSER", "blog", "(+flushdb db=1)")
	if err == nil || !strings.Contains(err.Error(), "needs cluster version 7") {
		t.Errorf("a rule for databases gets %v", err)
	}
}
