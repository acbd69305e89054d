package slowness

import (
	"strings"
	"testing"
	"time"

	"holdfast/cluster/internal/degradation"
)

const ms = time.Millisecond

func TestDetector(t *testing.T) {
	rounds := strings.Repeat
	samples := map[rune]sample{'S': {took: 300 * ms, slow: true}, 'f': {took: ms}, '-': {}}
	for _, test := range []struct {
		name   string
		rounds string // a letter for each round: slow, fast, or without a sample
		want   map[int]change
	}{
		{"a fast resource", rounds("f", 200), nil},
		{"a hiccup of 5 s", "ff" + rounds("S", 10) + rounds("f", 100), nil},
		{"one slow write, and no further one", "S" + rounds("-", 200), nil},
		{"every other round is slow", rounds("Sf", 100), nil},
		{"a lasting fault begins once", rounds("S", 200), map[int]change{10: begun}},
		{"a fault with lucky rounds", rounds("SSSf", 50), map[int]change{13: begun}},
		{"rare writes add up", rounds("S---", 20), map[int]change{40: begun}},
		{"the end is announced after 30 s", rounds("S", 20) + rounds("f", 100), map[int]change{10: begun, 79: ended}},
		{"an episode ends without samples", rounds("S", 20) + rounds("-", 100) + "S", map[int]change{10: begun, 79: ended}},
		{"bursts are one episode", rounds(rounds("S", 15)+rounds("f", 30), 5), map[int]change{10: begun}},
		{"hiccups do not prolong an episode", rounds("S", 20) + rounds("fffffffffS", 10), map[int]change{10: begun, 79: ended}},
	} {
		var d detector
		now := time.Now()
		for i, letter := range test.rounds {
			now = now.Add(degradation.Round)
			if got := d.add(samples[letter], now); got != test.want[i] {
				t.Errorf("%s: round %d brings the change %d, want %d", test.name, i, got, test.want[i])
			}
		}
		if got := d.describe(now).Takes; len(test.want) > 0 && got != 300*ms {
			t.Errorf("%s: the slow samples took %v, want 300ms", test.name, got)
		}
	}
}

func TestSamples(t *testing.T) {
	entries := func(count int, took time.Duration) (w work) {
		for range count {
			w.add(took, 100)
		}
		return w
	}
	trips := func(a, b, usualA, usualB time.Duration) measurements {
		return measurements{trips: []time.Duration{a, b}, usualTrips: []time.Duration{usualA, usualB}, need: 1}
	}
	starved := trips(90*ms, 120*ms, ms, ms)
	starved.late, starved.noise, starved.write = 60*ms, 200*ms, 100*ms
	for _, test := range []struct {
		name string
		m    measurements
		want string
	}{
		{"an idle single node", measurements{}, ""},
		{"a hard disk", measurements{write: 15 * ms}, ""},
		{"a throttled disk", measurements{write: 300 * ms, commit: 600 * ms, work: entries(1, ms)}, "disk"},
		{"the followers' disks are slow", measurements{write: ms, commit: 300 * ms, work: entries(2, ms)}, ""},
		{"distant regions", trips(85*ms, 170*ms, 80*ms, 150*ms), ""},
		{"distant regions on a detour", trips(170*ms, 170*ms, 80*ms, 150*ms), "network"},
		{"always too far for the election timeout", trips(300*ms, 300*ms, 300*ms, 300*ms), "network"},
		{"one slow link", trips(ms, 100*ms, ms, ms), ""},
		{"the only near link is slow", trips(40*ms, 80*ms, ms, 80*ms), "network"},
		{"ten times the usual, but short", trips(10*ms, 10*ms, ms, ms), ""},
		{"no majority is connected", measurements{need: 1}, ""},
		{"a starved process blames nothing else", starved, "processor"},
		{"a busy keyspace without a queue", measurements{write: ms, commit: 4 * ms, work: entries(450, ms)}, ""},
		{"a flood", measurements{write: 2 * ms, commit: 90 * ms, work: entries(30, 10*ms)}, "processor"},
		{"a flood that queues before the log", measurements{commit: 12 * ms, pending: 400 * ms, work: entries(50, 3*ms)}, "processor"},
		{"huge values", measurements{write: 20 * ms, commit: 60 * ms, work: work{bytes: 20 << 20, total: ms}}, "processor"},
		{"huge values on a slow disk", measurements{write: 90 * ms, commit: 130 * ms, work: work{bytes: 20 << 20, total: ms}}, "disk"},
		{"writes wait for an election", measurements{pending: time.Second}, ""},
		{"an entry that outlasts the round", measurements{applying: time.Second}, "processor"},
		{"long scripts at a follower", measurements{work: entries(4, 100*ms)}, "processor"},
		{"a long script now and then", measurements{work: entries(1, 100*ms)}, ""},
	} {
		m := test.m
		m.length, m.electionTimeout = degradation.Round, 500*ms
		got := ""
		for name, s := range map[string]sample{"disk": m.disk(), "network": m.network(), "processor": m.processor()} {
			if s.slow {
				got += name
			}
		}
		if got != test.want {
			t.Errorf("%s: slow is %q, want %q", test.name, got, test.want)
		}
	}
}
