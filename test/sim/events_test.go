package sim

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// eventStreet is a street that meters the streams on which its agents get messages and changed keys.
type eventStreet struct {
	*street
	started atomic.Int32 // agents besides street.agent

	sent, received atomic.Int64 // bytes on the streams of street.agent
	delaysListens  atomic.Bool  // a LISTEN takes up to 20 ms longer, so that reads and writes overtake it
}

// inEventStreet runs a test at a cluster version, once the nodes are old enough to replay messages.
func inEventStreet(t *testing.T, seed uint64, version fsm.Version, test func(*eventStreet)) {
	simulate(t, func(t *testing.T) {
		s := &eventStreet{street: newStreet(seed)}
		s.timeout = 10 * time.Second
		s.limits = func(c *resp.Config) { c.RequirePass = adminPassword }
		s.alter = func(c *cluster.Config) { c.MaxClusterVersion = int(version) }
		s.wrap = func(nc net.Conn) net.Conn {
			return &meteredStream{Conn: nc, street: s, counts: strings.HasPrefix(nc.LocalAddr().String(), "10.0.1.1:")}
		}
		s.run(t, func(*street) {
			time.Sleep(2 * time.Second)
			test(s)
		})
	})
}

type meteredStream struct {
	net.Conn
	street  *eventStreet
	counts  bool
	listens atomic.Bool
}

func (c *meteredStream) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("\r\nLISTEN\r\n")) {
		c.listens.Store(true)
		if c.street.delaysListens.Load() {
			time.Sleep(rand.N(20 * time.Millisecond))
		}
	}
	if c.counts && c.listens.Load() {
		c.street.sent.Add(int64(len(p)))
	}
	return c.Conn.Write(p)
}

func (c *meteredStream) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.counts && c.listens.Load() {
		c.street.received.Add(int64(n))
	}
	return n, err
}

// meter returns the bytes that the streams of street.agent send and receive during do and the second after it.
func (s *eventStreet) meter(do func()) (sent, received int64) {
	sent, received = s.sent.Load(), s.received.Load()
	do()
	time.Sleep(time.Second)
	return s.sent.Load() - sent, s.received.Load() - received
}

// must runs a command that has to succeed, however long a fault delays it.
func (s *street) must(c *respClient, words ...string) {
	if _, err := c.do(words...); err != nil {
		s.fail("an error", "%q: %v", words, err)
	}
}

func (s *eventStreet) startAnother() *wholeAgent {
	n := s.started.Add(1)
	return s.startAgent(fmt.Sprintf("10.0.%d.%d", 2+n/200, 1+n%200))
}

// clientOf returns a client of an agent that is logged in as a user who may use all keys and channels.
func (s *eventStreet) clientOf(a *wholeAgent) *respClient {
	c := s.dial(a.ip)
	s.must(c, "AUTH", "agent", agentPassword)
	return c
}

func (s *eventStreet) nodeOf(a *wholeAgent) *host {
	for _, h := range s.hosts {
		if h.name == a.nodes.Health().Node {
			return h
		}
	}
	return s.leader()
}

// What a subscribed agent is sent, and what it sends in a failover, does not depend on how many others publish or have
// published. Cluster version 6 shows that the test would notice.
func TestSubscriberCostIgnoresFleet(t *testing.T) {
	const few, many = 3, 24
	for _, version := range need.Cases(1, fsm.LatestVersion, fsm.VersionFleets-1) {
		var steady, failover [2]int64
		for i, size := range []int{few, many} {
			inEventStreet(t, need.Seed(t), version, func(s *eventStreet) { steady[i], failover[i] = s.measureSubscriber(size) })
		}
		t.Logf("version %d, %d and %d publishers: %v bytes received in 4 s, %v sent in a failover", version, few, many, steady, failover)
		for _, cost := range [][2]int64{steady, failover} {
			if grows := cost[1] > 2*cost[0]; grows != (version < fsm.VersionFleets) {
				t.Errorf("version %d: %d bytes among %d publishers, and %d among %d", version, cost[0], few, cost[1], many)
			}
		}
	}
}

