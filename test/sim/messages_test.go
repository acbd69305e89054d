package sim

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/agent"
	"holdfast/resp"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// stage is a cluster with an agent at each node, and subscribers of every topic at all six ports. Its venues are named for
// their first roles: the nodes leader, left and right, and the agents leader's, left's and right's.
type stage struct {
	*street
	audience *audience
	nodes    map[string]*host
	ips      map[string]string
}

// onStage runs a scene, and checks that no subscriber has missed a message silently. Subscribers may be disconnected only at
// the venues mayLose. pubsubBytes is the nodes' limit on the output buffer of a subscriber.
func onStage(t *testing.T, seed uint64, pubsubBytes int64, mayLose []string, scene func(*stage)) {
	simulate(t, func(t *testing.T) {
		s := &stage{street: newStreet(seed), ips: map[string]string{}}
		s.timeout = 10 * time.Second
		s.limits = func(c *resp.Config) {
			c.RequirePass, c.PubSubHardBytes, c.PubSubSoftBytes = adminPassword, pubsubBytes, pubsubBytes/2
		}
		s.alter = func(c *cluster.Config) { c.TrailingLogs = 500 } // a node needs a snapshot after some seconds
		s.run(t, func(*street) {
			time.Sleep(2 * time.Second) // until the nodes are old enough to replay messages
			s.admin("CONFIG", "SET", "notify-keyspace-events", "Eh")
			s.audience = s.newAudience(topics())
			for _, a := range s.cast() {
				defer a.close()
			}
			scene(s)
			s.audience.publishers.stop()
			s.audience.check() // before the repair, which no message may need
			s.Repair()
			s.Ready()
			s.publishEverywhere()
			s.audience.check()
			s.wantConnected(mayLose)
			s.audience.finish()
		})
	})
}

// cast names the nodes, starts their agents, and waits until all subscribers are confirmed.
func (s *stage) cast() (agents []*wholeAgent) {
	leader := s.leader()
	s.nodes = map[string]*host{"leader": leader, "left": s.others(leader)[0], "right": s.others(leader)[1]}
	for i, name := range slices.Sorted(maps.Keys(s.nodes)) {
		s.ips[name], s.ips[name+"'s"] = s.nodes[name].setupNow().ip, fmt.Sprint("10.0.3.", i+1)
		agents = append(agents, s.startAgentAt(s.ips[name+"'s"], s.nodes[name]))
	}
	subscribers := 0
	for name := range s.ips {
		subscribers += s.audience.subscribeAt(s.venue(name))
	}
	time.Sleep(time.Second)
	s.audience.locked(func() {
		if s.audience.confirmed != subscribers {
			s.find("%d of %d subscribers are confirmed", s.audience.confirmed, subscribers)
		}
	})
	return agents
}

// startAgentAt starts an agent that uses a node until it has to fail over.
func (s *stage) startAgentAt(ip string, node *host) *wholeAgent {
	var started atomic.Bool
	defer started.Store(true)
	s.alterAgent = func(c *agent.Config) {
		dial := c.Dial
		c.Stay = true
		c.Dial = func(to string, timeout time.Duration) (net.Conn, error) {
			if !started.Load() && to != node.setupNow().ip+clientPort {
				return nil, syscall.ECONNREFUSED
			}
			return dial(to, timeout)
		}
	}
	a := s.startAgent(ip)
	if used := a.nodes.Health().Node; used != node.name {
		s.find("the agent for %s uses %q", node.name, used)
	}
	return a
}

func (s *stage) venue(name string) venue {
	login := []string{"AUTH", adminPassword}
	if s.nodes[name] == nil {
		login = []string{"AUTH", "agent", agentPassword}
	}
	return venue{name, func() *respClient {
		c := s.dial(s.ips[name])
		if _, err := c.do(login...); err != nil {
			c.close()
			return nil
		}
		return c
	}}
}

// cut drops the packets from one venue to another, and with both also those in the other direction.
func (s *stage) cut(from, to string, both bool) {
	s.Note("cut from %s to %s, both ways: %v", from, to, both)
	s.network.SetCut(true, virtual.Wire{From: s.ips[from], To: s.ips[to]})
	if both {
		s.network.SetCut(true, virtual.Wire{From: s.ips[to], To: s.ips[from]})
	}
}

// chatter publishes on all topics at all venues, until the scene ends.
func (s *stage) chatter() {
	for name := range s.ips {
		s.audience.publishAt(s.venue(name), 250*time.Millisecond)
	}
	time.Sleep(500 * time.Millisecond)
}

