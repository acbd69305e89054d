package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/internal/routes"
	"holdfast/test/kit/need"
)

// farTrip is the longest round trip between the zones of farApart, with the ways within them. The shortest is half as long.
const farTrip = 22 * time.Millisecond

// farApart runs a test in a street with a zone for each node. The agent is beside a follower.
func farApart(t *testing.T, test func(s *street)) {
	const oneWay = 5 * time.Millisecond
	seed := need.Seed(t)
	simulate(t, func(t *testing.T) {
		inStreet(t, seed, func(s *street) {
			for _, h := range s.hosts {
				s.place(h.setupNow().ip, oneWay, h)
				h.alive().disk.Pace.Store(0)
			}
			follower := s.others(s.leader())[0]
			s.place(s.agent.ip, oneWay, follower)
			s.awaitAgentAt(follower)
			time.Sleep(35 * time.Second) // until the nodes have forgotten the short way
			test(s)
		})
	})
}

// stream sends so many commands, of some lines in turn, without waiting for replies. An error is returned as its code.
func (c *respClient) stream(count int, gap time.Duration, lines ...string) (replies []string, waits []time.Duration) {
	sent := make(chan time.Time, count)
	go func() {
		defer close(sent)
		for i := range count {
			sent <- time.Now()
			c.nc.Write([]byte(lines[i%len(lines)] + "\r\n"))
			time.Sleep(gap)
		}
	}()
	for at := range sent {
		reply, err := c.within(time.Minute)
		if err != nil {
			reply, _, _ = strings.Cut(err.Error(), " ")
		}
		replies, waits = append(replies, reply), append(waits, time.Since(at))
	}
	return replies, waits
}

// entriesDuring counts the log entries during a call. A few are the cluster's own.
func (s *street) entriesDuring(do func()) uint64 {
	before := s.leader().node().Status().CommitIndex
	do()
	return s.leader().node().Status().CommitIndex - before
}

func TestSharedConnectionTakesOneTrip(t *testing.T) {
	farApart(t, func(s *street) {
		s.everywhere(func(where string, c *respClient) {
			for _, lines := range [][]string{{"GET k", "EXPIRE k 100", "SET k v"}, {"HGETALL h", "HSET h f v"}, {"GET k"}} {
				c.stream(100, 3*time.Millisecond, lines...)
				var waits []time.Duration
				entries := s.entriesDuring(func() { _, waits = c.stream(200, 3*time.Millisecond, lines...) })
				slices.Sort(waits)
				if waits[160] > farTrip {
					s.find("at the %s, a fifth of %q took %v or more", where, lines, waits[160])
				}
				if len(lines) == 1 && entries > 10 {
					s.find("at the %s, reads have written %d entries", where, entries)
				}
			}
		})
	})
}

// Batches of an agent overtake each other on the way to a distant node, which must not cost them a second attempt.
func TestOvertakenBatchesKeepTheirTrip(t *testing.T) {
	farApart(t, func(s *street) {
		s.place(s.agent.ip, 5*time.Millisecond)
		c := s.logIn()
		defer c.close()
		c.stream(300, 3*time.Millisecond, "INCR n")
		_, waits := c.stream(500, 3*time.Millisecond, "INCR n")
		slices.Sort(waits)
		if waits[400] > 2*farTrip {
			s.find("a fifth took %v or more", waits[400])
		}
	})
}

func TestTouchesStayOutOfChains(t *testing.T) {
	farApart(t, func(s *street) {
		s.admin("POLICY", "SET", "sess:", "TOUCH", "5%,local")
		s.admin("SET", "sess:1", "v", "EX", "1000")
		s.everywhere(func(where string, c *respClient) {
			_, waits := c.stream(100, 2*farTrip, "GET sess:1", "EXPIRE sess:1 1000")
			slices.Sort(waits)
			if waits[45] > farTrip/4 {
				s.find("at the %s, touches took %v", where, waits[45])
			}
			if entries := s.entriesDuring(func() { c.stream(400, 3*time.Millisecond, "GET sess:1", "EXPIRE sess:1 1000") }); entries > 10 {
				s.find("at the %s, the touches of a shared connection have written %d entries", where, entries)
			}
		})
	})
}

