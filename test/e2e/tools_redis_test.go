//go:build long

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Tracking, statistics, ACL LOG, CLIENT PAUSE, idle times and the order of messages are those of Redis 7.4.
// The same checks run against it.
func TestLikeRedis74(t *testing.T) {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.UseInstalled(t, "redis-7.4")
	servers := append(c.Nodes, suite.StartRedis(t))
	for _, server := range servers {
		for _, check := range []struct { // in a fixed order, because they share the server
			name string
			run  func(*testing.T, *harness.Node)
		}{
			{"statistics", checkStatistics}, {"tracking", checkTracking}, {"ACL LOG", checkACLLog}, {"pause", checkPause},
			{"idle time", checkIdleTime}, {"own messages", checkOwnMessages},
		} {
			t.Run(server.Name+"/"+check.name, func(t *testing.T) { check.run(t, server) })
		}
	}
}

// exchange sends commands in one write, and checks what arrives, messages included.
func exchange(t *testing.T, conn *harness.Conn, lines string, want ...string) {
	t.Helper()
	var out []byte
	for line := range strings.SplitSeq(lines, ";") {
		if args := strings.Fields(line); len(args) > 0 {
			out = harness.AppendCommand(out, args...)
		}
	}
	if _, err := conn.Write(out); err != nil {
		t.Fatal(err)
	}
	for i, pattern := range want {
		if got := received(conn); !fits(got, pattern) {
			t.Fatalf("%s: number %d is %q, want %q", lines, i+1, got, pattern)
		}
	}
}

func checkTracking(t *testing.T, server *harness.Node) {
	conn := suite.DialNode(t, server)
	exchange(t, conn, "HELLO 3; CLIENT TRACKING ON BCAST PREFIX a: PREFIX b:", "*", "OK")
	suite.MustDo(t, server, "MSET", "b:2", "x", "a:2", "x", "c:1", "x", "a:1", "x")
	exchange(t, conn, "", "[invalidate [a:1 a:2]]", "[invalidate [b:2]]")

	target := suite.DialNode(t, server)
	id := fmt.Sprint(suite.Do(t, target, "CLIENT", "ID"))
	exchange(t, conn, "CLIENT TRACKING OFF; CLIENT TRACKING ON REDIRECT "+id+"; GET a:1", "OK", "OK", "x")
	target.Close()
	wait.For(t, func() error {
		if list := suite.MustDo(t, server, "CLIENT", "LIST", "ID", id); list != "" {
			return fmt.Errorf("still there: %s", list)
		}
		return nil
	})
	suite.MustDo(t, server, "SET", "a:1", "y")
	exchange(t, conn, "", "[tracking-redir-broken "+id+"]")
	expect(t, conn, "CLIENT TRACKINGINFO", "*broken_redirect*")
}

func checkStatistics(t *testing.T, server *harness.Node) {
	conn := suite.DialNode(t, server)
	expect(t, conn, "SET text x", "OK")
	for lines, want := range map[string]map[string]string{
		"MULTI; INCR text; SELECT 99; PING; EXEC": {"errorstat_ERR": "count=2", "total_commands_processed": "6",
			"cmdstat_incr": "calls=1,*failed_calls=1", "cmdstat_select": "calls=1,*failed_calls=1", "cmdstat_exec": "calls=1,*failed_calls=0"},
		"MULTI; SAVE; SET k; EXEC": {"errorstat_ERR": "count=2", "errorstat_EXECABORT": "count=1",
			"cmdstat_save": "calls=0,*rejected_calls=1,*", "cmdstat_set": "calls=0,*rejected_calls=1,*"},
		"MULTI; EVAL redis.call('incr','text') 0; EXEC":      {"errorstat_ERR": "count=1", "cmdstat_eval": "*failed_calls=1", "cmdstat_incr": "*failed_calls=1"},
		"EVAL return{redis.pcall('lpush','text',1)} 0":       {"errorstat_WRONGTYPE": "count=1", "cmdstat_lpush": "calls=1,*failed_calls=1"},
		`EVAL return{{err='MY\32x'},'-',{{err='MY\32y'}}} 0`: {"errorstat_MY": "count=2", "total_error_replies": "2"},
	} {
		expect(t, conn, "CONFIG RESETSTAT", "OK")
		exchange(t, conn, lines, strings.Split(strings.Repeat("*", 1+strings.Count(lines, ";")), "")...)
		info, err := server.Info("commandstats", "errorstats", "stats")
		for name, pattern := range want {
			if !fits(info[name], pattern) {
				t.Errorf("%s: %s is %q, want %q; %v", lines, name, info[name], pattern, err)
			}
		}
	}
}