// publish sends count messages of size bytes with PUBLISH at a venue, and reports whether all were acknowledged.
func (s *stage) publish(name string, count, size int) bool {
	p := &publisher{audience: s.audience, venue: s.venue(name), topic: s.audience.topics[0]}
	defer p.close()
	return p.publish(count, strings.Repeat("x", size))
}

func (s *stage) mustPublish(name string, count, size int) {
	if !s.publish(name, count, size) {
		s.find("PUBLISH fails at %s", name)
	}
}

// publishEverywhere publishes one message on each topic at each venue.
func (s *stage) publishEverywhere() {
	time.Sleep(2 * time.Second) // until the agents and subscribers have come back
	for name := range s.ips {
		for _, t := range s.audience.topics {
			p := &publisher{audience: s.audience, venue: s.venue(name), topic: t}
			if !p.publish(1, "") {
				s.find("publishing on the topic %s fails at %s", t.name, name)
			}
			p.close()
		}
	}
}

// wantConnected finds the disconnections of subscribers and the errors of publishers, except at some venues.
func (s *stage) wantConnected(except []string) {
	a := s.audience
	a.locked(func() {
		for name := range s.ips {
			if a.disconnected[name]+a.failed[name] > 0 && !slices.Contains(except, name) {
				s.find("at %s, subscribers were disconnected %d times, and %d publishers got errors", name, a.disconnected[name], a.failed[name])
			}
		}
	})
}

const (
	usualBuffer = 32 << 20
	smallBuffer = 128 << 10

	briefly = 800 * time.Millisecond
	long    = 13 * time.Second // more than nodes retain for agents
)

var everywhere = []string{"leader", "left", "right", "leader's", "left's", "right's"}

// scene is what happens on a stage.
type scene struct {
	name    string
	mayLose []string // the venues whose subscribers may be disconnected
	small   bool     // the nodes have small output buffers
	play    func(*stage)
}

func playScenes(t *testing.T, scenes []scene) {
	for _, scene := range scenes {
		t.Run(scene.name, func(t *testing.T) {
			buffer := int64(usualBuffer)
			if scene.small {
				buffer = smallBuffer
			}
			onStage(t, need.Seed(t), buffer, scene.mayLose, scene.play)
		})
	}
}

// Each single link is cut while all publish, and nodes restart and join. Only a node that stops, or loses its leader for long,
// disconnects its own subscribers.
func TestSubscribersOutlastFaults(t *testing.T) {
	var scenes []scene
	for _, both := range []bool{true, false} {
		for _, lasts := range []time.Duration{4 * time.Second, briefly, long} {
			for _, link := range [][2]string{
				{"left", "right"}, {"leader", "left"}, {"left's", "left"}, {"left", "leader"}, {"left", "left's"}, {"leader's", "leader"},
			} {
				var mayLose []string
				if slices.Contains(link[:], "leader") && slices.Contains(link[:], "left") && lasts != briefly {
					mayLose = []string{"left"}
				}
				scenes = append(scenes, scene{name: fmt.Sprint(link[0], " ", link[1], " ", both, " ", lasts), mayLose: mayLose, play: func(s *stage) {
					s.chatter()
					s.cut(link[0], link[1], both)
					time.Sleep(lasts)
					s.Repair()
					time.Sleep(time.Second)
				}})
			}
		}
	}
	scenes = append(scenes, []scene{
		{name: "the node is cut off for long", mayLose: []string{"left"}, play: func(s *stage) {
			s.chatter()
			s.cut("left", "right", true)
			s.cut("left", "leader", true)
			time.Sleep(long)
			s.Repair()
		}},
		{name: "each node restarts", mayLose: everywhere[:3], play: func(s *stage) {
			s.chatter()
			for _, h := range s.hosts {
				h.stop()
				s.Ready()
				time.Sleep(2 * time.Second)
			}
		}},
		{name: "a node joins", play: func(s *stage) {
			s.chatter()
			resizeCluster(s.world, nil, s.dice(3))
			s.Ready()
		}},
	}...)
	playScenes(t, need.Cases(1, scenes...))
}

// Clients that subscribe after all nodes have restarted need none of the forgotten messages, so a failover keeps them.
func TestNewSubscribersOutlastFailoverAfterRestart(t *testing.T) {
	onStage(t, need.Seed(t), usualBuffer, everywhere, func(s *stage) {
		restartHosts(s.hosts...)
		s.Ready()
		time.Sleep(3 * time.Second) // until the earlier subscribers have been disconnected
		c := s.venue("left's").dial()
		defer c.close()
		s.must(c, "SUBSCRIBE", "late")
		s.network.BreakConnsOf(s.ips["left's"], 1)
		time.Sleep(time.Second)
		s.admin("PUBLISH", "late", "m")
		if got, err := c.within(deadline); got != "message late m" {
			s.find("got %q, %v", got, err)
		}
	})
}

