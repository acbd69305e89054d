package compat

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
	"holdfast/test/kit/wait"
)

var (
	trackingRounds = flag.Int("tracking-rounds", need.Count(1, 40), "how many rounds compare invalidations with redis-server, at each kind of server")
	trackingSeed   = flag.Uint64("tracking-seed", 0, "the seed to begin with; 0 chooses one")
)

const trackingSteps = 200 // of a round

// After each random step, every connection has heard all that its twin at redis-server has heard. It may hear more only for
// one of the reasons that the manual lists.
func TestTrackingDifferential(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	c := suite.Start(t)
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	followers := c.Others(leader)
	redis := suite.StartRedis(t, "--hz", "500")
	servers := map[string]*harness.Node{"leader": leader, "follower": followers[0], "agent": suite.StartAgent(t, c, 1)}
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		t.Run(name, func(t *testing.T) {
			counts := map[string]int{}
			first := cmp.Or(*trackingSeed, need.Seed(t))
			for seed := first; seed < first+uint64(*trackingRounds); seed++ {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					r := &trackingRound{t: t, seed: seed, counts: counts}
					r.ours = newTrackingSide(t, servers[name].Addr, followers[1].Addr)
					r.redis = newTrackingSide(t, redis.Addr, redis.Addr)
					r.run()
				})
			}
			for _, reason := range slices.Sorted(maps.Keys(counts)) {
				t.Logf("%6d invalidations: %s", counts[reason], reason)
			}
			if counts[afterFlush] >= counts[asInRedis] {
				need.TooSlow(t, "most invalidations are not those of Redis")
			}
		})
	}
}

// The connections of a side, by index.
const (
	trackers = 4                  // the first ones run commands and track keys
	targets  = 2                  // the next ones only receive redirected invalidations
	observer = trackers + targets // hears of all changes
	stranger = observer + 1       // tracks nothing, and is connected to another node
)

// trackingSide has the connections to Holdfast, or those to Redis.
type trackingSide struct {
	t        *testing.T
	address  string
	conns    []*hearingConn
	barriers int
	flushed  bool // the observer has heard of all keys
}

func newTrackingSide(t *testing.T, address, elsewhere string) *trackingSide {
	s := &trackingSide{t: t, address: address}
	for range stranger {
		s.conns = append(s.conns, dialHearing(t, address))
	}
	s.conns = append(s.conns, dialHearing(t, elsewhere))
	t.Cleanup(func() {
		for _, c := range s.conns {
			c.Close()
		}
	})
	s.conns[observer].do("FLUSHALL; FUNCTION FLUSH; HELLO 3; CLIENT TRACKING ON BCAST")
	return s
}

// collect returns what each connection has heard of all changes so far. Changes are reported in order, so it waits for one more.
func (s *trackingSide) collect() (heard []map[string]bool) {
	w := s.conns[observer]
	s.barriers++
	barrier := fmt.Sprint("barrier", s.barriers)
	w.do("SET " + barrier + " 1; DEL " + barrier)
	s.awaitChange(barrier)
	for _, c := range s.conns {
		c.send(pipelineOf("PING"))
	}
	for _, c := range s.conns {
		c.reply()
		delete(c.heard, barrier)
		heard = append(heard, c.heard)
		c.heard = map[string]bool{}
	}
	s.flushed = s.flushed || heard[observer][allKeys]
	return heard
}

func (s *trackingSide) awaitChange(key string) {
	w := s.conns[observer]
	wait.Until(s.t, "the invalidation of "+key, func() bool {
		w.do("PING")
		return w.heard[key]
	})
}

type trackingRound struct {
	*random.Source
	t           *testing.T
	seed        uint64
	ours, redis *trackingSide
	history     []string
	recent      []string // the keys of the last commands
	exemptions  [stranger + 1]exemptions
	counts      map[string]int // of invalidations, by reason
}

func (r *trackingRound) run() {
	// SPOP would leave different sets, and XSETID different tracked keys. Scripts and functions have to stay loaded.
	r.Source = random.New(r.seed, append(withoutPeer(), "spop", "xsetid", "script|flush", "function|flush", "function|restore")...)
	for who := range r.exemptions {
		r.exemptions[who] = exemptions{now: map[string]string{}, tracked: map[string]string{}}
	}
	r.loadScripts()
	for who := trackers; who < observer; who++ {
		r.listen(who)
	}
	for who := range trackers {
		r.restart(who)
	}
	for range trackingSteps {
		r.compare()
		r.step()
	}
	r.compare()
}

// both does the same on each side.
func (r *trackingRound) both(what string, do func(*trackingSide)) {
	r.history = append(r.history, what)
	do(r.ours)
	do(r.redis)
}

// send has a connection run a pipeline. The argument of REDIRECT is the index of a connection.
func (r *trackingRound) send(who int, commands [][]string) {
	r.both(fmt.Sprintf("%d: %.80q", who, commands), func(s *trackingSide) {
		own := slices.Clone(commands)
		for i, args := range own {
			if at := slices.Index(args, "REDIRECT") + 1; at > 0 {
				own[i] = slices.Clone(args)
				own[i][at] = s.conns[args[at][0]-'0'].id
			}
		}
		s.conns[who].run(own)
	})
	r.exempt(who, commands)
}

func (r *trackingRound) compare() {
	got, want := r.ours.collect(), r.redis.collect()
	for who := range want {
		for key := range want[who] {
			switch {
			case got[who][key]:
				r.counts[asInRedis]++
			case !got[who][allKeys] || key == brokenRedirect:
				r.t.Fatalf("%s\n-tracking-seed %d: connection %d has not heard of %q, only of %v", strings.Join(r.history, "\n"), r.seed, who, key, got[who])
			}
		}
		for key := range got[who] {
			if want[who][key] {
				continue
			}
			reason := r.reasonFor(who, key)
			if reason == "" {
				r.t.Fatalf("%s\n-tracking-seed %d: connection %d has heard of %q without a reason", strings.Join(r.history, "\n"), r.seed, who, key)
			}
			r.counts[reason]++
		}
	}
	for who := range r.exemptions {
		r.exemptions[who].endStep(got[observer])
	}
	if r.ours.flushed { // unlike Redis, also at SWAPDB or if it lags
		r.forgetReads()
	}
}

// forgetReads makes both sides forget who has read what, by flushing an empty database.
func (r *trackingRound) forgetReads() {
	r.both("all reads are forgotten", func(s *trackingSide) {
		s.conns[observer].do("SELECT 9; FLUSHDB; SELECT 0")
		s.collect()
		s.flushed = false
	})
}
