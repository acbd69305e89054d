package sim

import (
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/virtual"
)

// A follower answers a write of which the leader never hears that it is stored, and then loses its power. The write survives unless
// that follower returns to an old copy of its disk while the leader is away too, which docs/operate/membership.md lists.
func TestWriteThatOnlyFollowerKnowsCommitted(t *testing.T) {
	for name, test := range map[string]struct {
		oldCopy, leaderAway bool
		want                string
	}{
		"the leader stays":                    {false, false, "new"},
		"the leader is away":                  {false, true, "new"},
		"an old copy, and the leader stays":   {true, false, "new"},
		"an old copy, and the leader is away": {true, true, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			withStory(t, 1, 3, func(s *story) {
				const oneWay = 5 * time.Millisecond
				s.alter = func(c *cluster.Config) { c.DigestInterval = 0 } // the copy lacks no other entry
				for _, h := range s.hosts {
					s.place(h.setupNow().ip, oneWay)
					h.disk.Pace.Store(0)
				}
				s.begin(false, false)
				time.Sleep(5 * time.Second)
				leader := s.leader()
				follower, third := s.others(leader)[0], s.others(leader)[1]
				before := moment{host: follower, disk: follower.alive().disk.Left(true), setup: follower.setupNow()}
				third.kill(true)
				last := leader.node().Status().CommitIndex
				answer := make(chan string)
				go func() { answer <- s.ask(follower, "SET", "k", "new") }()
				time.Sleep(2*oneWay + oneWay/2) // the request has arrived, and no acknowledgement can have
				s.network.SetCut(true, virtual.Wire{From: follower.setupNow().ip, To: leader.setupNow().ip})
				if got := <-answer; got != "OK" || leader.node().Status().CommitIndex > last {
					s.find("the follower has not answered first: %q", got)
				}
				follower.kill(true)
				if test.oldCopy {
					s.restore(before)
				}
				if test.leaderAway {
					leader.kill(true)
					follower.run()
				}
				s.network.BreakConns(1)
				s.network.Repair()
				third.run()
				time.Sleep(10 * time.Second)
				s.mustBeReady(s.t)
				for _, h := range s.hosts {
					if got := s.ask(h, "GET", "k"); got != test.want {
						s.find("%s reads %q, want %q", h, got, test.want)
					}
				}
			})
		})
	}
}