func checkACLLog(t *testing.T, server *harness.Node) {
	admin, conn := suite.DialNode(t, server), suite.DialNode(t, server)
	suite.Do(t, admin, "ACL", "SETUSER", "u", "on", "nopass", "+eval", "+mget", "+publish", "~a", "resetchannels", "(+mget ~b)")
	expect(t, conn, "AUTH u x", "OK")
	for line, want := range map[string]string{
		"EVAL redis.call('incr','a') 0":        "reason command context lua object incr username u *user=u *",
		"EVAL redis.pcall('mget','z') 0":       "reason key context lua object z username u *",
		"EVAL redis.call('publish','c','x') 0": "reason channel context lua object c username u *",
		"MGET a b":                             "reason key context toplevel object b *cmd=mget *",
		"MGET b a z":                           "reason key context toplevel object a *", // of the selector that gets furthest
	} {
		expect(t, admin, "ACL LOG RESET", "OK")
		expect(t, conn, line, "*")
		expect(t, admin, "ACL LOG", "[[count 1 "+want)
	}
}

func checkPause(t *testing.T, server *harness.Node) {
	const reader = "#!lua flags=no-writes\nreturn 1"
	conn := suite.DialNode(t, server)
	suite.Do(t, conn, "FUNCTION", "LOAD", "#!lua name=l\nlocal f = function() return 1 end redis.register_function('writer', f)\n"+
		"redis.register_function{function_name='reader', callback=f, flags={'no-writes'}}")
	expect(t, conn, "CLIENT PAUSE 600000 WRITE", "OK")
	defer server.Do("CLIENT", "UNPAUSE")
	hash := suite.Do(t, conn, "SCRIPT", "LOAD", reader)
	suite.Do(t, conn, "EVAL", reader, "0")
	exchange(t, conn, fmt.Sprintf("EVALSHA %s 0; EVAL_RO return(1) 0; FCALL reader 0; MULTI; FCALL reader 0; EXEC", hash), "1", "1", "1", "OK", "QUEUED", "[1]")

	var paused []*harness.Conn
	for _, line := range []string{"EVAL return(1) 0", "FCALL writer 0", "PUBLISH c x", "SET k v"} {
		alone, inMulti := suite.DialNode(t, server), suite.DialNode(t, server)
		exchange(t, alone, line)
		exchange(t, inMulti, "MULTI", "OK")
		exchange(t, inMulti, line+"; EXEC")
		paused = append(paused, alone, inMulti)
	}
	wait.For(t, func() error {
		if info, err := server.Info("clients"); info["blocked_clients"] != fmt.Sprint(len(paused)) {
			return fmt.Errorf("%s clients wait, want %d; %v", info["blocked_clients"], len(paused), err)
		}
		return nil
	})
	expect(t, conn, "CLIENT UNPAUSE", "OK")
	for i, one := range paused {
		for range 1 + i%2 {
			if _, err := one.Receive(); err != nil {
				t.Error(err)
			}
		}
	}
}

func checkIdleTime(t *testing.T, server *harness.Node) {
	conn := suite.DialNode(t, server)
	exchange(t, conn, "CONFIG SET maxmemory-policy allkeys-lru; SET idle x", "OK", "OK")
	suite.Do(t, conn, "RESTORE", "idle", "0", suite.Do(t, conn, "DUMP", "idle").(string), "REPLACE", "IDLETIME", "10000")
	exchange(t, conn, "TTL idle; TYPE idle; EXISTS idle", "-1", "string", "1")
	exchange(t, conn, "MULTI; TTL idle; TYPE idle; EXISTS idle; SET other x; EXEC", "OK", "*", "*", "*", "*", "[-1 string 1 OK]")
	if idle := suite.Do(t, conn, "OBJECT", "IDLETIME", "idle").(int64); idle < 9000 {
		t.Errorf("the key has been idle for %d s, want 10000", idle)
	}
}

func checkOwnMessages(t *testing.T, server *harness.Node) {
	conn := suite.DialNode(t, server)
	exchange(t, conn, "HELLO 3; SUBSCRIBE own", "*", "[subscribe own 1]")
	exchange(t, conn, "GET nothing; PING; PUBLISH own x; PING", "<nil>", "PONG", "1", "[message own x]", "PONG")
	exchange(t, conn, "MULTI; PING; PUBLISH own y; EXEC", "OK", "QUEUED", "QUEUED", "[PONG 1]", "[message own y]")
	exchange(t, conn, "GET nothing; EVAL redis.call('publish','own','z') 0", "<nil>", "<nil>", "[message own z]")
}