// A subscriber gets every acknowledged message, or loses its connection, also if no later message reveals the gap, if the
// publishing node dies, and if a burst exceeds the buffers on its way.
func TestSubscribersMissNothing(t *testing.T) {
	playScenes(t, []scene{
		{name: "the last message", play: func(s *stage) {
			s.cut("left", "right", true)
			s.mustPublish("left's", 1, 0)
		}},
		{name: "the node dies behind a cut", mayLose: []string{"left"}, play: func(s *stage) {
			s.cut("left", "right", true)
			s.mustPublish("left", 1, 0)
			s.nodes["left"].kill(true)
		}},
		{name: "the node is cut off and dies", mayLose: []string{"left"}, play: func(s *stage) {
			s.cut("left", "right", true)
			s.cut("left", "leader", true)
			s.publish("left", 1, 0)
			s.nodes["left"].kill(true)
		}},
		{name: "the publisher overtakes its message", mayLose: []string{"left"}, play: (*stage).overtake},
		{name: "all that have the message restart", mayLose: everywhere, play: func(s *stage) {
			s.cut("right", "left", true)
			s.cut("right", "leader", true)
			s.mustPublish("left", 1, 0)
			for _, name := range []string{"left", "leader"} {
				s.nodes[name].kill(false)
				s.nodes[name].run()
			}
			s.Repair()
		}},
		{name: "an agent moves to a node that has forgotten the message", mayLose: everywhere, play: func(s *stage) {
			s.cut("right", "left", true)
			s.cut("right", "leader", true)
			s.mustPublish("left", 1, 0)
			s.nodes["left"].kill(false)
			s.nodes["leader"].kill(false)
			s.network.SetCut(false, virtual.Wire{From: s.ips["left"], To: s.ips["right"]}, virtual.Wire{From: s.ips["right"], To: s.ips["left"]})
			s.nodes["left"].run()
			time.Sleep(2500 * time.Millisecond) // left is old enough to replay, and right still waits for its witnesses
			s.cut("right's", "right", true)
		}},
		{name: "two nodes restart in quick succession", mayLose: []string{"left", "right"}, play: func(s *stage) {
			sleepPastPoll(time.Second)
			for _, name := range []string{"left", "right"} {
				s.nodes[name].kill(false)
				s.nodes[name].run()
				time.Sleep(200 * time.Millisecond)
			}
		}},
		{name: "the agent is cut off", mayLose: []string{"left's"}, play: func(s *stage) {
			for name := range s.nodes {
				s.cut("left's", name, true)
			}
			s.mustPublish("right", 1, 0)
			p := &publisher{audience: s.audience, venue: s.venue("right"), topic: topics()[4]}
			p.publish(1, "")
			p.close()
		}},
		{name: "a burst behind a cut", mayLose: []string{"right", "right's"}, play: func(s *stage) {
			s.cut("left", "right", true)
			s.mustPublish("left's", 40, 250<<10) // more than nodes retain
		}},
		{name: "a message too long to retain", mayLose: []string{"right"}, play: func(s *stage) {
			s.cut("left", "right", true)
			s.mustPublish("left", 1, 4<<20)
		}},
		{name: "more rounds than may be in flight", mayLose: []string{"right"}, play: func(s *stage) {
			s.network.Level(10 * time.Microsecond)
			s.nodes["right"].pause()
			for range 1100 {
				s.mustPublish("left", 1, 0)
			}
			s.nodes["right"].resume()
		}},
		{name: "a burst at small nodes", small: true, mayLose: everywhere, play: func(s *stage) {
			s.cut("left", "right", true)
			s.mustPublish("left's", 100, 10<<10)
		}},
	})
}

// sleepPastPoll sleeps for about the given time, until the nodes have just polled each other for their positions.
func sleepPastPoll(about time.Duration) {
	time.Sleep(time.Until(time.Now().Add(about).Truncate(time.Second).Add(20 * time.Millisecond)))
}

// overtake has an agent publish through a node that reaches only one other, and then through another.
func (s *stage) overtake() {
	s.cut("left", "right", true)
	sleepPastPoll(3 * time.Second)
	s.mustPublish("left's", 1, 0)
	s.nodes["left"].kill(false)
	s.mustPublish("left's", 1, 0)
}
