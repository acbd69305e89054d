package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// trouble is what happens to the cluster or the agent in an episode.
type trouble struct {
	do       func(s *street, dice *rand.Rand)
	fault    bool   // of a node or a link, so the agent may fail over and clients may pause
	noLogins bool   // new clients may be turned away
	kind     string // of the finding if a well-behaved client fails; default kindIsolation
}

var troubles = map[string]trouble{
	"nothing":          {do: func(*street, *rand.Rand) { time.Sleep(12 * time.Second) }},
	"full nodes":       {do: (*street).fillNodes},
	"rotation":         {do: (*street).rotate},
	"rotation, kill":   {do: func(s *street, dice *rand.Rand) { s.rotate(dice); s.killNode(dice) }, fault: true},
	"settings":         {do: (*street).changeLimit},
	"killed agent":     {do: (*street).killAgent},
	"paused agent":     {do: (*street).pauseAgent},
	"killed node":      {do: (*street).killNode, fault: true},
	"outage":           {do: (*street).outage, fault: true, noLogins: true},
	"broken conns":     {do: func(s *street, _ *rand.Rand) { s.network.BreakConnsOf(s.agent.ip, 0.5) }, fault: true},
	"stalled conns":    {do: (*street).stall, fault: true, kind: kindSilence},
	"forgetful router": {do: (*street).forgetIdle, kind: kindSilence},
}

func (s *street) stall(*rand.Rand) {
	for range 3 {
		s.network.StallConns(s.agent.ip, 0, 0.5)
		time.Sleep(deadline)
	}
	time.Sleep(5 * time.Second) // the idle ones among them are closed before the next episode
}

// forgetIdle has a quiet minute behind a middlebox that forgets idle connections. A watch outlives it.
func (s *street) forgetIdle(*rand.Rand) {
	c := s.logIn()
	defer c.close()
	s.admin("ACL", "SETUSER", "watcher", "on", ">pw", "~*", "+@all") // no neighbour writes as this one
	s.want(c, "OK", "AUTH", "watcher", "pw")
	s.want(c, "OK", "WATCH", "untouched")
	s.quiet.Store(true)
	for range 70 {
		time.Sleep(time.Second)
		s.network.StallConns(s.agent.ip, 20*time.Second, 1)
	}
	s.quiet.Store(false)
	s.want(c, "OK", "MULTI")
	s.want(c, "QUEUED", "SET", "untouched", "v")
	s.want(c, "OK", "EXEC")
}

// fillNodes lets nobody else in at any node.
func (s *street) fillNodes(*rand.Rand) {
	admin := s.dialAdmin()
	defer admin.close()
	s.want(admin, "OK", "CONFIG", "SET", "maxclients", "1")
	time.Sleep(2 * deadline)
	s.want(admin, "OK", "CONFIG", "SET", "maxclients", "10000")
}

// rotate replaces two passwords as the manual says. The citizens restart with their new one. The agent only rereads its
// file, so its clients must not notice that the nodes close its connections.
func (s *street) rotate(dice *rand.Rand) {
	old, oldOwn, password, queue := *s.password.Load(), s.agentsPassword(), strconv.Itoa(dice.Int()), fmt.Sprint("queue", dice.Int())
	worker, subscriber := s.dial(s.agent.ip), s.dial(s.agent.ip)
	defer worker.close()
	defer subscriber.close()
	s.want(subscriber, "", "SUBSCRIBE", queue)
	worker.send("BLPOP", queue, "0")
	s.admin("ACL", "SETUSER", "shop", ">"+password)
	s.admin("ACL", "SETUSER", "agent", ">"+password)
	s.password.Store(&password)
	s.ownPassword.Store(&password)
	s.stopCitizens()
	s.startCitizens()
	time.Sleep(2 * time.Second)
	s.admin("ACL", "SETUSER", "shop", "<"+old)
	s.admin("ACL", "SETUSER", "agent", "<"+oldOwn)
	s.refused("AUTH", "shop", old)
	for i := range 30 {
		time.Sleep(100 * time.Millisecond)
		s.admin("PUBLISH", queue, strconv.Itoa(i))
		s.admin("RPUSH", queue, strconv.Itoa(i))
		for c, want := range map[*respClient]string{subscriber: fmt.Sprint("message ", queue, " ", i), worker: fmt.Sprint(queue, " ", i)} {
			if got, err := c.within(deadline); got != want {
				s.fail(kindIsolation, "got %q, %v; want %q", got, err, want)
			}
		}
		worker.send("BLPOP", queue, "0")
	}
}

// changeLimit lowers and raises a limit at a node. The agent follows.
func (s *street) changeLimit(*rand.Rand) {
	for _, most := range []string{"0", "3"} {
		s.admin("CONFIG", "SET", "slowlog-max-len", most, "slowlog-log-slower-than", "0")
		time.Sleep(2 * time.Second)
		if kept, err := s.briefly(time.Second, []string{"SLOWLOG", "LEN"}); kept != most {
			s.fail(kindLimits, "the agent keeps %s slow commands (%v), and the nodes %s", kept, err, most)
		}
	}
	s.admin("CONFIG", "SET", "slowlog-log-slower-than", "10000")
}

