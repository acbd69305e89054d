package resp

import (
	"strings"
	"testing"

	"holdfast/cluster/status"
)

// A node of version 2 polls the others before POLICY SET, and refuses it unless all of them answer.
func TestPolicyPollIsAnswered(t *testing.T) {
	s, _ := serve(t, DefaultConfig(), newMemoryStore())
	for kind, known := range map[string]bool{"touch": true, "later": false} {
		if answer := s.Receive(encodeQuestion(askPolicy, []byte(kind)), status.Position{}); len(answer) > 0 != known {
			t.Errorf("%s: answer %q", kind, answer)
		}
	}
}

// Only operators change policies, and not in transactions and scripts.
func TestPolicyPermissions(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	c.want("+OK\r\n", "MULTI")
	c.want("-"+errNoMulti.Error()+"\r\n", "POLICY", "SET", "", "touch", "1%")
	c.want("+OK\r\n", "DISCARD")
	if got := c.do("EVAL", "return redis.call('policy', 'set', '', 'touch', '1%')", "0"); !strings.HasPrefix(got, "-ERR This Redis command is not allowed from script") {
		t.Errorf("in a script: %q", got)
	}
	c.want("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "~sess:*", "+@all", "-@admin")
	c.want("+OK\r\n", "AUTH", "app", "x")
	for _, args := range [][]string{{"SET", "", "touch", "1%"}, {"DEL", ""}, {"LIST"}, {"TEST", "other"}} {
		if got := c.do(append([]string{"POLICY"}, args...)...); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%v: %q", args, got)
		}
	}
	c.want("*0\r\n", "POLICY", "TEST", "sess:1")
	if got := c.do("POLICY", "HELP"); !strings.Contains(got, "SET prefix <TOUCH percentage | EVICT class |") {
		t.Errorf("got %q", got)
	}
}