func (s *eventStreet) measureSubscriber(publishers int) (steady, failover int64) {
	subscriber := s.clientOf(s.agent)
	defer subscriber.close()
	s.want(subscriber, "subscribe room:0 1", "SUBSCRIBE", "room:0")
	agents, clients := make([]*wholeAgent, publishers), make([]*respClient, publishers)
	for i := range agents {
		agents[i] = s.startAnother()
		clients[i] = s.clientOf(agents[i])
	}
	_, steady = s.meter(func() {
		for range 3 {
			for i, c := range clients {
				s.must(c, "PUBLISH", fmt.Sprint("room:", i), "hello")
			}
			time.Sleep(time.Second)
		}
	})
	for i, a := range agents {
		clients[i].close()
		a.close()
	}
	failover, _ = s.meter(func() { s.nodeOf(s.agent).kill(false) })
	s.Ready()
	s.admin("PUBLISH", "room:0", "last")
	for _, want := range []string{"hello", "hello", "hello", "last"} {
		if got, err := subscriber.within(deadline); got != "message room:0 "+want {
			s.find("got %q, %v; want %s", got, err, want)
		}
	}
	return steady, failover
}

// An agent is sent no key that its clients have not read, that lacks their prefixes, or whose copy is gone.
func TestCacheHearsOnlyOfItsKeys(t *testing.T) {
	inEventStreet(t, need.Seed(t), fsm.LatestVersion, func(s *eventStreet) {
		writer := s.dialAdmin()
		defer writer.close()
		const writes = 100
		costOfWrites := func(prefix string) int64 {
			_, received := s.meter(func() {
				for range writes {
					s.must(writer, "INCR", prefix+strings.Repeat("k", 50))
				}
			})
			return received / writes
		}
		for _, test := range []struct{ commands, heard, unheard string }{
			{"CLIENT TRACKING ON; GET a:%", "a:", "b:"},
			{"CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET a:%; GET b:%", "a:", "b:"},
			{"CLIENT TRACKING ON OPTOUT; GET a:%; CLIENT CACHING NO; GET b:%", "a:", "b:"},
			{"CLIENT TRACKING ON BCAST PREFIX a:; GET b:%", "a:", "b:"},
			{"CLIENT TRACKING ON BCAST PREFIX b:; CLIENT TRACKING OFF; CLIENT TRACKING ON; GET a:%", "a:", "b:"},
		} {
			c := s.newCache(s.agent, "agent", agentPassword)
			for command := range strings.SplitSeq(strings.ReplaceAll(test.commands, "%", strings.Repeat("k", 50)), ";") {
				c.do(strings.Fields(command))
			}
			time.Sleep(time.Second)
			if cost := costOfWrites(test.unheard); cost > 5 {
				s.find("%s: %d bytes for each write of another key", test.commands, cost)
			}
			costOfWrites(test.heard)
			if c.drain(); c.invalidations == 0 {
				s.find("%s: no invalidation", test.commands)
			}
			if cost := costOfWrites(test.heard); cost > 5 && !strings.Contains(test.commands, "PREFIX a:") {
				s.find("%s: %d bytes for each write of a key whose copy is gone", test.commands, cost)
			}
			c.close()
		}
	})
}

// A read that a client will cache takes no longer than any other.
func TestTrackedReadTakesOneTrip(t *testing.T) {
	inEventStreet(t, need.Seed(t), fsm.LatestVersion, func(s *eventStreet) {
		const oneWay = 5 * time.Millisecond
		s.place(s.agent.ip, oneWay)
		c := s.newCache(s.agent, "agent", agentPassword)
		defer c.close()
		const reads = 20
		timeReads := func() time.Duration {
			begun := time.Now()
			for i := range reads {
				c.do([]string{"GET", fmt.Sprint("k", i)})
			}
			return time.Since(begun) / reads
		}
		untracked := timeReads()
		c.do([]string{"CLIENT", "TRACKING", "ON"})
		for i := range reads {
			s.admin("SET", fmt.Sprint("k", i), "1")
		}
		tracked := timeReads()
		time.Sleep(time.Second)
		if c.drain(); tracked > untracked+oneWay || c.invalidations > 0 {
			s.find("a read takes %v in place of %v, with %d needless invalidations", tracked, untracked, c.invalidations)
		}
	})
}

// While nodes fail, agents move and publishers come and go, each subscriber gets every message once and in order, and none
// from before it subscribed. No cache keeps an outdated value.
func TestEventsInChangingFleet(t *testing.T) {
	for round := range need.Count(1, 6) {
		version := []fsm.Version{fsm.LatestVersion, fsm.LatestVersion, fsm.VersionFleets - 1}[round%3]
		inEventStreet(t, need.Seed(t)+uint64(round), version, func(s *eventStreet) {
			f := &changingFleet{eventStreet: s, acknowledged: map[string]int{}}
			f.run(need.Count(1, 2))
		})
	}
}

