//go:build long

package sim

import (
	"errors"
	"io"
	"testing"
	"time"
)

// An agent notices a revocation at once even if the user's only client needs no node, whenever its periodic check is due.
func TestRevocationOfLoneMonitor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			for round := range 10 {
				s.addLeakedUser()
				c := s.dial(s.agent.ip)
				defer c.close()
				s.want(c, "OK", "AUTH", "leaked", "old")
				s.want(c, "OK", "MONITOR")
				time.Sleep(10*time.Second + time.Duration(round)*700*time.Millisecond)
				if round%2 == 0 {
					s.admin("ACL", "DELUSER", "leaked")
				} else {
					s.admin("ACL", "SETUSER", "leaked", "<old")
					s.admin("CLIENT", "KILL", "USER", "leaked")
				}
				if _, err := c.within(revocationTime / 2); !errors.Is(err, io.EOF) {
					t.Errorf("round %d: got %v", round, err)
				}
			}
		})
	})
}
