package sim

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/resp"
	"holdfast/test/kit/need"
)

// inZones runs a test in a street whose agent begins at the leader, with all nodes in its zone.
func inZones(t *testing.T, test func(*street)) {
	seed := need.Seed(t)
	simulate(t, func(t *testing.T) {
		inStreet(t, seed, func(s *street) {
			s.place(s.agent.ip, acrossZones, s.hosts...)
			if s.awaitAgentAt(s.leader()) {
				test(s)
			}
		})
	})
}

// awaitAgentAt waits until the agent has moved to a node.
func (s *street) awaitAgentAt(h *host) bool {
	for begun := time.Now(); s.agent.nodes.Health().Node != h.name; time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > 3*time.Minute {
			s.find("the agent has not moved to %s: %+v", h, s.agent.nodes.Health())
			return false
		}
	}
	if h := s.agent.nodes.Health(); h.Failovers > 0 {
		s.find("the agent has failed over: %+v", h)
	}
	return !s.Failed()
}

// Where all nodes are equally near, as on loopback, the agent follows the leadership.
func TestAgentFollowsLeader(t *testing.T) {
	inZones(t, func(s *street) {
		for _, h := range s.others(s.leader()) {
			if err := h.node().Lead(context.Background()); err != nil {
				s.find("%s does not lead: %v", h, err)
			}
			s.awaitAgentAt(h)
		}
	})
}

// The agent and its node both tell how far they are apart.
func TestDistanceIsShown(t *testing.T) {
	inZones(t, func(s *street) {
		s.place(s.agent.ip, acrossZones)
		time.Sleep(20 * time.Second)
		c := s.logIn()
		defer c.close()
		info, _ := c.do("INFO", "server")
		if !regexp.MustCompile(`agent_node:` + s.leader().name + `\s+agent_node_distance_usec:[4-7]\d\d\d\s+agent_moves:\d`).MatchString(info) {
			s.find("INFO says %s", info)
		}
		agents := resp.Report(s.leader().alive().server)
		if len(agents) != 2 || agents[0].Distance != agents[1].Distance || agents[0].Distance < 2*acrossZones || agents[0].Distance > 4*acrossZones {
			s.find("the leader reports %+v", agents)
		}
	})
}

// The agent moves from zone to zone, and no kind of client notices.
func TestMovesUnderLoad(t *testing.T) {
	inZones(t, func(s *street) {
		s.startCitizens()
		defer s.stopCitizens()
		s.startEagerSubscriber()
		s.startCache()
		for _, h := range need.Cases(1, append(s.others(s.leader()), s.leader())...) {
			finish := s.beginLongCalls()
			s.place(s.agent.ip, 2*acrossZones, h)
			s.awaitAgentAt(h)
			time.Sleep(time.Second)
			finish()
			time.Sleep(time.Second)
			for _, other := range s.others(h) {
				if agents := resp.Report(other.alive().server); len(agents) > 0 {
					s.find("after the move to %s, %s still has %+v", h, other, agents)
				}
			}
		}
	})
}

// noPause is less than any timeout of an agent, and more than a write takes across zones.
const noPause = 60 * time.Millisecond

// startEagerSubscriber sends messages without a break, from a node, so that some are in flight at each moment of a move.
func (s *street) startEagerSubscriber() {
	subscriber, publisher, n := s.logIn(), s.dialAdmin(), 0
	s.citizens.conns = append(s.citizens.conns, subscriber, publisher)
	s.want(subscriber, "subscribe reports 1", "SUBSCRIBE", "reports")
	s.citizens.repeat(0, func() {
		n++
		s.want(publisher, "", "PUBLISH", "reports", strconv.Itoa(n))
		if got, err := subscriber.within(noPause); got != fmt.Sprint("message reports ", n) {
			s.fail(kindIsolation, "got %q, %v; want message %d", got, err, n)
		}
	})
}

