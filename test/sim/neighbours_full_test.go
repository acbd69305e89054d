package sim

import (
	"testing"
	"time"
)

// The agent's node has room for its monitor and no more. The agent goes on at another, although the node is healthy.
func TestAgentLeavesNodeWithoutRoom(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.now.Store(&episode{trouble: trouble{fault: true}})
			s.admin("CONFIG", "SET", "maxclients", "20")
			first := s.usedHost()
			first.pause() // the agent goes on at another node, with nothing but its monitor
			time.Sleep(2 * time.Second)
			first.resume()
			s.Ready()
			full := s.usedHost()
			for range 30 {
				c := s.dial(full.setupNow().ip)
				defer c.close()
				c.do("AUTH", adminPassword)
			}
			c := s.dial(s.agent.ip)
			defer c.close()
			s.want(c, "OK", "SET", "k", "v")
			if s.usedHost() == full {
				t.Error("the agent had a connection, so this test shows nothing")
			}
		})
	})
}
