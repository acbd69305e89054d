package sim

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// supplyJobs adds ARGV[2] jobs of ARGV[3] bytes to a list and to a sorted set, with the numbers from ARGV[1] on.
const supplyJobs = `for i = ARGV[1], ARGV[1] + ARGV[2] - 1 do
	local job = '<' .. i .. '>' .. string.rep('x', ARGV[3])
	if i % 4 == 0 then redis.call('ZADD', 'ranked', i, job) else redis.call('RPUSH', 'jobs', job) end
end`

var jobNumber = regexp.MustCompile(`<(\d+)>`)

// workerKinds are the ways in which workers take jobs. The last reply of each has the jobs.
var workerKinds = [][][]string{
	lines("BRPOP jobs 2"),
	lines("BZPOPMIN ranked 2"),
	lines("BLPOP other jobs 2"),
	lines("BLMPOP 2 1 jobs LEFT COUNT 3"),
	lines("LPOP jobs 2"),
	lines("ZPOPMAX ranked"),
	lines("MULTI; LRANGE jobs 0 1; LTRIM jobs 2 -1; EXEC"),
	{{"EVAL", "local job = redis.call('LINDEX', 'jobs', 0) redis.call('LTRIM', 'jobs', 1, -1) return job", "0"}},
}

// jobFault strikes a burst of jobs. It gets the host that the fault is about, and must call burst once.
type jobFault struct {
	name string
	do   func(f *factory, victim *host, burst func())
}

var jobFaults = []jobFault{
	{"nothing", func(_ *factory, _ *host, burst func()) { burst() }},
	{"the node's replies vanish, and then it dies", func(f *factory, victim *host, burst func()) {
		for _, a := range f.agents {
			f.network.SetCut(true, virtual.Wire{From: victim.setupNow().ip, To: a.ip})
		}
		burst()
		time.Sleep(100 * time.Millisecond)
		victim.kill(false)
	}},
	{"the node dies", func(f *factory, victim *host, burst func()) {
		burst()
		time.Sleep(upTo(f.random, 20*time.Millisecond))
		victim.kill(f.random.IntN(2) == 0)
	}},
	{"the link to the next node is cut", func(f *factory, victim *host, burst func()) {
		f.cutDuring(burst, victim.setupNow().ip, f.after(victim).setupNow().ip)
	}},
	{"the link to an agent is cut", func(f *factory, victim *host, burst func()) {
		f.cutDuring(burst, victim.setupNow().ip, f.agents[f.random.IntN(len(f.agents))].ip)
	}},
	{"connections break", func(f *factory, victim *host, burst func()) {
		burst()
		for range 5 {
			time.Sleep(upTo(f.random, 10*time.Millisecond))
			f.network.BreakConnsOf(victim.setupNow().ip, 0.7)
		}
	}},
	{"an agent freezes, and a worker does not read", func(f *factory, _ *host, burst func()) {
		deaf := f.dial(f.agents[1].ip).send("BLMOVE", "jobs", "begun", "LEFT", "LEFT", "2")
		defer deaf.close()
		for _, h := range f.hosts {
			f.network.SetCut(true, virtual.Wire{From: h.setupNow().ip, To: f.agents[0].ip})
		}
		burst()
		time.Sleep(time.Second) // less than the cluster needs to cancel that agent's workers
		if left := f.admin("EXISTS", "jobs", "ranked"); left != "0" {
			f.fail("delay", "the other workers have left jobs in %s keys", left)
		}
		for f.admin("LLEN", "begun") != "0" {
			f.take(f.admin("LPOP", "begun"))
		}
	}},
}

// factory is a cluster of small nodes, with workers at its agents and at one of its nodes.
type factory struct {
	*street
	random   *rand.Rand
	agents   []*wholeAgent
	supplied int

	mu    sync.Mutex
	taken map[int]int // how often each job has reached a worker
}

