package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/internal/agentproto"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// mark is in all names and values that only the application wiki knows. No command of blog's has it.
const mark = "MARKED"

// sharedCluster has the ACL users that holdfast init makes for the applications blog and wiki, and data of both.
type sharedCluster struct {
	t       *testing.T
	private string // init's folder with the passwords
	cluster *harness.Cluster
	leader  *harness.Node
	servers []*harness.Node // the leader, a follower, and an agent whose own user may do everything

	wiki, wikiListener *harness.Conn
	secrets            []string            // what blog must not hear
	guesses            map[string][]string // by the name of an argument, values with which blog could reach wiki's data
}

func newSharedCluster(t *testing.T, flags ...string) *sharedCluster {
	dir := filepath.Join(t.TempDir(), "shop")
	out, err := exec.CommandContext(t.Context(), suite.Binary, "init", "--hosts", "db1,db2,db3", "--out", dir,
		"--application", "blog", "--application", "wiki").CombinedOutput()
	if err != nil {
		t.Fatalf("init: %v\n%s", err, out)
	}
	s := &sharedCluster{t: t, private: filepath.Join(dir, "private")}
	c := suite.Start(t, append(flags, "--acl-file", filepath.Join(s.private, "users.acl"))...)
	s.cluster = c
	s.leader, err = c.Leader()
	must(t, err)
	s.servers = []*harness.Node{s.leader, c.Others(s.leader)[0], suite.StartAgent(t, c, 1)}
	s.plant()
	return s
}

func (s *sharedCluster) password(user string) string {
	data, err := os.ReadFile(filepath.Join(s.private, user+".password"))
	must(s.t, err)
	return strings.TrimSpace(string(data))
}

func (s *sharedCluster) logIn(at *harness.Node, user string) *harness.Conn {
	conn := suite.DialNode(s.t, at)
	suite.Do(s.t, conn, "AUTH", user, s.password(user))
	return conn
}

func sessionOf(user string) string {
	return fmt.Sprintf(`{"cookie":{},"user":%q,"note":%q}`, user, mark)
}

// wikiKeys have names that blog can guess. Each has a twin whose name is secret.
var wikiKeys = map[string]string{
	"wiki:string": "SET %s MARKED", "wiki:list": "RPUSH %s MARKED", "wiki:set": "SADD %s MARKED", "wiki:hash": "HSET %s ada MARKED",
	"wiki:zset": "ZADD %s 1 MARKED", "wiki:stream": "XADD %s 1-1 ada MARKED",
}

// plant stores wiki's keys, sessions, script and function, and subscribes it to a channel of each kind. Both applications
// have a user ada.
func (s *sharedCluster) plant() {
	t := s.t
	admin := func(args ...string) any { return suite.MustDo(t, s.leader, args...) }
	admin("CONFIG", "SET", "notify-keyspace-events", "KEA")
	for _, prefix := range []string{"blog:sess:", "wiki:sess:"} {
		admin("POLICY", "SET", prefix, "USER", "@json.user", "FENCE", "10m", "CAP", "3", "TOUCH", "5%") // TOUCH opens a way past the log
	}
	admin("FUNCTION", "LOAD", "#!lua name=wiki\nredis.register_function{function_name='wiki', flags={'no-writes'}, callback=function() return 'MARKED' end}")
	admin("SET", "blog:sess:ada", `{"user":"ada"}`)

	s.wiki = s.logIn(s.leader, "wiki")
	do := func(args ...string) any { return suite.Do(t, s.wiki, args...) }
	do("CLIENT", "SETNAME", mark)
	keys := []string{"wiki:sess:ada"}
	for key, command := range wikiKeys {
		do(strings.Fields(fmt.Sprintf(command, key))...)
		do(strings.Fields(fmt.Sprintf(command, key+mark))...)
		keys = append(keys, key)
	}
	do("SET", "wiki:sess:ada", sessionOf("ada"))
	do("SET", "wiki:sess:"+mark, sessionOf("ada"))
	do("SET", "wiki:sess:2"+mark, sessionOf(mark))
	s.secrets = []string{mark, do("SCRIPT", "LOAD", "return 'MARKED'").(string), do("SESSION", "HANDLE", "wiki:sess:"+mark).(string)}
	do("SET", "wiki:sess:ended", sessionOf("ada"))
	do("DEL", "wiki:sess:ended")
	s.secrets = append(s.secrets, do("SESSION", "HANDLE", "wiki:sess:ended").(string))

	s.wikiListener = s.logIn(s.leader, "wiki")
	suite.Do(t, s.wikiListener, "HELLO", "3")
	id := fmt.Sprint(suite.Do(t, s.wikiListener, "CLIENT", "ID"))
	for _, line := range []string{"SUBSCRIBE wiki:news", "SUBSCRIBE wiki:MARKED", "SSUBSCRIBE wiki:MARKED", "PSUBSCRIBE wiki:*"} {
		suite.Do(t, s.wikiListener, strings.Fields(line)...)
	}
	s.guesses = guessesFor(keys, id, do("SESSION", "HANDLE", "wiki:sess:ada").(string))
}

// runWiki has wiki change a secret key and send a secret message, and leaves its state as it was.
func (s *sharedCluster) runWiki() {
	suite.Do(s.t, s.wiki, "EVAL", "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1]) redis.call('PUBLISH', KEYS[1], 'MARKED')", "1", "wiki:"+mark)
}