// startCache checks that a tracking client has its invalidation when another client has the reply to its write.
func (s *street) startCache() {
	cache, writer, n := s.logIn(), s.logIn(), 0
	s.citizens.conns = append(s.citizens.conns, cache, writer)
	lines := bufio.NewReader(cache.nc)
	skipTo := func(want string, timeout time.Duration) {
		cache.nc.SetReadDeadline(time.Now().Add(timeout))
		for line, err := "", error(nil); line != want+"\r\n"; {
			if line, err = lines.ReadString('\n'); err != nil {
				s.fail(kindIsolation, "a tracking client waits for %q: %v", want, err)
				return
			}
		}
	}
	cache.send("HELLO", "3").send("CLIENT", "TRACKING", "ON")
	skipTo("+OK", deadline)
	s.citizens.repeat(0, func() {
		n++
		value := fmt.Sprint("v", n)
		s.want(writer, "OK", "SET", "cached", value)
		if n > 1 {
			skipTo("invalidate", time.Microsecond)
		}
		cache.send("GET", "cached")
		skipTo(value, noPause)
	})
}

// beginLongCalls begins what has to outlast a move. finish checks that it has.
func (s *street) beginLongCalls() (finish func()) {
	watcher, waiter := s.logIn(), s.logIn()
	s.want(watcher, "OK", "WATCH", "watched")
	waiter.send("WAIT", "3", "0") // there are only two followers
	dump, err := s.agent.nodes.Dump(context.Background(), false, true)
	if err != nil {
		panic(err)
	}
	time.Sleep(noPause)
	from := s.hosts[0]
	for _, h := range s.hosts {
		if h.name == s.agent.nodes.Health().Node {
			from = h
		}
	}
	return func() {
		defer watcher.close()
		defer waiter.close()
		defer dump.Close()
		s.want(watcher, "OK", "MULTI")
		s.want(watcher, "QUEUED", "SET", "watched", "v")
		s.want(watcher, "OK", "EXEC")
		begin := make([]byte, 64)
		if _, err := io.ReadFull(dump, begin); err != nil || !strings.Contains(string(begin), "REDIS") {
			s.find("the dump begins with %q, %v", begin, err)
		}
		admin := s.dial(from.setupNow().ip)
		defer admin.close()
		admin.do("AUTH", adminPassword)
		if clients, _ := admin.do("CLIENT", "LIST"); !strings.Contains(clients, "cmd=agent|call") {
			s.find("WAIT has not stayed at %s: %s", from, clients)
		}
		time.AfterFunc(noPause, waiter.close)
		if got, err := waiter.within(deadline); err == nil || strings.Contains(err.Error(), "UNCERTAIN") {
			s.find("WAIT has ended with %q, %v", got, err)
		}
	}
}

// An agent's commands do not wait for those of its other clients: beside a follower, a read or a write takes one round trip.
func TestAgentOverlaps(t *testing.T) {
	farApart(t, func(s *street) {
		for _, command := range [][]string{{"GET", "k"}, {"SET", "k", "v"}} {
			var clients crowd
			var all, slow atomic.Int64
			for i := range 5 {
				c := s.logIn()
				clients.conns = append(clients.conns, c)
				clients.repeat(time.Duration(i)*time.Millisecond, func() {
					begun := time.Now()
					s.want(c, "", command...)
					all.Add(1)
					if time.Since(begun) > farTrip {
						slow.Add(1)
					}
				})
			}
			time.Sleep(3 * time.Second)
			clients.stop()
			if 20*slow.Load() > all.Load() { // a few wait for a connection, or for an entry without requests
				s.find("%d of %d %s took more than a round trip", slow.Load(), all.Load(), command[0])
			}
		}
		// A node ends a batch before a read whose reply a write may have made long. The agent sends the rest, though nothing follows.
		var clients crowd
		defer clients.stop()
		for range 12 {
			clients.conns = append(clients.conns, s.logIn())
		}
		for _, c := range clients.conns {
			clients.running.Go(func() {
				if got := c.pipeline("GET missing; APPEND text x"); strings.Contains(got, "CLUSTERDOWN") {
					s.find("the end of a burst got %q", got)
				}
			})
		}
	})
}