// Every job of a burst reaches exactly one worker, and no worker sees an error. That holds for bursts that are several
// times as large as the room for replies and as a node's buffer for an agent, with any one node dead or link cut.
func TestBurstsLoseNoJob(t *testing.T) {
	seed := need.Seed(t)
	for i, fault := range jobFaults {
		t.Run(fault.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newStreet(seed + uint64(i))
				s.timeout = 10 * time.Second
				s.alter = func(c *cluster.Config) { c.CommitTimeout, c.DigestInterval = s.timeout, 4*time.Second }
				s.run(t, func(s *street) {
					f := &factory{street: s, random: s.dice(60), agents: []*wholeAgent{s.agent}, taken: map[int]int{}}
					for _, ip := range []string{"10.0.1.2", "10.0.1.3"} {
						a := s.startAgent(ip)
						defer a.close()
						f.agents = append(f.agents, a)
					}
					s.admin("CONFIG", "SET", "maxmemory", "8mb") // leaves 1 MiB for replies
					time.Sleep(2 * time.Second)                  // until the agents know the cluster version
					for round := range need.Count(len(s.hosts), 5*len(s.hosts)) {
						f.runBurst(fault, s.hosts[round%len(s.hosts)])
					}
				})
			})
		})
	}
}

// runBurst supplies 3 MB of jobs to waiting workers during a fault, and accounts for each.
func (f *factory) runBurst(fault jobFault, victim *host) {
	var workers sync.WaitGroup
	var lasting atomic.Bool
	lasting.Store(true)
	supplied := make(chan struct{})
	for i := range 96 {
		c := f.dial(f.agents[i%len(f.agents)].ip)
		if i >= 80 {
			c.close()
			c = f.dial(f.after(f.after(victim)).setupNow().ip) // a client at the victim would lose its connection
			c.do("AUTH", adminPassword)
		}
		workers.Go(func() {
			defer c.close()
			f.work(c, workerKinds[i%len(workerKinds)], supplied, &lasting)
		})
	}
	time.Sleep(300 * time.Millisecond)
	first, bytes := f.supplied, 200_000>>f.random.IntN(6)
	count := 3_000_000 / bytes
	f.supplied += count
	producer := f.dial(f.after(f.after(victim)).setupNow().ip)
	defer producer.close()
	producer.do("AUTH", adminPassword)
	fault.do(f, victim, func() {
		if _, err := producer.do("EVAL", supplyJobs, "0", fmt.Sprint(first), fmt.Sprint(count), fmt.Sprint(bytes)); err != nil {
			f.fail("error", "supply: %v", err)
		}
		close(supplied)
	})
	time.Sleep(3 * time.Second)
	f.Repair()
	lasting.Store(false)
	workers.Wait()
	f.Ready()
	for job := first; job < f.supplied; job++ {
		if f.taken[job] != 1 {
			f.fail("job", "%s (%s): job %d of %d with %d bytes has reached %d workers", fault.name, victim, job-first, count, bytes, f.taken[job])
		}
	}
}

// work takes jobs until there are none after the fault. A worker that does not block begins once jobs are supplied.
func (f *factory) work(c *respClient, commands [][]string, supplied <-chan struct{}, lasting *atomic.Bool) {
	blocks := commands[0][0][0] == 'B'
	if !blocks {
		<-supplied
	}
	for {
		last := !lasting.Load()
		for _, words := range commands {
			c.send(words...)
		}
		var reply string
		for range commands {
			var err error
			reply, err = c.within(time.Minute)
			if err != nil {
				f.fail("error", "%.40q: %v", commands[0], err)
				return
			}
		}
		if !f.take(reply) && (last || !blocks) {
			return
		}
	}
}

// take counts the jobs in a reply, and reports whether there are any.
func (f *factory) take(reply string) bool {
	jobs := jobNumber.FindAllStringSubmatch(reply, -1)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, job := range jobs {
		number, _ := strconv.Atoi(job[1])
		f.taken[number]++
	}
	return len(jobs) > 0
}

// after returns the next host in a circle of all.
func (f *factory) after(h *host) *host {
	for i, other := range f.hosts {
		if other == h {
			return f.hosts[(i+1)%len(f.hosts)]
		}
	}
	return nil
}

// cutDuring cuts a link, in one or both directions, just before a burst or in the middle of it.
func (f *factory) cutDuring(burst func(), one, other string) {
	wires := []virtual.Wire{{From: one, To: other}, {From: other, To: one}}
	f.random.Shuffle(len(wires), func(i, j int) { wires[i], wires[j] = wires[j], wires[i] })
	wires = wires[:1+f.random.IntN(2)]
	time.AfterFunc(upTo(f.random, 10*time.Millisecond), func() { f.network.SetCut(true, wires...) })
	time.Sleep(3 * time.Millisecond)
	burst()
}