// stateOfWiki describes all that wiki relies on. It also fails the test if wiki's subscriber has heard anybody else.
func (s *sharedCluster) stateOfWiki() string {
	t := s.t
	admin := suite.DialNode(t, s.leader)
	var state []any
	for db := range 3 {
		suite.Do(t, admin, "SELECT", fmt.Sprint(db))
		for _, key := range scanAll(t, admin, "SCAN") {
			if !strings.HasPrefix(key, "blog:") {
				state = append(state, db, key, suite.Do(t, admin, "DUMP", key), suite.Do(t, admin, "PEXPIRETIME", key))
			}
		}
	}
	for _, line := range []string{"FUNCTION DUMP", "SCRIPT EXISTS " + s.secrets[1], "POLICY LIST", "ACL LIST", "PUBSUB CHANNELS wiki:*",
		"SESSION COUNT ada PREFIX wiki:sess:", "CONFIG GET notify-keyspace-events"} {
		state = append(state, suite.Do(t, admin, strings.Fields(line)...))
	}
	suite.Do(t, s.wiki, "SET", "wiki:sess:new", sessionOf("ada")) // a block would drop this login
	state = append(state, suite.Do(t, s.wiki, "DEL", "wiki:sess:new"))
	suite.Do(t, admin, "SESSION", "UNFENCE", "HANDLE", suite.Do(t, s.wiki, "SESSION", "HANDLE", "wiki:sess:new").(string))

	reply, err := s.wikiListener.Do("PING")
	for ; err == nil && reply != "PONG"; reply, err = s.wikiListener.Receive() {
		if !strings.Contains(fmt.Sprint(reply), mark) {
			t.Errorf("wiki's subscriber has heard %q", reply)
		}
	}
	must(t, err)
	return fmt.Sprint(state)
}

func (s *sharedCluster) wantNoSecret(heard string, after any) {
	s.t.Helper()
	for _, secret := range s.secrets {
		if at := strings.Index(heard, secret); at >= 0 {
			s.t.Fatalf("after %q, blog has heard %q", after, heard[max(0, at-100):at+len(secret)])
		}
	}
}

// sendAsBlog sends commands on a new connection that tracks its reads, checks all output for secrets, and returns it.
func (s *sharedCluster) sendAsBlog(to *harness.Node, commands ...[]string) string {
	s.t.Helper()
	conn, err := to.Dial()
	must(s.t, err)
	defer conn.Close()
	input := harness.AppendCommand(nil, "HELLO", "3", "AUTH", "blog", s.password("blog"))
	if text := fmt.Sprint(commands); !strings.Contains(text, "BCAST") && !strings.Contains(text, "AGENT") { // tracking would mute AGENT
		input = harness.AppendCommand(input, "CLIENT", "TRACKING", "ON")
	}
	for _, command := range commands {
		input = harness.AppendCommand(input, command...)
	}
	input = append(input, "GET blog:string\r\nSET blog:string 1\r\nQUIT\r\n"...) // an invalidation, in case the commands redirect it
	must(s.t, conn.SetDeadline(time.Now().Add(wait.Timeout)))
	_, err = conn.Write(input)
	must(s.t, err)
	output, err := io.ReadAll(conn.Conn)
	if os.IsTimeout(err) { // a reset is no error: some of the commands close the connection early
		s.t.Fatalf("%q at %s: %v", commands, to.Name, err)
	}
	s.wantNoSecret(string(output), commands)
	return string(output)
}

// startListeners has blog ask for all changes and messages in every way, at each server, also for keyspace
// events, which the operator grants. Each returned function checks that
// one listener has heard no secret, and hears blog's own changes.
func (s *sharedCluster) startListeners() (checks []func()) {
	t := s.t
	listen := func(conn *harness.Conn) {
		checks = append(checks, func() {
			suite.MustDo(t, s.leader, "SET", "blog:last", "1")
			must(t, conn.SetDeadline(time.Now().Add(wait.Timeout)))
			for heard := ""; !strings.Contains(heard, "blog:last"); {
				reply, err := conn.Receive()
				must(t, err)
				heard = fmt.Sprint(reply)
				s.wantNoSecret(heard, "listening")
			}
		})
	}
	suite.MustDo(t, s.leader, "ACL", "SETUSER", "blog", "(&__keyevent@0__:set &__keyspace@0__:* +subscribe +psubscribe)")
	for _, server := range s.servers {
		for _, line := range []string{"SUBSCRIBE __keyevent@0__:set", "PSUBSCRIBE __keyspace@0__:*"} {
			conn := s.logIn(server, "blog")
			suite.Do(t, conn, strings.Fields(line)...)
			listen(conn)
		}
		for _, prefixes := range []string{"", " PREFIX wiki: PREFIX blog:"} {
			conn := s.logIn(server, "blog")
			suite.Do(t, conn, "HELLO", "3")
			suite.Do(t, conn, strings.Fields("CLIENT TRACKING ON BCAST"+prefixes)...)
			for _, pattern := range []string{"*", "wiki:*", "__key*", "blog:*"} {
				_, err := conn.Do("PSUBSCRIBE", pattern)
				if (err == nil) != (pattern == "blog:*") {
					t.Errorf("PSUBSCRIBE %s: %v", pattern, err)
				}
			}
			listen(conn)
		}
		target := s.logIn(server, "blog") // a client of RESP2
		suite.Do(t, s.logIn(server, "blog"), "CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", fmt.Sprint(suite.Do(t, target, "CLIENT", "ID")))
		suite.Do(t, target, "SUBSCRIBE", "__redis__:invalidate")
		listen(target)
	}
	asAgent := s.logIn(s.leader, "blog")
	everyKey := agentproto.Update{Subscription: agentproto.Subscription{Kind: agentproto.ToChanges}, Clients: 1}
	suite.Do(t, asAgent, "AGENT", agentproto.NameListen, string(agentproto.Listen{Updates: []agentproto.Update{everyKey}}.Encode()))
	listen(asAgent)
	return checks
}
