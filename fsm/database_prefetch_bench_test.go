//go:build unix

package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"holdfast/test/kit/paired"
)

// BenchmarkPrefetchElements applies entries of 50 commands for random collections, with and without the prefetching of their
// elements. Keys are prefetched on both sides.
func BenchmarkPrefetchElements(b *testing.B) {
	const pipeline, entries = 50, 40
	for _, test := range []struct {
		name           string
		keys, elements int
		add, remove    string
	}{
		{"short-lists", 200_000, 10, "LPUSH", "RPOP"},
		{"lists", 20_000, 200, "LPUSH", "RPOP"},
		{"lists-reversed", 20_000, 200, "RPUSH", "LPOP"},
		{"small-sets", 200_000, 10, "SADD", "SREM"},
		{"sets", 5_000, 500, "SADD", "SREM"},
	} {
		b.Run(test.name, func(b *testing.B) {
			m := New()
			m.Apply(1, AppendRegistration(nil, 1000, "n1", 1, 0))
			dice := rand.New(rand.NewPCG(1, 2))
			call := func(name string, key, elements int) Call {
				args := [][]byte{[]byte(name), fmt.Append(nil, "key:", key)}
				for range elements {
					args = append(args, fmt.Appendf(nil, "element:%012d", dice.IntN(2*test.elements)))
				}
				return Call{Args: args}
			}
			seq := uint64(0)
			// Each call gets a section of its own, so that Apply does not prefetch.
			entryOf := func(calls ...Call) []byte {
				var sections []Section
				lowWater := seq
				for _, c := range calls {
					seq++
					request := AppendRequest(nil, seq, Request{Calls: []Call{c}})
					sections = append(sections, Section{Incarnation: 1, LowWater: lowWater, Count: 1, Requests: request})
				}
				return Stamp(AppendEntry(nil, 1000, 1, sections), LatestVersion)
			}
			apply := func(entry []byte) {
				for _, result := range m.Apply(m.Index()+1, entry) {
					if result.Reply.IsError() {
						b.Fatalf("%s", result.Reply)
					}
				}
			}
			for key := range test.keys {
				apply(entryOf(call(test.add, key, test.elements)))
			}
			runtime.GC()
			arguments := map[string]int{test.add: 1, "SREM": 1}
			paired.Compare(b, entries*pipeline, func(tuned bool) func() {
				var calls [entries][]Call
				var encoded [entries][]byte
				for i := range entries {
					name := []string{test.add, test.remove}[i%2]
					for range pipeline {
						calls[i] = append(calls[i], call(name, dice.IntN(test.keys), arguments[name]))
					}
					encoded[i] = entryOf(calls[i]...)
				}
				return func() {
					for i := range entries {
						m.prefetch(calls[i], tuned)
						apply(encoded[i])
					}
				}
			})
		})
	}
}
