package resp

import (
	"strings"
	"testing"

	"holdfast/fsm"
)

// A script that cannot be compiled is refused at the node that gets it, and not replicated.
func TestScriptIsChecked(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	const compiling = "-ERR Error compiling script (new function): "
	for _, source := range []string{"return return", "return " + strings.Repeat("not ", 1<<20) + "1", strings.Repeat("{", 1<<20), "--" + strings.Repeat("x", 2<<20)} {
		for _, args := range [][]string{{"EVAL", source, "0"}, {"SCRIPT", "LOAD", source}} {
			if got := c.do(args...); !strings.HasPrefix(got, compiling) {
				t.Errorf("%.40q: got %.100q", args, got)
			}
		}
	}
	if len(store.groups) != 0 {
		t.Errorf("%d groups were written", len(store.groups))
	}
	if got := c.do("INFO", "commandstats"); !strings.Contains(got, "cmdstat_eval:calls=4,") || !strings.Contains(got, "rejected_calls=0,failed_calls=4") {
		t.Errorf("commandstats: %s", got)
	}
	c.want("-ERR value is not an integer or out of range\r\n", "EVAL", "return return", "x")
	c.want(":1\r\n", "EVAL", "return 1", "0")
	c.want("+OK\r\n", "MULTI")
	c.want("+QUEUED\r\n", "EVAL", "return return", "0")
	if got := c.do("EXEC"); !strings.Contains(got, compiling) {
		t.Errorf("EXEC: %q", got)
	}
}

// The node checks an agent's scripts as it does those of its own clients, so one that is wrong does not fail its transaction.
func TestScriptOfAgentIsChecked(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	a := dialAgent(t, address, "", "")
	for _, line := range []string{"EVAL { 0", "SCRIPT LOAD {", "EVAL return x", "EVAL return -1", "EVAL return 1"} {
		before := store.index
		refusal := a.write(fsm.Request{Calls: callsOfLines(line)})
		if !strings.HasPrefix(refusal, "-ERR ") || store.index != before {
			t.Errorf("%s: got %q, and %d entries were written", line, refusal, store.index-before)
		}
		transaction := fsm.Request{Multi: true, Calls: callsOfLines("SET k v", line, "DEL k")}
		if got, want := a.write(transaction), "*3 +OK "+refusal+" :1"; got != want {
			t.Errorf("%s in a transaction: got %q, want %q", line, got, want)
		}
	}
}
