package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Support has only a user's id. The tool, at any node, and the metrics name each cause, and show no session id.
func TestWhyWasTheUserLoggedOut(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	asked := c.Nodes[1]
	awaitAnswer(t, asked, "sessions list ann", 1, "holdfast sessions detect --apply")
	for _, line := range []string{
		"POLICY SET s: USER @text FENCE 10m", "SET s:secret1 ann PX 1", "SET s:secret2 ann", "SESSION REVOKE USER ann", "SET s:secret2 ann",
		"SET s:secret3 ann", "FLUSHALL", "SET s:secret4 ann", "RENAME s:secret4 s:secret5", "SET s:secret6 bob", "DEL s:secret6",
	} {
		suite.MustDo(t, c.Nodes[0], strings.Fields(line)...)
		if strings.HasSuffix(line, "PX 1") {
			awaitMetrics(t, asked, `holdfast_session_endings_by_cause_total{cause="ttl"} 1`)
		}
	}
	awaitAnswer(t, asked, "sessions list ann", 0, "Live sessions: 1", "ttl: ", "revoke: A revoke ended it. The ACL user default ran SESSION REVOKE.",
		"dropped: ", "The ACL user default ran FLUSHALL.", "new-id: ", "The ACL user default ran RENAME.", "The history is complete from 2")
	awaitMetrics(t, asked, `cause="revoke"} 1`, `cause="flush"} 1`, `cause="logout"} 1`, `cause="new-id"} 1`, `cause="cap"} 0`)

	command := exec.Command(suite.Binary, "sessions", "list", "ann", "--http", asked.HTTP)
	command.Env = harness.Environment()
	if out, err := command.CombinedOutput(); err != nil || strings.Contains(string(out), "secret") {
		t.Errorf("%v: %s", err, out)
	}
	suite.MustDo(t, asked, "POLICY", "DEL", "s:")
	awaitAnswer(t, asked, "sessions list bob", 0, "logout: ")
	suite.MustDo(t, asked, "POLICY", "SET", "s:", "USER", "@text")
	suite.MustDo(t, asked, "CONFIG", "SET", "session-history-seconds", "0")
	awaitAnswer(t, asked, "sessions list bob", 0, "not recorded")
}

// Support that may see only some sessions is never told that a user has none.
func TestToolsSayWhatTheACLHides(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	for _, line := range []string{
		"POLICY SET s: USER @text FENCE 10m", "POLICY SET t: USER @text FENCE 10m", "SET s:1 ann", "SET t:1 bob",
		"ACL SETUSER carts on nopass ~cart:* +@all -@admin", "ACL SETUSER tenant on nopass ~t:* +@all -@admin",
	} {
		suite.MustDo(t, node, strings.Fields(line)...)
	}
	awaitAnswer(t, node, "sessions list ann", 0, "Live sessions: 1")
	awaitAnswer(t, node, "sessions list ann --user carts", 1, "may read no key")
	awaitAnswer(t, node, "sessions revoke ann --user carts", 1, "may read no key")
	awaitAnswer(t, node, "sessions list ann --user tenant", 0, "Your ACL user sees no session", "it is unknown whether")
	awaitAnswer(t, node, "sessions revoke ann --user tenant", 1, "may still be logged in")
	awaitAnswer(t, node, "sessions list ann --user tenant --prefix t:", 0, `knows no session of this user under the prefix "t:"`)
	awaitAnswer(t, node, "sessions revoke bob --user tenant", 0, "Sessions revoked: 1", "may still be logged in")
}
