package fsm

import (
	"bytes"
	"strings"
	"testing"
)

// Deadlines that have passed do not take effect during a replay, while everything else sees the real time.
func TestReplayExpiresNothing(t *testing.T) {
	timedHash := string(withFooter("\x18\x05\x00\x00\x00\x00\x00\x00\x00\x01\x01\x01f\x01v", 12))
	for _, test := range []struct{ lines, want string }{
		{"SET|k|1|PXAT|5;INCR|k;GET|k", "$1 2"},
		{"SET|k|1;SET|k|2|PXAT|5;PEXPIRETIME|k", ":5"},
		{"SADD|k|a;PEXPIREAT|k|5;RENAME|k|l;PERSIST|l;SCARD|l", ":1"},
		{"HSET|k|f|v;HPEXPIREAT|k|5|FIELDS|1|f;HLEN|k", ":1"},
		{"HSETEX|k|PXAT|5|FIELDS|1|f|v;HPERSIST|k|FIELDS|1|f", "*1 :1"},
		{"RESTORE|k|5|" + timedHash + "|ABSTTL;HGET|k|f", "$1 v"},
		{"SET|k|v|PX|5;PEXPIRETIME|k", ":1005"},
		{"XADD|k|1-1|f|v;XGROUP|CREATE|k|g|0;XCLAIM|k|g|c|0|1-1|TIME|900|FORCE;XPENDING|k|g|-|+|1", "*1 *4 $3 1-1 $1 c :100"},
	} {
		r, lines := NewReplay(1000), strings.Split(test.lines, ";")
		for _, line := range lines[:len(lines)-1] {
			if err := r.Run(0, bytes.Split([]byte(line), []byte("|"))); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
		}
		if got := strings.ReplaceAll(string(r.tx.run(requestOf(lines[len(lines)-1]).Calls[0])), "\r\n", " "); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q: got %q, want %q", test.lines, got, test.want)
		}
	}
}
