package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// TestSendersTakeTurns puts workers with slow requests at nodes and agents at random distances, and clients with quick
// requests at all of them. Every request must be served within the bound that propose.Proposer states, also while
// keys expire in bulk and the leader changes.
func TestSendersTakeTurns(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+uint64(need.Count(3, 60)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				s := newStreet(seed)
				s.timeout = time.Minute
				s.alter = func(c *cluster.Config) { c.CommitTimeout, c.SnapshotBytes = s.timeout, 1<<30 }
				s.run(t, func(*street) { (&turnsRun{street: s, dice: s.dice(50)}).run(t) })
			})
		})
	}
}

// turnsRun is one run of TestSendersTakeTurns.
type turnsRun struct {
	*street
	dice    *rand.Rand
	senders []*turnsSender
	busy    int           // how many senders have workers
	attempt time.Duration // the longest that one attempt may take

	// phase is odd while the leader is the same and has seen every worker fill an entry.
	phase   atomic.Int64
	clients crowd
	rounds  []*atomic.Int64 // how many requests each worker has completed

	mu           sync.Mutex
	mostAttempts int
	longest      time.Duration
}

// turnsSender is a node or an agent.
type turnsSender struct {
	store
	name, ip string
	workers  int
}

// A KEYS with turnsPattern fills an entry if turnsLongKey exists, but takes no real time, because a match is charged
// for its worst case.
var (
	turnsLongKey = strings.Repeat("k", 100_000)
	turnsPattern = strings.Repeat("p", 210)
)

func (r *turnsRun) run(t *testing.T) {
	defer r.placeSenders()()
	r.admin("SET", turnsLongKey, "v")
	for _, s := range r.senders {
		r.startClients(s)
	}
	r.measure()
	r.admin("EVAL", "for i=1,5000 do redis.call('set','expiring'..i,'v','px',50) end", "0")
	r.measure()
	next := r.others(r.leader())[r.dice.IntN(2)]
	if err := next.node().Lead(context.Background()); err != nil {
		r.find("%s does not lead: %v", next, err)
	}
	r.measure()
	r.clients.stop()
	t.Logf("%d workers at %d of %d senders: at most %d attempts and %v", len(r.rounds), r.busy, len(r.senders), r.mostAttempts, r.longest)
}

// placeSenders starts the agents, and chooses all distances and the numbers of workers. The first two agents are beside
// the leader and have workers, and the third is distant and has none.
func (r *turnsRun) placeSenders() (stop func()) {
	pick := func(from ...time.Duration) time.Duration { return from[r.dice.IntN(len(from))] }
	apart, fsync := pick(withinZone, 500*time.Microsecond, acrossZones), pick(500*time.Microsecond, soundFsync)
	for _, h := range r.hosts {
		r.place(h.setupNow().ip, apart, h)
		h.alive().disk.Pace.Store(int64(fsync))
		r.senders = append(r.senders, &turnsSender{h.node(), h.name, h.setupNow().ip, r.dice.IntN(2) * r.dice.IntN(4)})
	}
	const farthest = 10 * time.Millisecond
	var agents []*wholeAgent
	for i := range 3 + r.dice.IntN(5) {
		ip, workers := fmt.Sprint("10.0.2.", i+1), r.dice.IntN(4)
		switch {
		case i < 2:
			r.place(ip, acrossZones, r.leader())
			workers = max(workers, 1)
		case i == 2:
			r.place(ip, pick(3*time.Millisecond, farthest))
			workers = 0
		default:
			r.place(ip, pick(acrossZones, farthest), r.hosts[r.dice.IntN(3):][:r.dice.IntN(2)]...)
		}
		a := r.startAgent(ip)
		agents = append(agents, a)
		r.senders = append(r.senders, &turnsSender{a.nodes, "agent " + ip, ip, workers})
	}
	for _, s := range r.senders {
		r.busy += min(s.workers, 1)
	}
	// A packet takes up to twice its wire's delay. An attempt has a round trip through a follower, two entries, and a
	// control entry before each. Senders linger for up to 40 ms: see outbox.Delay.
	entry := 4*apart + 2*fsync
	r.attempt = 4*(farthest+apart) + 4*entry + 40*time.Millisecond
	time.Sleep(2 * time.Second) // until the distances are measured
	return func() {
		for _, a := range agents {
			a.close()
		}
	}
}

