package sim

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/internal/agentproto"
)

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

// A ticket ends with its password, so whoever has only a leaked password cannot reconnect, not even at once.
func TestTicketsEndWithTheirPassword(t *testing.T) {
	for name, commands := range map[string][][]string{
		"replaced":          {{"ACL", "SETUSER", "shop", "resetpass", ">second"}},
		"deleted, and back": {{"ACL", "DELUSER", "shop"}, {"ACL", "SETUSER", "shop", "on", ">other", "~*", "+@all"}},
		"disabled":          {{"ACL", "SETUSER", "shop", "off"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				inStreet(t, 1, func(s *street) {
					ip, secret := s.leader().setupNow().ip, []byte(strings.Repeat("s", agentproto.MinSecretBytes))
					identity := string(agentproto.Identity{Secret: secret}.Encode())
					holder := s.as(t, ip, "shop", "first")
					answer, _ := holder("AGENT", "TICKET", identity)
					ticket, _ := agentproto.DecodeNumber([]byte(fmt.Sprint(answer)))
					resume := func() error {
						c := s.dial(ip)
						defer c.close()
						_, err := c.do("AGENT", "RESUME", string(agentproto.Resume{User: "shop", Secret: secret, Ticket: uint64(ticket)}.Encode()))
						return err
					}
					if err := resume(); err != nil {
						t.Errorf("with the password in force: %v", err)
					}
					for _, words := range commands {
						s.admin(words...)
					}
					if resume() == nil {
						t.Error("the ticket still logs in")
					}
					answer, _ = holder("AGENT", "RENEW", identity)
					if renewed, _ := agentproto.DecodeRenewed([]byte(fmt.Sprint(answer))); answer != nil && renewed.Ticket != 0 {
						t.Error("the ticket is renewed")
					}
				})
			})
		})
	}
}

// An agent admits nobody soon after its password has ended, whenever its periodic checks are due, and even while the nodes
// delay their answers to wrong passwords as long as they can. The command's own reply arrives, also through that agent.
func TestRemovedPasswordLocksAgentOut(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			for round, rules := range [][]string{{"resetpass", ">new"}, {"<" + agentPassword}, {"off"}, {"reset"}} {
				time.Sleep(10*time.Second + time.Duration(round)*1300*time.Millisecond)
				c := s.dial(s.agent.ip)
				defer c.close()
				s.guess("agent")
				s.want(c, "OK", append([]string{"ACL", "SETUSER", "agent"}, rules...)...)
				time.Sleep(revocationTime / 2)
				s.refused("PING")
				if reply, err := c.do("GET", "k"); err == nil {
					t.Errorf("after %v, a client from before reads %q", rules, reply)
				}
				s.admin("ACL", "SETUSER", "agent", "on", ">"+agentPassword, "~*", "&*", "+@all")
			}
		})
	})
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
			c := s.logIn()
			defer c.close()
			s.want(c, "OK", "CLIENT", "TRACKING", "ON")
			s.admin("ACL", "DELUSER", "shop")
			if _, err := c.within(time.Minute); !errors.Is(err, io.EOF) {
				t.Errorf("got %v", err)
			}
		})
	})
}

// An agent whose own password was replaced says so, and is not ready until the password is back.
func TestForgottenAgent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			for _, step := range []struct {
				command        []string
				ready, refused bool
			}{
				{[]string{"ACL", "SETUSER", "agent", "resetpass", ">new"}, false, true},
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