// changingFleet has two agents with subscribers and caches, and a succession of agents that publish.
type changingFleet struct {
	*eventStreet
	other         *wholeAgent // the second agent with subscribers and caches, beside street.agent
	checkedCopies int
	subscribers   []*checkedSubscriber
	caches        []*cachingClient

	mu           sync.Mutex
	acknowledged map[string]int // for each publisher, the number of its last message whose PUBLISH has returned
}

func (f *changingFleet) run(passes int) {
	dice, other := f.dice(3), f.startAnother()
	defer other.close()
	f.other = other
	f.delaysListens.Store(true)
	for i, a := range []*wholeAgent{f.agent, other} {
		f.subscribe(a, "SUBSCRIBE", "chat")
		f.subscribe(a, "PSUBSCRIBE", "ch*")
		f.caches = append(f.caches, f.startCaches(a, uint64(10*i))...)
	}
	publishers := &crowd{}
	for part := range uint64(3) {
		own := f.dice(100 + part)
		publishers.repeat(0, func() { f.publishForAWhile(own) })
	}
	faults := need.Cases(2,
		func(h *host) { h.kill(false) },
		func(h *host) { h.pause() },
		func(h *host) { h.stop() },
		func(h *host) { f.moveAgent(f.others(h)[dice.IntN(2)]) },
	)
	for range passes {
		for _, i := range dice.Perm(len(faults)) {
			f.useCachesDuring(func() { time.Sleep(time.Second) })
			f.expectCurrentCaches()
			f.subscribe([]*wholeAgent{f.agent, other}[dice.IntN(2)], "SUBSCRIBE", "late")
			time.Sleep(upTo(dice, 600*time.Millisecond))
			f.useCachesDuring(func() {
				faults[i](f.nodeOf(f.agent))
				time.Sleep(time.Second + upTo(dice, time.Second))
			})
			f.Repair()
			f.Ready()
			f.expectCurrentCaches()
			f.endLateSubscriber()
		}
	}
	publishers.stop()
	time.Sleep(time.Second)
	for _, c := range f.subscribers {
		c.finish(f.progress())
	}
	for _, c := range f.caches {
		c.close()
	}
	if f.checkedCopies == 0 {
		f.find("no client has kept a copy")
	}
}

// moveAgent makes a node the nearest one, and waits until street.agent uses it.
func (f *changingFleet) moveAgent(to *host) {
	f.place(f.agent.ip, acrossZones, to)
	for begun := time.Now(); f.nodeOf(f.agent) != to && time.Since(begun) < 3*time.Minute; {
		time.Sleep(10 * time.Millisecond)
	}
	if f.nodeOf(f.agent) != to {
		f.find("the agent has not moved to %s", to)
	}
}

// publishForAWhile starts an agent that publishes numbered messages, and then stops or kills it.
func (f *changingFleet) publishForAWhile(dice *rand.Rand) {
	a := f.startAnother()
	c := f.clientOf(a)
	defer c.close()
	for n := range 1 + dice.IntN(40) {
		message := fmt.Sprint(a.ip, " ", n+1)
		for _, channel := range []string{"chat", "late", "elsewhere"} {
			c.AddWords("PUBLISH", channel, message)
		}
		c.Flush()
		for range 3 {
			if _, err := c.within(3 * deadline); err != nil {
				f.fail("PUBLISH", "%v", err)
			}
		}
		f.mu.Lock()
		f.acknowledged[a.ip] = n + 1
		f.mu.Unlock()
		time.Sleep(upTo(dice, 200*time.Millisecond))
	}
	if dice.IntN(2) == 0 {
		a.kill()
	} else {
		a.close()
	}
}

func (f *changingFleet) progress() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.acknowledged)
}

// checkedSubscriber checks the order of each publisher's messages as they arrive.
type checkedSubscriber struct {
	*respClient
	fleet         *changingFleet
	before, after map[string]int // the acknowledged messages when SUBSCRIBE was sent, and when it was answered
	last          map[string]int // belongs to receive until done is closed
	closing       atomic.Bool
	done          chan struct{}
}

