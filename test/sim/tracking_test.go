package sim

import (
	"strings"
	"testing"

	"holdfast/fsm"
)

// Nodes of 0.3.0 name a request as the author of the sessions that it ends. While there may be one, NOLOOP hides only declared keys.
func TestScriptsChangesAtAgent(t *testing.T) {
	for version, hears := range map[fsm.Version]bool{fsm.VersionExactAuthors - 1: true, fsm.VersionExactAuthors: false} {
		inOnce(t, version, func(o *once) {
			client := o.dialShop()
			converse(client, lines("HELLO 3; CLIENT TRACKING ON NOLOOP; GET s0"))
			got := converse(client, lines("EVAL "+onceScript+" 0")) + converse(client, lines("PING"))
			if strings.Contains(got, "invalidate") != hears {
				o.t.Errorf("version %d: got %q", version, got)
			}
		})
	}
}