func (r *turnsRun) startClients(s *turnsSender) {
	single := func(words ...string) fsm.Request { return fsm.Request{Calls: []fsm.Call{call(words)}} }
	slow := []fsm.Request{
		single("EVAL", "redis.call('keys', ARGV[1]) return redis.call('incr', 'n')", "0", turnsPattern),
		{Multi: true, Calls: []fsm.Call{call([]string{"KEYS", turnsPattern}), call([]string{"INCR", "n"})}},
	}
	for range s.workers {
		// A worker with a pipeline of two has it deferred in part.
		group := []fsm.Request{slow[r.dice.IntN(2)], slow[r.dice.IntN(2)]}[:1+r.dice.IntN(2)]
		rounds := new(atomic.Int64)
		r.rounds = append(r.rounds, rounds)
		r.clients.repeat(0, func() {
			r.write(s, group...)
			rounds.Add(1)
		})
	}
	pause := func() time.Duration { return 5*time.Millisecond + upTo(r.dice, 20*time.Millisecond) }
	r.clients.repeat(pause(), func() { r.write(s, single("SET", "session", "v")) })
	r.clients.repeat(pause(), func() { r.write(s, single("EVAL", "return redis.call('del', 'lock')", "0")) })

	// A connection that does not wait for its replies sends chains when it is distant.
	c := r.dial(s.ip)
	c.do("AUTH", "shop", "first")
	r.clients.conns = append(r.clients.conns, c)
	r.clients.repeat(pause(), func() {
		const commands = 3
		phase, begun := r.phase.Load(), time.Now()
		for range commands {
			c.send("SET", "chained", "v")
			time.Sleep(time.Millisecond)
		}
		for range commands {
			_, err := c.within(2 * r.timeout)
			r.check(s, phase, 1, time.Since(begun), err)
			begun = time.Now()
		}
	})
}

// write submits a group of requests, and checks how long the first one waits.
func (r *turnsRun) write(s *turnsSender, group ...fsm.Request) {
	var attempts atomic.Int64
	group[0].OnSend = func(fsm.RequestID, int) { attempts.Add(1) }
	phase, begun := r.phase.Load(), time.Now()
	replies, err := s.Write(context.Background(), group, 1<<20)
	if err == nil && replies[0].IsError() {
		err = fmt.Errorf("%s", replies[0])
	}
	r.check(s, phase, int(attempts.Load()), time.Since(begun), err)
}

// check is the invariant, for a request that began in the given phase.
func (r *turnsRun) check(s *turnsSender, phase int64, attempts int, took time.Duration, err error) {
	// The oldest request of a sender is deferred once for each other busy sender, and once in a chain or behind scripts.
	// Any other request first waits for the older ones, of which only the slow ones take a turn of their own.
	allowed, pause := (s.workers+1)*(r.busy-min(s.workers, 1)+1)+1, time.Duration(0)
	switch {
	case phase%2 == 0 || phase != r.phase.Load():
		allowed, pause = 2*allowed+1, time.Second // the leader may have changed
	case s.workers == 0:
		allowed = 1
	}
	limit := time.Duration(allowed+1)*r.attempt + pause // the sender's previous batch may be in flight
	if err != nil || attempts > allowed || took > limit {
		r.fail("starvation", "a request at %s, which has %d of %d workers, took %d attempts and %v (%v), want at most %d and %v",
			s.name, s.workers, len(r.rounds), attempts, took, err, allowed, limit)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mostAttempts, r.longest = max(r.mostAttempts, attempts), max(r.longest, took)
}

// measure waits until the leader has seen every worker, and then holds the senders to the bound for one leader.
func (r *turnsRun) measure() {
	r.awaitRounds(2)
	r.phase.Add(1)
	r.awaitRounds(3)
	r.phase.Add(1)
}

// awaitRounds waits until every worker has completed so many more requests.
func (r *turnsRun) awaitRounds(count int64) {
	var wanted []int64
	for _, rounds := range r.rounds {
		wanted = append(wanted, rounds.Load()+count)
	}
	begun := time.Now()
	for i, rounds := range r.rounds {
		for rounds.Load() < wanted[i] && !r.Failed() {
			if time.Since(begun) > r.timeout/2 {
				r.fail("starvation", "a worker has not completed %d requests in %v", count, time.Since(begun))
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}
