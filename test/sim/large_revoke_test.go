package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// heavySessions is more sessions than one log entry revokes.
const heavySessions = 6000

// withHeavyUser runs a test in a cluster in which ann has heavySessions sessions under the prefix s, and bob has one.
// The test gets a client of the agent, whose ACL user may not run dangerous commands.
func withHeavyUser(t *testing.T, version fsm.Version, test func(*street, *respClient)) {
	seed := need.Seed(t)
	simulate(t, func(t *testing.T) {
		s := newStreet(seed)
		s.timeout = 10 * time.Second
		s.alter = func(c *cluster.Config) { c.MaxClusterVersion = int(version) }
		s.run(t, func(*street) {
			time.Sleep(2 * time.Second) // until the agent knows the cluster version
			s.admin("ACL", "SETUSER", "shop", "-@dangerous", "+session|revokeall")
			s.admin("POLICY", "SET", "s", "USER", "@text")
			s.admin("EVAL", "for i=1,ARGV[1] do redis.call('set','s'..i,'ann') end redis.call('set','s0','bob')", "0", fmt.Sprint(heavySessions))
			c := s.dial(s.agent.ip)
			defer c.close()
			c.do("AUTH", "shop", "first")
			test(s, c)
		})
	})
}

// A large revoke runs once and to its end, and a client that can still be answered gets its count.
func TestLargeRevokeThroughFailures(t *testing.T) {
	failures := map[string]func(*street){
		"the leader dies": func(s *street) { s.leader().kill(true) },
		"the agent dies": func(s *street) {
			s.agent.kill()
			s.agent = s.startAgent("10.0.1.2")
		},
		"all nodes restart from a snapshot": func(s *street) {
			for _, h := range s.hosts {
				h.node().Save(context.Background())
			}
			for _, h := range s.hosts {
				h.kill(true)
			}
			for _, h := range s.hosts {
				h.run()
			}
		},
	}
	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withHeavyUser(t, fsm.LatestVersion, func(s *street, c *respClient) {
				c.send("SESSION", "REVOKE", "USER", "ann").send("SET", "s-later", "ann")
				for s.admin("DBSIZE") == fmt.Sprint(heavySessions+1) {
					time.Sleep(time.Millisecond)
				}
				if left := s.admin("DBSIZE"); len(left) < 4 {
					t.Errorf("only %s keys are left before the failure", left)
				}
				fail(s)
				want := "1"
				if name != "the agent dies" {
					want = "2"
					count, err := c.within(time.Minute)
					stored, _ := c.within(time.Minute)
					if count != fmt.Sprint(heavySessions) || stored != "OK" {
						t.Errorf("got %q, %v, and then %q", count, err, stored)
					}
				}
				time.Sleep(5 * time.Second)
				if left := s.admin("DBSIZE"); left != want {
					t.Errorf("%s keys are left, want %s", left, want)
				}
			})
		})
	}
}

// Pipelined commands about a user with very many sessions answer alike under both cluster versions.
func TestHeavyUserInPipeline(t *testing.T) {
	for _, version := range []fsm.Version{fsm.VersionSessionJobs - 1, fsm.VersionSessionJobs} {
		withHeavyUser(t, version, func(s *street, c *respClient) {
			got := converse(c, lines("SESSION COUNT ann; SESSION REVOKE USER eve; SESSION REVOKE USER ann; PING; SESSION REVOKE USER ann;"+
				"SESSION COUNT ann; SET s-later eve; SESSION REVOKE USER bob; SESSION COUNT eve; SESSION REVOKE USER ann JOB 0"))
			want := fmt.Sprintf(":%d :0 :%[1]d +PONG :0 :0 +OK :1 :1 -ERR", heavySessions)
			if got = strings.Join(strings.Fields(got), " "); !strings.HasPrefix(got, want) {
				t.Errorf("version %d: got %q, want %q", version, got, want)
			}
			s.admin("EVAL", "for i=1,ARGV[1] do redis.call('set','s-again'..i,i) end", "0", fmt.Sprint(heavySessions))
			if count, err := c.do("SESSION", "REVOKEALL"); count != fmt.Sprint(heavySessions+1) {
				t.Errorf("version %d: REVOKEALL: got %q, %v", version, count, err)
			}
		})
	}
}

// A command waits for a large revoke before it in the pipeline. The test uses a node, because an agent's admission
// control sends such commands one by one anyway.
func TestCommandWaitsForLargeRevoke(t *testing.T) {
	withHeavyUser(t, fsm.LatestVersion, func(s *street, _ *respClient) {
		c := s.dial(s.leader().setupNow().ip)
		defer c.close()
		c.do("AUTH", "shop", "first")
		got := converse(c, lines("SET s-earlier ann; SESSION REVOKE USER ann; SET s-later ann; DBSIZE"))
		if want := fmt.Sprintf("+OK\r\n:%d\r\n+OK\r\n:2\r\n", heavySessions+1); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// The lists and counts of an ACL user with limited rights need no log entries, and ordinary revokes share them.
func TestSessionCommandsSpareTheLog(t *testing.T) {
	withHeavyUser(t, fsm.LatestVersion, func(s *street, atAgent *respClient) {
		s.admin("ACL", "SETUSER", "shop", "resetkeys", "~s1?")
		atNode := s.dial(s.leader().setupNow().ip)
		defer atNode.close()
		atNode.do("AUTH", "shop", "first")
		for _, c := range []*respClient{atAgent, atNode} {
			before := s.leader().node().Status().AppliedIndex
			for range 20 {
				if count, err := c.do("SESSION", "COUNT", "ann"); count != "10" {
					t.Errorf("got %q, %v; want the 10 sessions that the ACL user may read", count, err)
				}
			}
			converse(c, slices.Repeat(lines("SESSION REVOKE USER eve"), 100))
			if entries := s.leader().node().Status().AppliedIndex - before; entries >= 20 {
				t.Errorf("the commands took %d log entries", entries)
			}
			if count, err := c.do("SESSION", "COUNT", "ann", "AS", "agent"); err == nil {
				t.Errorf("with another user's permissions: got %q", count)
			}
		}
	})
}
