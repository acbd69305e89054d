//go:build long

package sim

import (
	"testing"
	"time"
)

// A client that has logged in outlives its password and then every node, for longer than the cluster keeps a ticket by itself.
func TestLoginOutlivesPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.now.Store(&episode{trouble: trouble{fault: true}})
			c := s.withOldPassword()
			defer c.close()
			for _, h := range s.hosts {
				time.Sleep(70 * time.Second)
				h.kill(false)
				s.want(c, "", "INCR", "n")
				s.Ready()
			}
		})
	})
}
