package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// wayToEnd is a way to end a session, as commands in which U stands for the user. A command "wait" lets 20 s pass.
type wayToEnd struct{ commands, want string }

// waysToEnd have the history that they leave, newest first. "@" means that an entry names the client's ACL user.
var waysToEnd = []wayToEnd{
	{"SET s:U U; DEL s:U", "logout@"},
	{"SET s:U U; GETDEL s:U; SET s:U U", "dropped@ logout@"},
	{"SET s:U U; EXPIRE s:U 0", "logout@"},
	{"SET s:U U; RENAME s:U elsewhere", "logout@"},
	{"SET s:U U PX 1500; wait", "ttl"},
	{"SET idle:U U; wait", "idle"},
	{"SET life:U U; wait", "lifetime"},
	{"SET cap:U U; SET cap:U-2 U; wait; SESSION REVOKE USER U", "revoke@ cap"},
	{"SET s:U U; SESSION REVOKE USER U BLOCK 10m; SET s:U-2 U", "blocked@ revoke@"},
	{"SET all:U U; SESSION REVOKEALL PREFIX all:", "revoke@"},
	{"SET s:U U; MULTI; SESSION REVOKE USER U; EXEC", "revoke@"},
	{"SET s:U U; EVAL return(redis.call('session','revoke','user',ARGV[1])) 0 U", "revoke@"},
	{"SELECT 1; SET s:U U; FLUSHDB", "flush@"},
	{"SET s:U U; SET s:U other", "replaced@"},
	{"SET s:U U; RENAME s:U s:U-2; DEL s:U-2", "logout@ new-id@"},
	{"SET s:U U; wait; MULTI; DEL s:U; SET s:U-2 U; EXEC; SET s:U-2 other", "replaced@ logout@"},
	{"SELECT 2; SET s:U U; MOVE s:U 1; SELECT 1; FLUSHDB", "flush@ moved@"},
	{"HSET h:U u U n 1; HDEL h:U u; HSET h:U u U", "dropped@ logout@"},
	{"SET s:U U EX 9999; CONFIG SET maxmemory 5000000; CONFIG SET maxmemory 0", "eviction"},
}

var historyEntry = regexp.MustCompile(`cause (\S+) handle [0-9a-f]{16} prefix \S+ db \d+ began \S+ command \S+ by ([a-z]*)`)

// Sessions end in every way, at nodes and at an agent, while nodes die, snapshot and restart. Afterwards every node has the
// same history, which is what the test has done.
func TestSessionHistoryThroughFailures(t *testing.T) {
	t.Parallel()
	for run := range uint64(need.Count(1, 16)) {
		seed := need.Seed(t) + run
		simulate(t, func(t *testing.T) {
			s := newStreet(seed)
			s.timeout = 10 * time.Second
			s.run(t, func(*street) { endSessionsInEveryWay(s, rand.New(rand.NewPCG(seed, 2))) })
		})
	}
}

func endSessionsInEveryWay(s *street, dice *rand.Rand) {
	for _, policy := range []string{"s: USER @text FENCE 10m", "all: USER @text", "idle: USER @text IDLE 5s", "life: USER @text LIFETIME 5s",
		"cap: USER @text CAP 1", "h: FIELD u FENCE 10m"} {
		s.admin(strings.Fields("POLICY SET " + policy)...)
	}
	s.admin("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
	s.admin("EVAL", "for i=1,30 do redis.call('setrange','ballast'..i,200000,'x') end", "0")
	want := map[string]string{}
	for i, n := range need.Cases(4, dice.Perm(len(waysToEnd))...) {
		way, user := waysToEnd[n], fmt.Sprint("user", i)
		address, author, password := s.agent.ip, "shop", "first"
		if i%2 == 0 {
			address, author, password = s.leader().setupNow().ip, "default", adminPassword
		}
		c := s.dial(address)
		c.do("AUTH", author, password)
		for line := range strings.SplitSeq(way.commands, "; ") {
			words := strings.Fields(regexp.MustCompile(`\bU\b`).ReplaceAllString(line, user))
			time.Sleep(2 * time.Millisecond)
			if line == "wait" {
				time.Sleep(20 * time.Second)
			} else if _, err := c.send(words...).within(time.Minute); err != nil {
				s.find("%s at %s: %v", line, address, err)
			}
			if address == s.agent.ip && dice.IntN(4) == 0 && !strings.Contains(way.commands, "MULTI") {
				disturb(s, dice)
			}
		}
		c.close()
		want[user] = strings.ReplaceAll(way.want, "@", "@"+author)
		disturb(s, dice)
	}
	for user, causes := range want {
		compareHistories(s, user, causes)
	}
}

// disturb kills the leader or all nodes, perhaps after a snapshot, and starts them again.
func disturb(s *street, dice *rand.Rand) {
	victims := []*host{s.leader()}
	if dice.IntN(3) == 0 {
		victims = s.hosts
	}
	for _, h := range victims {
		if dice.IntN(2) == 0 {
			h.node().Save(context.Background())
		}
	}
	for _, h := range victims {
		h.kill(true)
	}
	time.Sleep(time.Duration(dice.IntN(3000)) * time.Millisecond)
	for _, h := range victims {
		h.run()
	}
	s.Ready()
}

func compareHistories(s *street, user, want string) {
	replies := map[string]bool{}
	for _, h := range s.hosts {
		c := s.dial(h.setupNow().ip)
		c.do("AUTH", adminPassword)
		reply, err := c.do("SESSION", "HISTORY", user)
		c.close()
		replies[reply] = true
		var causes []string
		for _, match := range historyEntry.FindAllStringSubmatch(reply, -1) {
			causes = append(causes, strings.TrimSuffix(match[1]+"@"+match[2], "@"))
		}
		if got := strings.Join(causes, " "); got != want || err != nil || len(replies) > 1 {
			s.find("the history of %s has %q, want %q as at every node: %v, %v", user, got, want, replies, err)
		}
	}
}
