package sim

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/holders"
	"holdfast/test/kit/harness"
)

// revocationTime is the time within which the manual promises that a revoked credential is useless.
const revocationTime = 5 * time.Second

// holdAt opens every kind of connection at a node or an agent, as the user "leaked" with a password.
func (s *street) holdAt(t *testing.T, ip, password string) *holders.Holder {
	dial := func() (net.Conn, error) {
		return s.network.Dial(ip, ip+clientPort, time.Second, func() bool { return true })
	}
	return holders.Open(t, holders.Config{Name: password + " at " + ip, Dial: dial, Login: []string{"AUTH", "leaked", password}, Admin: true})
}

// as returns a client of a node or an agent that has logged in.
func (s *street) as(t *testing.T, ip string, login ...string) holders.Do {
	c := s.dial(ip)
	t.Cleanup(c.close)
	s.want(c, "OK", append([]string{"AUTH"}, login...)...)
	c.nc.SetDeadline(time.Time{})
	return harness.NewConn(c.nc).Do
}

// allIPs returns the addresses of the agent and of all nodes.
func (s *street) allIPs() []string {
	ips := []string{s.agent.ip}
	for _, h := range s.hosts {
		ips = append(ips, h.setupNow().ip)
	}
	return ips
}

func (s *street) addLeakedUser() {
	s.admin(strings.Fields(holders.LogEverything)...)
	s.admin("ACL", "SETUSER", "leaked", "on", ">old", ">new", "~*", "&*", "+@all")
}

func awaitClosed(t *testing.T, all ...*holders.Holder) {
	t.Helper()
	begun := time.Now()
	for _, h := range all {
		h.AwaitClosed(t)
	}
	if took := time.Since(begun); took > revocationTime/2 { // wall time: in a bubble; the other half is for real machines
		t.Errorf("closing the connections took %v", took)
	}
}

// One run of the manual's steps, at any node, ends every connection of a revoked login at all nodes and at the agent. That
// holds even while the nodes delay their answers to wrong passwords as long as they can.
func TestRevocationIsPrompt(t *testing.T) {
	kill := []string{"CLIENT", "KILL", "USER", "leaked"}
	for name, steps := range map[string][][]string{
		"password": {{"ACL", "SETUSER", "leaked", "<old"}, kill},
		"disabled": {{"ACL", "SETUSER", "leaked", "off"}, kill},
		"deleted":  {{"ACL", "DELUSER", "leaked"}},
	} {
		for node := range 3 {
			t.Run(fmt.Sprint(name, " at node ", node), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					inStreet(t, 1, func(s *street) {
						s.addLeakedUser()
						var all []*holders.Holder
						for _, ip := range s.allIPs() {
							all = append(all, s.holdAt(t, ip, "old"))
						}
						s.guess("leaked")
						admin := s.as(t, s.hosts[node].setupNow().ip, adminPassword)
						for _, step := range steps {
							if _, err := admin(step...); err != nil {
								t.Fatal(err)
							}
						}
						awaitClosed(t, all...)
						for i, ip := range s.allIPs() {
							all[i].WantNoMark(t, s.as(t, ip, adminPassword))
						}
					})
				})
			})
		}
	}
}

// guess sends so many wrong passwords of a user to each node that the next one is answered with the longest delay.
func (s *street) guess(user string) {
	for _, h := range s.hosts {
		for i := range 15 {
			defer s.dialFrom("10.0.9.9", h.setupNow().ip).send("AUTH", user, fmt.Sprint(i)).close()
		}
	}
	time.Sleep(100 * time.Millisecond)
}

// A node that was cut off during the revocation closes the connections when it is back.
func TestRevocationReachesPartitionedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.now.Store(&episode{trouble: trouble{fault: true}})
			s.addLeakedUser()
			ip := s.hosts[(slices.Index(s.hosts, s.leader())+1)%3].setupNow().ip
			h := s.holdAt(t, ip, "old")
			s.network.SetHeld(ip, true)
			time.Sleep(10 * time.Second)
			s.admin("ACL", "SETUSER", "leaked", "<old")
			s.admin("CLIENT", "KILL", "USER", "leaked")
			time.Sleep(time.Minute)
			s.network.SetHeld(ip, false)
			s.Ready()
			awaitClosed(t, h)
			h.WantNoMark(t, s.as(t, ip, adminPassword))
		})
	})
}

