package resp

import (
	"strings"
	"testing"
)

// An agent has no Node, so a handler that needs one must not be in its table.
func TestAgentAnswersEveryCommand(t *testing.T) {
	nodes := newMemoryStore()
	_, address := serve(t, DefaultConfig(), nodes)
	dial(t, address).want("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "+@all", "~*", "&*")
	s, address := serveAgent(t, newTestUpstream(nodes))
	s.table.all(func(r *row) {
		if r.run == nil || r.full == "shutdown" {
			return
		}
		line := strings.Split(r.full, "|")
		for len(line) < max(r.Arity, -r.Arity) {
			line = append(line, "0")
		}
		c := dial(t, address)
		defer c.Close()
		if got := c.do(line...); strings.HasPrefix(got, "-NOPERM") || s.stats.panics.Load() > 0 {
			t.Fatalf("%q: got %q and %d panics", line, got, s.stats.panics.Load())
		}
	})
	c := dial(t, address)
	c.want(string(errorReply(errNotNode)), "AGENT", "OPEN", "")
	c.want(string(errorReply(errMigrationAtAgent)), "MIGRATION", "GET")
	c.want(string(errorReply(errShutdown)), "SHUTDOWN", "SAVE")
}
