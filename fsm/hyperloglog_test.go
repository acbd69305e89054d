package fsm_test

import (
	"testing"

	"holdfast/test/kit/conversation"
)

// PFCOUNT of one key goes through the log only after a change, because it keeps its estimate at the key.
func TestCountWithoutLog(t *testing.T) {
	m := conversation.NewMachine()
	m.Run(0, []string{"PFADD", "h", "a"})
	for _, step := range []struct {
		args    []string
		reply   string
		without bool
	}{
		{[]string{"PFCOUNT", "h"}, ":1\r\n", false},
		{[]string{"PFCOUNT", "h"}, ":1\r\n", true},
		{[]string{"PFCOUNT", "none"}, ":0\r\n", true},
		{[]string{"PFADD", "h", "a"}, ":0\r\n", false},
		{[]string{"PFCOUNT", "h"}, ":1\r\n", true},
		{[]string{"PFADD", "h", "b"}, ":1\r\n", false},
		{[]string{"PFCOUNT", "h"}, ":2\r\n", false},
	} {
		if reply, without := runTouch(m, step.args); string(reply) != step.reply || without != step.without {
			t.Errorf("%q: %q, without the log: %v", step.args, reply, without)
		}
	}
}