// Long values, and commands that the user may not run, make in-flight batches fall back.
func TestSharedConnectionFallsBack(t *testing.T) {
	farApart(t, func(s *street) {
		s.admin("SET", "long", strings.Repeat("v", 70<<10))
		s.admin("ACL", "SETUSER", "shop", "-decr")
		s.everywhere(func(where string, c *respClient) {
			c.do("AUTH", "shop", "first")
			increments := slices.Repeat([]string{"INCR " + where}, 20)
			lines := slices.Concat(increments, []string{"GET long"}, increments, []string{"DECR " + where})
			replies, _ := c.stream(4*len(lines), 3*time.Millisecond, lines...)
			replies = slices.DeleteFunc(replies, func(r string) bool { return r == "NOPERM" || len(r) == 70<<10 })
			for i, reply := range replies {
				if reply != fmt.Sprint(i+1) || len(replies) != 160 {
					s.fail(where, "%q", replies)
				}
			}
		})
		if got := s.agent.server.Routes()[routes.Chain]; got.TurnedBack == 0 || got.Answered == 0 {
			s.find("the agent has counted %+v for its chains", got)
		}
	})
}

// An entry is offered that no follower can store.
func TestReadsAcrossZonesWhenFull(t *testing.T) {
	farApart(t, func(s *street) {
		reads := func(refusal string) {
			s.everywhere(func(where string, c *respClient) {
				replies, _ := c.stream(100, 3*time.Millisecond, "GET k", "SET k w")
				if !slices.Equal(replies, slices.Repeat([]string{"v", refusal}, 50)) {
					s.find("at the %s: %q", where, replies)
				}
			})
		}
		s.admin("SET", "k", "v")
		s.admin("SETRANGE", "ballast", "2000000", "x")
		s.admin("CONFIG", "SET", "maxmemory", "1500000", "maxmemory-policy", "noeviction")
		reads("OOM")
		s.admin("CONFIG", "SET", "maxmemory", "0")
		c := s.dialAdmin()
		defer c.close()
		for _, h := range s.others(s.leader()) {
			h.setFull(true)
			defer h.setFull(false)
		}
		for err := error(nil); err == nil; {
			_, err = c.do("SET", "filler", strings.Repeat("v", 100<<10))
		}
		reads("CLUSTERDOWN")
	})
}

// Without a majority, each command at an agent still has one commit timeout from its arrival.
func TestSharedConnectionTimesOut(t *testing.T) {
	farApart(t, func(s *street) {
		c := s.logIn()
		defer c.close()
		time.AfterFunc(time.Second, func() {
			for _, h := range s.hosts {
				s.setCut(true, "split", []*host{h})
			}
		})
		time.AfterFunc(3*deadline, s.network.Repair)
		replies, waits := c.stream(2000, 10*time.Millisecond, "INCR n")
		least, most := int64(0), int64(0) // of the counter
		for i, reply := range replies {
			switch n := integer(reply); {
			case waits[i] > deadline+deadline/4, n == 0 && waits[i] < deadline/2:
				s.fail(kindDeadline, "%s after %v", reply, waits[i])
			case reply == "UNCERTAIN":
				most++
			case reply == "CLUSTERDOWN":
			case n <= least || n > most+1:
				s.fail(kindIsolation, "%s after %d to %d increments", reply, least, most)
			default:
				least, most = n, n
			}
		}
		if !slices.Contains(replies, "UNCERTAIN") || integer(replies[1999]) == 0 {
			s.find("no outage, or no end of it: %q", slices.Compact(replies))
		}
	})
}