func (s *street) usedHost() *host {
	for _, h := range s.hosts {
		if h.name == s.agent.nodes.Status().NodeID {
			return h
		}
	}
	return s.leader()
}

func (s *street) killNode(dice *rand.Rand) {
	h := s.usedHost()
	if dice.IntN(3) == 0 {
		h.pause()
	} else {
		h.kill(dice.IntN(2) == 0)
	}
	time.Sleep(3 * time.Second)
	s.Repair()
	s.Ready()
}

// killAgent kills another agent while its worker waits. The next job stays in the queue.
func (s *street) killAgent(*rand.Rand) {
	other := s.startAgent("10.0.1.2")
	worker := s.dial(other.ip).send("BLPOP", "orphaned", "0")
	defer worker.close()
	time.Sleep(time.Second)
	other.kill()
	time.Sleep(200 * time.Millisecond)
	s.admin("RPUSH", "orphaned", "job")
	time.Sleep(time.Second)
	if left := s.admin("LPOP", "orphaned"); left != "job" {
		s.fail(kindDeadline, "a killed agent has taken a job with it")
	}
}

// pauseAgent holds another agent up for longer than the cluster remembers it. It takes no job meanwhile, and recovers.
func (s *street) pauseAgent(*rand.Rand) {
	other := s.startAgent("10.0.1.3")
	defer other.close()
	c, worker := s.dial(other.ip), s.dial(other.ip).send("BLPOP", "held", "0")
	defer c.close()
	defer worker.close()
	s.want(c, "OK", "AUTH", "shop", *s.password.Load())
	s.want(c, "OK", "SET", "paused", "before")
	s.network.SetHeld(other.ip, true)
	time.Sleep(5 * time.Second)
	s.admin("RPUSH", "held", "job")
	if left := s.admin("LPOP", "held"); left != "job" {
		s.fail(kindDeadline, "a paused agent has taken a job")
	}
	s.quiet.Store(true)
	time.Sleep(time.Minute)
	s.quiet.Store(false)
	s.network.SetHeld(other.ip, false)
	time.Sleep(3 * time.Second)
	s.want(c, "OK", "SET", "paused", "after")
	if err := other.nodes.Health().Err; err != nil {
		s.fail(kindReady, "after a pause: %v", err)
	}
}

// outage takes the majority away, or all nodes. Every command ends within the deadline from its arrival, whatever waits
// before it, and the agent lets go of clients that leave.
func (s *street) outage(dice *rand.Rand) {
	s.stopCitizens()
	commands := []string{"GET k", "HGETALL h", "SET k v", "PUBLISH chat m", "SUBSCRIBE chat", "INFO", "SESSION COUNT 7", "WATCH k", "AUTH shop " + *s.password.Load()}
	var clients []*respClient
	for range 3 * len(commands) {
		clients = append(clients, s.logIn())
	}
	stale, victims := s.logIn(), s.others(s.usedHost())
	defer stale.close()
	s.want(stale, "OK", "READONLY")
	if dice.IntN(2) == 0 {
		victims = s.hosts
	}
	for _, h := range victims {
		h.kill(false)
	}
	var asking sync.WaitGroup
	for i, c := range clients {
		words, pause := strings.Fields(commands[i%len(commands)]), upTo(dice, deadline)
		asking.Go(func() { s.askInVain(c, words, pause) })
	}
	time.Sleep(deadline + time.Second)
	if s.agent.nodes.Health().Err == nil {
		s.fail(kindReady, "the agent is ready without a majority")
	}
	if _, err := stale.send("GET", "k").within(time.Second); err != nil && len(victims) < len(s.hosts) {
		s.fail(kindIsolation, "a READONLY read got %v", err)
	}
	asking.Wait()
	s.leaveInOutage(commands)
	s.Repair()
	s.Ready()
	time.Sleep(3 * time.Second)
	s.startCitizens()
}

// askInVain sends a command after a pause, and twice more while it waits, as a client does that shares one connection.
func (s *street) askInVain(c *respClient, words []string, pause time.Duration) {
	defer c.close()
	time.Sleep(pause)
	begun, gap := time.Now(), deadline/3
	c.send(words...)
	var later sync.WaitGroup
	defer later.Wait()
	later.Go(func() {
		for range 2 {
			time.Sleep(gap)
			c.send(words...)
		}
	})
	for i := range 3 {
		due := begun.Add(time.Duration(i)*gap + deadline + 100*time.Millisecond)
		if _, err := c.within(time.Until(due)); errors.Is(err, os.ErrDeadlineExceeded) {
			s.fail(kindDeadline, "%q number %d has no reply in time", words, i+1)
			return
		}
	}
}

func (s *street) leaveInOutage(commands []string) {
	for i, command := range append(commands, "WAIT 1 0", "BLPOP nothing 0") {
		c := s.dial(s.agent.ip).send("CLIENT", "SETNAME", fmt.Sprint("gone", i)).send(strings.Fields(command)...)
		time.AfterFunc(10*time.Millisecond, c.close)
	}
	time.Sleep(deadline + deadline/2) // they might have closed only their sending side, so their commands keep their time
	if list, _ := s.briefly(deadline, []string{"CLIENT", "LIST"}); strings.Contains(list, "name=gone") {
		s.fail(kindDeadline, "the agent holds on to %d clients that have left", strings.Count(list, "name=gone"))
	}
}