func (f *changingFleet) subscribe(a *wholeAgent, command, name string) {
	c := &checkedSubscriber{respClient: f.clientOf(a), fleet: f, last: map[string]int{}, done: make(chan struct{})}
	c.before = f.progress()
	f.must(c.respClient, command, name)
	c.after = f.progress()
	f.subscribers = append(f.subscribers, c)
	go c.receive()
}

// endLateSubscriber ends the newest subscription, so that the next one to its channel is new to the node.
func (f *changingFleet) endLateSubscriber() {
	due, c := f.progress(), f.subscribers[len(f.subscribers)-1]
	f.subscribers = f.subscribers[:len(f.subscribers)-1]
	time.Sleep(time.Second)
	c.finish(due)
}

func (c *checkedSubscriber) receive() {
	defer close(c.done)
	for {
		text, err := c.within(time.Hour)
		if err != nil {
			if !c.closing.Load() {
				c.fleet.fail("a disconnected subscriber", "%v", err)
			}
			return
		}
		words := strings.Fields(text)
		publisher := words[len(words)-2]
		n, _ := strconv.Atoi(words[len(words)-1])
		least, most := c.last[publisher]+1, c.last[publisher]+1
		if c.last[publisher] == 0 { // one message may have been in flight when SUBSCRIBE was answered
			least, most = c.before[publisher]+1, c.after[publisher]+2
		}
		if n < least || n > most {
			c.fleet.fail("a wrong message", "got %q, want a number from %d to %d", text, least, most)
		}
		c.last[publisher] = n
	}
}

// finish closes the connection, and checks that the messages that are due have arrived.
func (c *checkedSubscriber) finish(due map[string]int) {
	c.closing.Store(true)
	c.close()
	<-c.done
	for publisher, n := range due {
		if n > c.after[publisher]+1 && c.last[publisher] < n {
			c.fleet.fail("a lost message", "got %d messages of %s, want %d", c.last[publisher], publisher, n)
		}
	}
}

// A gap that no node can replay disconnects the subscribers, without a failover beyond the one that has caused the gap.
func TestHopelessReplayCausesNoFailover(t *testing.T) {
	inEventStreet(t, need.Seed(t), fsm.LatestVersion, func(s *eventStreet) {
		subscriber, at := s.clientOf(s.agent), s.nodeOf(s.agent)
		defer subscriber.close()
		s.want(subscriber, "subscribe chat 1", "SUBSCRIBE", "chat")
		publisher := s.dial(s.others(at)[0].setupNow().ip)
		defer publisher.close()
		publisher.do("AUTH", adminPassword)
		var toOthers []virtual.Wire
		for _, h := range s.others(at) {
			toOthers = append(toOthers, virtual.Wire{From: s.agent.ip, To: h.setupNow().ip})
		}
		s.network.SetCut(true, toOthers...) // otherwise the agent could resume while the gap is still short
		at.pause()
		for range 200 { // more than a node retains
			publisher.send("PUBLISH", "elsewhere", strings.Repeat("x", 60<<10))
			publisher.within(deadline)
		}
		s.network.SetCut(false, toOthers...)
		_, err := subscriber.within(deadline)
		if failovers := s.agent.nodes.Health().Failovers; err == nil || os.IsTimeout(err) || failovers != 1 {
			s.find("the subscriber gets %v, after %d failovers", err, failovers)
		}
		s.Repair()
	})
}

// When all nodes stall for some seconds, subscribers stay connected, and their agent fails over no more than one without
// subscribers.
func TestSubscribersOutlastStall(t *testing.T) {
	inEventStreet(t, need.Seed(t), fsm.LatestVersion, func(s *eventStreet) {
		subscriber, plain := s.clientOf(s.agent), s.startAnother()
		defer subscriber.close()
		defer plain.close()
		s.want(subscriber, "subscribe chat 1", "SUBSCRIBE", "chat")
		for _, h := range s.hosts {
			h.pause()
		}
		time.Sleep(4 * time.Second)
		s.Repair()
		s.Ready()
		time.Sleep(2 * time.Second)
		s.admin("PUBLISH", "chat", "hello")
		got, err := subscriber.within(deadline)
		if with, without := s.agent.nodes.Health().Failovers, plain.nodes.Health().Failovers; got != "message chat hello" || with > max(without, 1) {
			s.find("got %q, %v, after %d failovers; another agent had %d", got, err, with, without)
		}
	})
}
