package frameworks

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// says runs the binary until it prints a text.
func says(t *testing.T, line string, succeeds bool, want string) {
	t.Helper()
	wait.For(t, func() error { // the node may not have applied the last command yet
		out, err := exec.Command(suite.Binary, strings.Fields(line)...).CombinedOutput()
		if (err == nil) != succeeds || !strings.Contains(string(out), want) {
			return fmt.Errorf("holdfast %s: want %q: %v\n%s", line, want, err, out)
		}
		return nil
	})
}

// An operator who has chosen the wrong preset learns it from each command that they would run, and is led to the right one.
func TestWrongPreset(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	node, agent := c.Nodes[0], suite.StartAgent(t, c, 1)
	suite.MustDo(t, agent, "POLICY", "PRESET", "fastify")
	for i := range 5 {
		suite.MustDo(t, agent, "SET", fmt.Sprintf("sess:%032d", i), `{"passport":{"user":7}}`)
	}
	status, revoke, detect := "status --http "+node.HTTP, "sessions revoke 7 --block 10m --http "+node.HTTP, "sessions detect --from redis://"
	says(t, status, true, `The session policy of the prefix "sess:" cannot read 5 of its 5 sessions.`)
	says(t, revoke, false, "unreadable sessions may have been missed: the cluster has 5")
	says(t, detect+agent.Addr, true, "POLICY PRESET express SHAPE")

	suite.MustDo(t, agent, "POLICY", "PRESET", "express")
	says(t, status, true, "Healthy")
	says(t, revoke, true, "Sessions revoked: 5")
	suite.MustDo(t, agent, "SET", "sess:new", `{"passport":{"user":7}}`)

	// A read would end the probation.
	suite.MustDo(t, agent, "POLICY", "SET", "sess:", "PROBATION", "1h")
	suite.MustDo(t, agent, "MSET", "sess:unread", `{}`, "sess:other", `{"passport":{"user":8}}`)
	for _, store := range append(c.Nodes[:len(c.Nodes):len(c.Nodes)], agent) {
		says(t, detect+store.Addr, true, "1 with a user, 1 without, 0 unreadable\n")
		says(t, detect+store.Addr, true, "The policy in force fits.")
	}
	if ttl := suite.MustDo(t, agent, "TTL", "sess:unread"); ttl == int64(-1) {
		t.Error("holdfast sessions detect has counted as a use of a session")
	}
}

func TestProtectionIsNeverSilentlyOff(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	status, revoke, apply := "status --http "+node.HTTP, "sessions revoke 7 --http "+node.HTTP, "sessions detect --apply --nodes "+node.Addr
	suite.MustDo(t, node, "POLICY", "PRESET", "express")
	suite.MustDo(t, node, "SET", "order:1", `{"userId":7}`)
	says(t, status, true, "Healthy")
	storeSessions(t, node, "myapp:", `"userId":7`)
	says(t, status, true, `prefix "sess:" matches no session, while sessions without a policy lie under "myapp:"`)
	says(t, revoke, false, "no session policy has ever found a user")
	says(t, apply, true, "knows 1 session of 1 user")
	says(t, status, true, "Healthy")
	says(t, revoke, true, "Sessions revoked: 1")
	says(t, revoke, true, "Sessions revoked: 0")

	storeSessions(t, node, "moved:", `"userId":7`)
	says(t, revoke, false, "a session policy misses its sessions")

	storeSessions(t, node, "sess:", `"passport":{"user":8}`)
	storeSessions(t, node, "sess:admin:", `"uid":7`)
	suite.MustDo(t, node, "POLICY", "SET", "sess:", "IDLE", "1h")
	says(t, apply, false, "would exempt these sessions from the limits of the prefix sess:")

	suite.MustDo(t, node, "FLUSHALL")
	storeSessions(t, node, "myapp:", `"userId":8`, `"userId":0`, `"userId":0`, `"userId":0`)
	for _, guest := range []string{"off", "0"} {
		suite.MustDo(t, node, "POLICY", "DEL", "myapp:", "GUEST")
		says(t, status, true, `The user 0 has 3 of the 4 sessions under the prefix "myapp:"`)
		suite.MustDo(t, node, "POLICY", "SET", "myapp:", "GUEST", guest)
		says(t, status, true, "Healthy")
	}
}

