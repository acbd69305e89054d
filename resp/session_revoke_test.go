package resp

import (
	"fmt"
	"strings"
	"testing"
)

func expressSession(user string) string { return `{"passport":{"user":"` + user + `"}}` }

func TestPolicyPreset(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	for line, want := range map[string]string{
		"rust":              "-ERR unknown preset 'rust': the presets are express, ",
		"php":               "-ERR preset php needs a PATH",
		"express PREFIX":    "-ERR syntax error",
		"express PATH @xml": "-ERR ",
	} {
		if got := c.do(strings.Fields("POLICY PRESET " + line)...); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	c.want("*0\r\n", "POLICY", "LIST")
	c.want("+OK\r\n", "POLICY", "PRESET", "spring", "PREFIX", "sess:")
	c.want("+OK\r\n", "POLICY", "PRESET", "Express") // leaves no field and no shape behind
	c.want("+OK\r\n", "POLICY", "PRESET", "express", "prefix", "shop:", "path", "customer.id")
	c.want("+OK\r\n", "MSET", "sess:1", expressSession("7"), "shop:1", `{"customer":{"id":7}}`)
	c.want(":2\r\n", "SESSION", "COUNT", "7")
	c.want(":1\r\n", "SESSION", "COUNT", "7", "PREFIX", "shop:")
	c.want("+OK\r\n", "POLICY", "PRESET", "spring", "observe", "PREFIX", "observe")
	if got := c.do("POLICY", "LIST"); !strings.Contains(got, "10m,all,observe") {
		t.Errorf("got %q", got)
	}
}

// An ACL user neither sees nor ends the sessions that it cannot read.
func TestSessionPermissions(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	admin, c := dial(t, address), dial(t, address)
	for _, prefix := range []string{"own:", "read:", "other:"} {
		admin.want("+OK\r\n", "POLICY", "PRESET", "express", "PREFIX", prefix)
		admin.want("+OK\r\n", "MSET", prefix+"1", expressSession("ann"), prefix+"2", expressSession("bob"))
	}
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "~own:*", "%R~read:*", "+@all", "-@admin", "(~other:* +get)")
	c.want("+OK\r\n", "AUTH", "app", "x")
	c.want(":2\r\n", "SESSION", "COUNT", "ann")
	if got := c.do("SESSION", "LIST", "ann"); !strings.HasPrefix(got, "*2") || strings.Contains(got, "other:") || strings.Contains(got, "own:1") {
		t.Errorf("got %q", got)
	}
	c.want(":2\r\n", "EVAL", "return redis.call('session', 'count', 'ann')", "0")
	c.want("+OK\r\n", "MULTI")
	c.want("+QUEUED\r\n", "SESSION", "COUNT", "ann")
	c.want("*1\r\n:2\r\n", "EXEC")
	for _, line := range []string{"REVOKE USER ann", "REVOKEALL", "SETUSER other:1 eve", "CHECK", "STATS", "DROPPED", "EXPLAIN other:2",
		"UNFENCE USER ann", "REVOKE USER eve BLOCK 1s", "REVOKE USER eve BLOCK 1s PREFIX read:"} {
		if got := c.do(strings.Fields("SESSION " + line)...); !strings.HasPrefix(got, "-NOPERM") || strings.Contains(got, ":1") {
			t.Errorf("%s: got %q", line, got)
		}
	}
	c.want(":0\r\n", "SESSION", "REVOKE", "USER", "ann", "PREFIX", "other:")
	c.want(":0\r\n", "SESSION", "REVOKEALL", "PREFIX", "other:")
	c.want(":1\r\n", "SESSION", "REVOKE", "USER", "ann", "PREFIX", "own:", "BLOCK", "1s")
	c.want(":1\r\n", "SESSION", "REVOKEALL", "PREFIX", "own:")
	admin.want(":4\r\n", "DBSIZE")
}

func TestRevokeAllInSteps(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	c.want("+OK\r\n", "POLICY", "PRESET", "express")
	for _, db := range []string{"0", "3"} {
		line := []string{"MSET", "sess:anonymous", "{}", "sess:unreadable", "{"}
		for i := range 2500 {
			line = append(line, fmt.Sprint("sess:", db, i), expressSession(fmt.Sprint(i%100)))
		}
		c.want("+OK\r\n", "SELECT", db)
		c.want("+OK\r\n", line...)
	}
	c.want("-ERR syntax error\r\n", "SESSION", "REVOKEALL", "STEP", "0000000000000000")
	c.want("-ERR syntax error\r\n", "SESSION", "REVOKEALL", "PREFIX")
	c.want(":5002\r\n", "SESSION", "REVOKEALL")
	c.want("+OK\r\n", "READONLY")
	c.want(":2\r\n", "SESSION", "CHECK")
}
