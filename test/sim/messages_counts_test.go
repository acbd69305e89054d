package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// countedScript counts its runs in a key, and returns that count with the receivers of a message to each argument.
const countedScript = `local results = {redis.call('INCR', KEYS[1])}
	for i = 2, #ARGV do results[i] = redis.call(ARGV[1], 'counted:' .. ARGV[i], KEYS[1] .. '/' .. results[1]) end
	return results`

// A script gets the same number of receivers as a plain PUBLISH, whoever subscribes where. It runs once and in its place in
// a pipeline or a transaction, although it is repeated for the counts while other clients write.
func TestScriptsCountReceivers(t *testing.T) {
	onStage(t, need.Seed(t), usualBuffer, nil, func(s *stage) {
		dice, venues := s.dice(7), slices.Sorted(maps.Keys(s.ips))
		for round := range 6 {
			for range 3 {
				c := s.venue(venues[dice.IntN(len(venues))]).dial()
				defer c.close()
				subscriptions := [][]string{{"SUBSCRIBE", "counted:a"}, {"SUBSCRIBE", "counted:b"}, {"SSUBSCRIBE", "counted:a"},
					{"PSUBSCRIBE", "counted:[ac]"}, {"PSUBSCRIBE", "counted:*"}}
				s.must(c, subscriptions[dice.IntN(len(subscriptions))]...)
			}
			var clients sync.WaitGroup
			for i := range 3 * len(venues) {
				own := rand.New(rand.NewPCG(dice.Uint64(), 0))
				clients.Go(func() { s.compareCounts(venues[i%len(venues)], fmt.Sprint("runs:", round, ":", i), own) })
			}
			clients.Wait()
		}
	})
}

// compareCounts sends a random pipeline or transaction of scripts and increments of a key at a venue.
func (s *stage) compareCounts(venue, key string, dice *rand.Rand) {
	c := s.venue(venue).dial()
	defer c.close()
	var commands [][]string
	var want []string
	for run := range 1 + dice.IntN(6) {
		command, reply := []string{"INCR", key}, fmt.Sprint(run+1)
		if dice.IntN(3) > 0 {
			verb := []string{"PUBLISH", "SPUBLISH"}[dice.IntN(2)]
			command = []string{"EVAL", countedScript, "1", key, verb}
			for range 1 + dice.IntN(3) {
				name := string(rune('a' + dice.IntN(4)))
				count, _ := c.do(verb, "counted:"+name, "plain")
				command, reply = append(command, name), reply+" "+count
			}
		}
		commands, want = append(commands, command), append(want, reply)
	}
	if dice.IntN(3) == 0 {
		commands = slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
		want = slices.Concat([]string{"OK"}, slices.Repeat([]string{"QUEUED"}, len(want)), want)
	}
	for _, command := range commands {
		c.AddWords(command...)
	}
	c.Flush()
	var got []string
	for range commands {
		reply, err := c.within(3 * deadline)
		if err != nil {
			reply = err.Error()
		}
		got = append(got, strings.NewReplacer("[", "", "]", "").Replace(reply))
	}
	if strings.Join(got, " ") != strings.Join(want, " ") {
		s.find("at %s, got %q, want %q", venue, got, want)
	}
}

// An attempt that lacks counts publishes nothing. Where a script cannot be given its counts, it fails and changes nothing.
func TestLimitsOfCounting(t *testing.T) {
	onStage(t, need.Seed(t), usualBuffer, nil, func(s *stage) {
		listener := s.venue("right").dial()
		defer listener.close()
		s.must(listener, "PSUBSCRIBE", "counted:*")
		for _, venue := range []string{"left", "left's"} {
			c := s.venue(venue).dial()
			defer c.close()
			wantError := func(text string, command ...string) {
				if reply, err := c.do(command...); err == nil || !strings.Contains(err.Error(), text) {
					s.find("at %s, got %q and %v, want an error with %q", venue, reply, err, text)
				}
			}
			wantError("differ in each attempt", "EVAL", "redis.call('INCR', 'n') return redis.call('PUBLISH', 'counted:' .. math.random(1e9), 'm')", "0")
			s.want(c, "OK", "WATCH", "w")
			s.want(c, "OK", "MULTI")
			s.want(c, "QUEUED", "EVAL", countedScript, "1", "n", "PUBLISH", "a")
			wantError("watches keys", "EXEC")
			s.want(c, "0", "EXISTS", "n")

			s.want(c, "3000", "EVAL", "local n = 0 for i = 1, 3000 do n = n + redis.call('PUBLISH', 'counted:' .. i, 'm') end return n", "0")
			for i := range 3000 {
				if got, err := listener.within(deadline); got != fmt.Sprint("pmessage counted:* counted:", i+1, " m") {
					s.find("message %d from %s: got %q, %v", i+1, venue, got, err)
					return
				}
			}
		}
	})
}

// A script gets its counts through an agent while the agent's node dies, and runs once.
func TestCountingThroughFailover(t *testing.T) {
	onStage(t, need.Seed(t), usualBuffer, []string{"leader"}, func(s *stage) {
		listener, c := s.venue("right").dial(), s.venue("leader's").dial()
		defer listener.close()
		defer c.close()
		s.must(listener, "SUBSCRIBE", "counted:a")
		kill := time.AfterFunc(time.Duration(s.dice(7).Int64N(int64(50*time.Millisecond))), func() { s.nodes["leader"].kill(false) })
		defer kill.Stop()
		for run := 1; run <= 50; run++ {
			if got, err := c.do("EVAL", countedScript, "1", "n", "PUBLISH", "a"); got != fmt.Sprint(run, " 1") {
				s.find("run %d: got %q, %v", run, got, err)
			}
			if got, err := listener.within(deadline); got != fmt.Sprint("message counted:a n/", run) {
				s.find("message %d: got %q, %v", run, got, err)
			}
			time.Sleep(time.Millisecond)
		}
	})
}

// A pipeline that publishes to many channels is counted once, and not once for each script.
func TestPipelineIsCountedOnce(t *testing.T) {
	onStage(t, need.Seed(t), usualBuffer, nil, func(s *stage) {
		c := s.venue("left's").dial()
		defer c.close()
		time.Sleep(time.Second)
		before := s.leader().node().Status().AppliedIndex
		var pipeline strings.Builder
		for i := range 200 {
			fmt.Fprint(&pipeline, "EVAL return(redis.call('PUBLISH',ARGV[1],'m')) 0 counted:", i, ";")
		}
		replies := c.pipeline(pipeline.String())
		entries := s.leader().node().Status().AppliedIndex - before
		if replies != strings.TrimSpace(strings.Repeat("0 ", 200)) || entries > 40 {
			s.find("%d entries for the replies %s", entries, replies)
		}
	})
}
