//go:build long

package e2e

import (
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// A node that has just started knows only old users at first. Connections that begin then without a
// password, or with one that has been changed, never see a key, not even under READONLY.
func TestOldPasswordsAfterRestart(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	n, other := c.Nodes[0], suite.DialNode(t, c.Nodes[1])
	suite.Do(t, other, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
	suite.Do(t, other, "SET", "session", "v")
	if _, err := n.Do("SAVE"); err != nil { // the snapshot has the old password
		t.Fatal(err)
	}
	suite.Do(t, other, "ACL", "SETUSER", "app", "<old", ">new")
	suite.Do(t, other, "CONFIG", "SET", "requirepass", "pass")
	early := 0
	for round := range 6 {
		restarted := c.Nodes[:1]
		if round%2 == 1 { // then there is no leader for a while
			restarted = c.Nodes
		}
		for _, n := range restarted {
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range restarted {
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}
		var conns []*harness.Conn
		for ; n.Ready() != nil; time.Sleep(time.Millisecond) {
			for _, login := range [][]string{{"PING"}, {"AUTH", "app", "old"}} {
				conn, err := harness.Dial(n.Addr)
				if err != nil {
					continue
				}
				defer conn.Close()
				conn.SetDeadline(time.Now().Add(30 * time.Second))
				if _, err := conn.Do(login...); err == nil {
					early++
				}
				conn.Do("READONLY") // asks for what this node has, although it may be old
				conn.Send("GET", "session")
				conns = append(conns, conn)
			}
		}
		for i, conn := range conns {
			if reply, err := conn.Receive(); err == nil {
				t.Fatalf("round %d: the session was shown to connection %d: %v", round, i, reply)
			}
		}
	}
	if early == 0 {
		t.Error("no connection came early enough to test anything")
	}
}
