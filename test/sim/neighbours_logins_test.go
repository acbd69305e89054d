package sim

import (
	"errors"
	"io"
	"testing"
	"time"

	"holdfast/cluster"
)

// withOldPassword returns a client of the agent whose password was removed after it had logged in.
func (s *street) withOldPassword() *respClient {
	c := s.logIn()
	time.Sleep(100 * time.Millisecond)
	s.admin("ACL", "SETUSER", "shop", "resetpass", ">second")
	return c
}

// An idle agent keeps the registrations and tickets of two logins, and so its client's WATCH, without the log.
func TestIdleAgentWritesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		idle := newStreet(1)
		idle.alter = func(c *cluster.Config) { c.DigestInterval = 0 } // divergence checks are log entries
		idle.run(t, func(s *street) {
			c := s.logIn()
			defer c.close()
			s.want(c, "OK", "WATCH", "k")
			time.Sleep(time.Second)
			node := s.leader().node()
			before := node.Status().AppliedIndex
			time.Sleep(80 * time.Second)
			if entries := node.Status().AppliedIndex - before; entries > 3 || node.Agents() != 2 {
				t.Errorf("there are %d new entries, and %d registrations", entries, node.Agents())
			}
			s.want(c, "OK", "MULTI")
			s.want(c, "QUEUED", "SET", "k", "v")
			s.want(c, "", "EXEC")
			s.want(c, "v", "GET", "k")
		})
	})
}

// An agent that was cut off for over a minute has lost its client's WATCH. A further WATCH must not hide that from EXEC.
func TestExpiredWatchAbortsExec(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.now.Store(&episode{trouble: trouble{fault: true}})
			c := s.logIn()
			defer c.close()
			transfer := func() {
				s.want(c, "OK", "WATCH", "other")
				s.want(c, "OK", "MULTI")
				s.want(c, "QUEUED", "SET", "balance", "mine")
				s.want(c, "", "EXEC")
			}
			s.want(c, "OK", "WATCH", "balance")
			s.network.SetHeld(s.agent.ip, true)
			time.Sleep(70 * time.Second)
			s.admin("SET", "balance", "theirs")
			s.network.SetHeld(s.agent.ip, false)
			time.Sleep(10 * time.Second)
			transfer()
			s.want(c, "theirs", "GET", "balance")
			s.want(c, "OK", "WATCH", "balance")
			transfer()
			s.want(c, "mine", "GET", "balance")
		})
	})
}

// What ends a connection at Redis ends a ticket too, so whoever has only a leaked password cannot stay.
func TestTicketsAreRevoked(t *testing.T) {
	for name, commands := range map[string][][]string{
		"killed":            {{"CLIENT", "KILL", "USER", "shop"}},
		"deleted, and back": {{"ACL", "DELUSER", "shop"}, {"ACL", "SETUSER", "shop", "on", ">other", "~*", "+@all"}},
		"disabled":          {{"ACL", "SETUSER", "shop", "off"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				inStreet(t, 1, func(s *street) {
					c, bystander := s.withOldPassword(), s.dial(s.agent.ip)
					defer c.close()
					defer bystander.close()
					for _, words := range commands {
						s.admin(words...)
					}
					time.Sleep(time.Second)
					s.network.BreakConnsOf(s.agent.ip, 1)
					if reply, err := c.do("GET", "k"); err == nil {
						t.Errorf("it still reads %q", reply)
					}
					s.want(bystander, "OK", "SET", "k", "v")
				})
			})
		})
	}
}

// A client's login is its own: an empty password does not stand for the agent's.
func TestEmptyPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.refused("AUTH", "agent", "")
			s.refused("AUTH", "default", "")
		})
	})
}

// A client that tracks keys is disconnected with its login, because it would hear of no change any more.
func TestRevokedTrackerIsDisconnected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			c := s.withOldPassword()
			defer c.close()
			s.want(c, "OK", "CLIENT", "TRACKING", "ON")
			s.admin("ACL", "DELUSER", "shop")
			if _, err := c.within(time.Minute); !errors.Is(err, io.EOF) {
				t.Errorf("got %v", err)
			}
		})
	})
}

// An agent whose own password was replaced serves on and says so. Once its ticket is gone too, it is not ready, until the password
// is back.
func TestForgottenAgent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			for _, step := range []struct {
				command        []string
				ready, refused bool
			}{
				{[]string{"ACL", "SETUSER", "agent", "resetpass", ">new"}, true, true},
				{[]string{"CLIENT", "KILL", "USER", "agent"}, false, true},
				{[]string{"ACL", "SETUSER", "agent", ">" + agentPassword}, true, false},
			} {
				c := s.dial(s.usedHost().setupNow().ip)
				c.do("AUTH", adminPassword)
				s.want(c, "", step.command...)
				c.close()
				time.Sleep(12 * time.Second)
				_, err := s.briefly(deadline, []string{"SET", "k", "v"})
				if h := s.agent.nodes.Health(); (h.Err == nil) != step.ready || (err == nil) != step.ready || h.PasswordRefused != step.refused || h.Failovers > 0 {
					t.Errorf("after %v: SET got %v, and the health is %+v", step.command, err, h)
				}
			}
		})
	})
}