// A second application appears beside one whose policy works.
func TestCoverage(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	status, revoke, apply := "status --http "+node.HTTP, "sessions revoke 7 --http "+node.HTTP, "sessions detect --apply --nodes "+node.Addr
	logIn := func(prefixes ...string) {
		suite.MustDo(t, node, "FLUSHALL")
		for _, prefix := range prefixes {
			suite.MustDo(t, node, "SET", prefix+rand.Text()+"123456", `{"cookie":{},"uid":7}`)
		}
	}
	logIn("sess:")
	says(t, apply, true, "knows 1 session")
	says(t, "sessions revoke 8 --http "+node.HTTP, true, `The id was "8"`)

	logIn("sess:", "blog:")
	says(t, status, true, `POLICY SET blog: FENCE off SHAPE "[A-Za-z0-9_,-]{32}"`)
	says(t, revoke, false, "Sessions revoked: 1\n"+`Some sessions under the prefix "blog:" seem to lie outside every session policy.`)
	says(t, revoke+" --prefix sess:", true, "Sessions revoked: 0")
	says(t, revoke+" --prefix blog:", false, "prefix")
	says(t, revoke+" --prefix=", false, "prefix")
	suite.MustDo(t, node, "POLICY", "SET", "blog:", "FENCE", "off", "SHAPE", "[A-Za-z0-9_,-]{32}")
	says(t, status, true, "Healthy")
	says(t, revoke, true, `"blog:" are unprotected on purpose`)

	suite.MustDo(t, node, "POLICY", "DEL", "blog:")
	logIn("sess:", "blog:")
	says(t, apply, true, "Set: POLICY PRESET express PREFIX blog: PATH uid")
	says(t, revoke+" --prefix blog:", true, "Sessions revoked: 1")
	logIn("sess:", "blog:")
	says(t, revoke, false, `different people (prefix "blog:" in database 0, prefix "sess:" in database 0): name one with --prefix or --db`)
	suite.MustDo(t, node, "SWAPDB", "0", "1")
	suite.MustDo(t, node, "SET", "sess:"+strings.Repeat("a", 32), `{"cookie":{},"uid":7}`)
	says(t, revoke+" --prefix sess:", false, `(prefix "sess:" in database 0, prefix "sess:" in database 1)`)
	says(t, revoke+" --db 3 --prefix sess:", true, `no session of this user under the prefix "sess:" in database 3.`)
	says(t, revoke+" --db 0", true, "Sessions revoked: 1")
	says(t, revoke+" --db 1 --prefix sess:", true, "Sessions revoked: 1")
	says(t, revoke, true, "Sessions revoked: 1")
}

// The guide's way to end all sessions also ends those that REVOKEALL spares, and the late writes to them.
func TestEndAllSessions(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	awaitKeys := func(want int64) {
		wait.For(t, func() error {
			got := suite.MustDo(t, node, "DBSIZE")
			if got != want {
				return fmt.Errorf("got %d keys, want %d", got, want)
			}
			return nil
		})
	}
	storeSessions(t, node, "sess:", `"uid":7`, `"who":8`)
	suite.MustDo(t, node, "SET", "sess:cart:7", `{"uid":7}`)
	says(t, "sessions detect --apply --nodes "+node.Addr, true, "knows 1 session")
	suite.MustDo(t, node, "SESSION", "REVOKEALL")
	awaitKeys(2)
	suite.MustDo(t, node, "POLICY", "SET", "sess:", "LIFETIME", "1ms")
	awaitKeys(1)
	storeSessions(t, node, "sess:", `"uid":7`, `"who":8`)
	awaitKeys(1)
	suite.MustDo(t, node, "POLICY", "DEL", "sess:", "LIFETIME")
	storeSessions(t, node, "sess:", `"uid":9`)
	awaitKeys(2)
}

// If an application saves nothing back that could tell a late write from a login, a revoke succeeds only with a block, or once
// the operator has accepted that.
func TestRevokeAdmitsLostMarks(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	status, revoke, apply := "status --http "+node.HTTP, "sessions revoke 7 --http "+node.HTTP, "sessions detect --apply --nodes "+node.Addr
	const slow = "a slow request can survive a revoke"
	storeSessions(t, node, "sess:", `"uid":7`, `"uid":8`)
	says(t, apply, true, "knows 2 sessions")
	for range 3 {
		storeSessions(t, node, "sess:", `"uid":7`, `"uid":8`)
	}
	says(t, status, true, slow)
	says(t, apply, true, slow)
	says(t, revoke, false, "revoke again with --block")
	says(t, revoke+" --block 1s", true, "Sessions revoked: 0")
	suite.MustDo(t, node, "POLICY", "SET", "sess:", "ACCEPT", "slow-request")
	says(t, status, true, "Healthy")
	says(t, "sessions revoke 8 --http "+node.HTTP, true, "Sessions revoked: 1")
}