// Removing a password closes no direct connection, nor does an earlier revocation or that of another user. A revocation spares the
// connections with a valid password, except at the node that runs CLIENT KILL.
func TestRevocationSparesOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.addLeakedUser()
			s.admin("CLIENT", "KILL", "USER", "leaked")
			time.Sleep(revocationTime)
			old, valid := map[string]*holders.Holder{}, map[string]*holders.Holder{}
			for _, ip := range s.allIPs() {
				old[ip], valid[ip] = s.holdAt(t, ip, "old"), s.holdAt(t, ip, "new")
			}
			s.admin("ACL", "SETUSER", "leaked", "<old")
			s.admin("CLIENT", "KILL", "USER", "shop")
			s.admin("ACL", "DELUSER", "guest")
			time.Sleep(30 * time.Second)
			awaitClosed(t, old[s.agent.ip])
			for _, ip := range s.allIPs()[1:] {
				old[ip].AwaitMark(t, s.as(t, ip, adminPassword))
			}

			s.admin("CLIENT", "KILL", "USER", "leaked")
			time.Sleep(30 * time.Second)
			for _, ip := range s.allIPs() {
				if ip != s.leader().setupNow().ip {
					valid[ip].AwaitMark(t, s.as(t, ip, adminPassword))
				}
			}
		})
	})
}

// The clients of an agent's own user see nothing once its password is revoked, not even the commands of other clients.
func TestRevocationOfAgentsUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.addLeakedUser()
			ip := s.agent.ip
			dial := func() (net.Conn, error) { return s.dial(ip).nc, nil }
			implicit := holders.Open(t, holders.Config{Name: "without AUTH", Dial: dial, Admin: true, IdleStay: true})
			explicit := holders.Open(t, holders.Config{Name: "with AUTH", Dial: dial, Admin: true, Login: []string{"AUTH", "agent", agentPassword}})
			other := s.as(t, ip, adminPassword)
			s.guess("agent")
			s.admin("ACL", "SETUSER", "agent", "resetpass", ">new")
			s.admin("CLIENT", "KILL", "USER", "agent")
			awaitClosed(t, implicit, explicit)
			implicit.WantNoMark(t, other)
			explicit.WantNoMark(t, other)
		})
	})
}

// Revocations at several nodes at once, and more of them than the cluster records by name, all reach a node that was cut off.
func TestManyRevocations(t *testing.T) {
	for _, others := range []int{2, 100} {
		simulate(t, func(t *testing.T) {
			inStreet(t, 1, func(s *street) {
				s.now.Store(&episode{trouble: trouble{fault: true}})
				s.addLeakedUser()
				leader := slices.Index(s.hosts, s.leader())
				ip := func(i int) string { return s.hosts[(leader+i)%3].setupNow().ip }
				h := s.holdAt(t, ip(2), "old")
				s.network.SetHeld(ip(2), true)
				time.Sleep(10 * time.Second)
				s.admin("ACL", "SETUSER", "leaked", "<old")
				var kills sync.WaitGroup
				kill := func(node int, user string, times int) {
					do := s.as(t, ip(node), adminPassword)
					kills.Go(func() {
						for range times {
							if _, err := do("CLIENT", "KILL", "USER", user); err != nil {
								t.Error(err)
							}
						}
					})
				}
				kill(0, "guest", others)
				kill(1, "leaked", 1)
				kills.Wait()
				s.network.SetHeld(ip(2), false)
				s.Ready()
				awaitClosed(t, h)
			})
		})
	}
}

// A client cannot keep what a revoked login has begun by logging in as a user who may not do that.
func TestRevocationAfterAnotherLogin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.addLeakedUser()
			s.admin("ACL", "SETUSER", "weak", "on", ">weak", "+ping")
			var all []*respClient
			for _, ip := range s.allIPs() {
				for _, begin := range [][]string{{"MONITOR"}, {"SUBSCRIBE", "admin"}, {"CLIENT", "TRACKING", "ON", "BCAST"}} {
					c := s.dial(ip)
					defer c.close()
					s.want(c, "", "HELLO", "3", "AUTH", "leaked", "old")
					s.want(c, "", begin...)
					all = append(all, c)
				}
			}
			s.admin("ACL", "SETUSER", "leaked", "<old")
			time.Sleep(time.Second)
			for _, c := range all {
				c.send("AUTH", "weak", "weak")
			}
			time.Sleep(time.Second)
			s.admin("CLIENT", "KILL", "USER", "leaked")
			for i, c := range all {
				c.nc.SetReadDeadline(time.Now().Add(revocationTime))
				if _, err := io.ReadAll(c.nc); errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("connection %d is still open", i)
				}
			}
		})
	})
}

// A connection that a restarting agent passes on has no more permissions than a new one, even in an open transaction.
func TestRevocationAcrossAgentRestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.addLeakedUser()
			dial := func() (net.Conn, error) { return s.dial(s.agent.ip).nc, nil }
			h := holders.Open(t, holders.Config{Name: "passed on", Dial: dial, Admin: true, Without: []string{"BLPOP", "XREAD"}})
			passed, err := s.agent.server.Detach(10 * time.Second)
			if err != nil || len(passed) == 0 {
				t.Fatalf("%d connections are passed on: %v", len(passed), err)
			}
			s.agent.nodes.Close()
			s.admin("ACL", "SETUSER", "agent", "resetpass", ">new")
			s.admin("CLIENT", "KILL", "USER", "agent")
			s.agent = s.startAgent(s.agent.ip, passed...)
			h.WantNoMark(t, s.as(t, s.agent.ip, adminPassword))
		})
	})
}
