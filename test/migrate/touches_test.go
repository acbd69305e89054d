//go:build long

package migrate

import (
	"testing"

	"holdfast/test/kit/wait"
)

// An agent of a migration answers no touch itself, because the way back can make the old Redis authoritative again.
func TestNoLocalTouchesInMigration(t *testing.T) {
	s := newPlainStage(t)
	agent := s.agent(1)
	c := s.dial(agent)
	s.switchOver()
	c.says("POLICY SET sess: TOUCH 50%,local", "OK", "SET sess:1 v EX 100", "OK")
	c.says("CONFIG SET timeout 0", "OK") // after which the agent knows its node's settings
	wait.Until(t, "a touch without the log", func() bool {
		c.says("GET sess:1", "v", "EXPIRE sess:1 1000", "1", "GET sess:1", "v", "EXPIRE sess:1 1000", "1")
		info, err := agent.Info("stats", "raft")
		if err != nil || info["local_touches"] != "0" {
			t.Fatalf("%q local touches (%v)", info["local_touches"], err)
		}
		return info["raft_touches_without_log"] != "0"
	})
}
