package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// BenchmarkKeyspaces applies entries of 50 SETs, and reads pipelines of 50 GETs, of random keys. The more
// keys there are, the more of the time is spent waiting for memory.
func BenchmarkKeyspaces(b *testing.B) {
	const pipeline = 50
	value := []byte(strings.Repeat("x", 300))
	for _, keys := range []int{1_000, 10_000, 100_000, 1_000_000} {
		m := New()
		m.Apply(1, AppendRegistration(nil, 1000, "n1", 1, 0))
		seq := uint64(0)
		var requests, entry []byte
		set := func(key func(i int) int) time.Duration {
			requests = requests[:0]
			for i := range pipeline {
				seq++
				call := Call{Args: [][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%012d", key(i)), value}}
				requests = AppendRequest(requests, seq, Request{Calls: []Call{call}})
			}
			entry = Stamp(AppendEntry(entry[:0], 1000, 1, []Section{{Incarnation: 1, LowWater: seq - pipeline, Count: pipeline, Requests: requests}}), LatestVersion)
			start := time.Now()
			m.Apply(m.Index()+1, entry)
			return time.Since(start)
		}
		for first := 0; first < keys; first += pipeline {
			set(func(i int) int { return first + i })
		}
		r := rand.New(rand.NewPCG(1, 2))
		random := func(int) int { return r.IntN(keys) }
		calls := make([]Call, pipeline)
		get := func() time.Duration {
			for i := range calls {
				calls[i].Args = [][]byte{[]byte("GET"), fmt.Appendf(nil, "key:%012d", random(i))}
			}
			start := time.Now()
			m.Read(1000, 1, calls)
			return time.Since(start)
		}
		for name, run := range map[string]func() time.Duration{"SET": func() time.Duration { return set(random) }, "GET": get} {
			b.Run(fmt.Sprintf("%s/%d", name, keys), func(b *testing.B) {
				times := make([]time.Duration, b.N)
				for i := range times {
					times[i] = run()
				}
				slices.Sort(times) // the median is right on a busy machine, too
				b.ReportMetric(float64(times[len(times)/2].Nanoseconds())/pipeline, "ns/command")
				b.ReportMetric(0, "ns/op") // includes the preparation
			})
		}
	}
}

// BenchmarkApply applies entries of 100 writes to existing keys.
func BenchmarkApply(b *testing.B) {
	session := strings.Repeat("x", 300)
	for _, test := range []struct {
		name, prepare string
		elements      int
		line          func(i int) []string
	}{
		{"SET EX", "", 0, func(i int) []string {
			return []string{"SET", fmt.Sprintf("key%05d", i%10000), session, "EX", fmt.Sprint(100 + i%50)}
		}},
		{"INCR", "", 0, func(i int) []string { return []string{"INCR", fmt.Sprintf("key%05d", i%10000)} }},
		{"EXPIRE", "", 0, func(i int) []string {
			return []string{"EXPIRE", fmt.Sprintf("key%05d", i%10000), fmt.Sprint(100 + i%50)}
		}},
		{"HSET small", "", 0, func(i int) []string {
			return []string{"HSET", fmt.Sprintf("hash%05d", i%1000), fmt.Sprint("field", i%10), fmt.Sprintf("value%020d", i)}
		}},
		{"HSET large", "HSET", 100_000, func(i int) []string { return []string{"HSET", "big", fmt.Sprint(i * 7919 % 100_000), "v"} }},
		{"ZADD small", "", 0, func(i int) []string {
			return []string{"ZADD", fmt.Sprintf("zset%05d", i%1000), fmt.Sprint(i % 1000), fmt.Sprint("member", i%20)}
		}},
		{"ZADD large", "ZADD", 100_000, func(i int) []string {
			return []string{"ZADD", "big", fmt.Sprint(i % 1000), fmt.Sprint(i * 7919 % 100_000)}
		}},
		{"SADD large", "SADD", 100_000, func(i int) []string { return []string{"SADD", "big", fmt.Sprint("new", i%100_000)} }},
		{"SADD SREM many", "", 0, func(i int) []string {
			mixed := hashOf(fmt.Append(nil, i))
			return []string{[]string{"SADD", "SREM"}[i%2], fmt.Sprint("set", mixed%1000), fmt.Sprint("member", mixed>>32%1000)}
		}},
		{"RPUSH RPOP short", "RPUSH", 1_000, func(i int) []string { return [][]string{{"RPUSH", "big", "job"}, {"RPOP", "big"}}[i%2] }},
		{"LPUSH RPOP 1000", "RPUSH", 1_000, func(i int) []string { return [][]string{{"LPUSH", "big", session}, {"RPOP", "big"}}[i%2] }},
		{"LPUSH RPOP 100000", "RPUSH", 100_000, func(i int) []string { return [][]string{{"LPUSH", "big", session}, {"RPOP", "big"}}[i%2] }},
		{"SETBIT 1 MB", "SETBIT", 1, func(i int) []string { return []string{"SETBIT", "big", fmt.Sprint(i * 7919 % 8_000_000), "1"} }},
	} {
		b.Run(strings.ReplaceAll(test.name, " ", "-"), func(b *testing.B) {
			m := New()
			m.Apply(1, AppendRegistration(nil, 1000, "n1", 1, 0))
			index, seq := uint64(1), uint64(0)
			apply := func(lines [][]string) {
				var requests []byte
				for _, line := range lines {
					seq++
					call := Call{}
					for _, word := range line {
						call.Args = append(call.Args, []byte(word))
					}
					requests = AppendRequest(requests, seq, Request{Calls: []Call{call}})
				}
				index++
				entry := Stamp(AppendEntry(nil, 1000, 1, []Section{{Incarnation: 1, LowWater: seq - uint64(len(lines)), Count: len(lines), Requests: requests}}), LatestVersion)
				b.StartTimer()
				results := m.Apply(index, entry)
				b.StopTimer()
				if reply := results[0].Reply; reply.IsError() {
					b.Fatalf("%s", reply)
				}
			}
			b.StopTimer()
			for i := 0; i < test.elements; i += 1000 {
				line := []string{test.prepare, "big"}
				for k := i; k < i+min(1000, test.elements); k++ {
					switch test.prepare {
					case "HSET", "ZADD":
						line = append(line, fmt.Sprint(k), fmt.Sprint(k))
					case "SETBIT":
						line = append(line, "8000000", "1")
					default:
						line = append(line, fmt.Sprint("m", k))
					}
				}
				apply([][]string{line})
			}
			b.ReportAllocs()
			b.ResetTimer()
			b.StopTimer()
			for i := 0; i < b.N; i += 100 {
				lines := make([][]string, 100)
				for k := range lines {
					lines[k] = test.line(i + k)
				}
				apply(lines)
			}
		})
	}
}

// BenchmarkGroupLength looks at groups of 64 GETs of random keys out of a million. They wait for memory.
func BenchmarkGroupLength(b *testing.B) {
	const keys = 1_000_000
	m := New()
	m.Apply(1, AppendRegistration(nil, 1000, "n1", 1, 0))
	session := []byte(strings.Repeat("x", 300))
	key := func(i int) []byte { return fmt.Appendf(nil, "session:%07d", i%keys) }
	for i := 0; i < keys; i += 1000 {
		line := [][]byte{[]byte("MSET")}
		for k := i; k < i+1000; k++ {
			line = append(line, key(k), session)
		}
		requests := AppendRequest(nil, uint64(i/1000+1), Request{Calls: []Call{{Args: line}}})
		m.Apply(uint64(i/1000+2), Stamp(AppendEntry(nil, 1000, 1, []Section{{Incarnation: 1, Count: 1, Requests: requests}}), LatestVersion))
	}
	groups := make([][]Request, 1000)
	for i := range groups {
		for k := range 64 {
			groups[i] = append(groups[i], Request{Read: true, Calls: []Call{{Args: [][]byte{[]byte("GET"), key((i*64 + k) * 7919)}}}})
		}
	}
	i := 0
	for b.Loop() {
		if n, _ := m.GroupLength(groups[i%len(groups)], 1<<20, true); n != 64 {
			b.Fatal(n)
		}
		i++
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/64, "ns/command")
}
