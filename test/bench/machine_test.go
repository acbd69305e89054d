//go:build long

package main

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/fsm/session/preset"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/conversation"
)

// These benchmarks run the state machine alone. They are here because package fsm may not import the generator of sessions.

const machineSessions = 1_000_000

// BenchmarkSessions runs the commands of page views in entries of 100 pages, under several policies.
func BenchmarkSessions(b *testing.B) {
	for _, test := range []struct {
		name     string
		kind     sessions.Kind
		policies []string
	}{
		{"none", sessions.Express, []string{"EVICT", "normal"}},
		{"express", sessions.Express, append(presetPolicies(b, sessions.Express), "SHAPE", "[A-Za-z0-9_,-]{32}")},
		{"limits", sessions.Express, append(presetPolicies(b, sessions.Express), "LIFETIME", "12h", "IDLE", "30m")},
		{"anonymous", sessions.Express, append(presetPolicies(b, sessions.Express), "ANONYMOUS", "unread")},
		{"laravel", sessions.Laravel, presetPolicies(b, sessions.Laravel)},
		{"spring", sessions.Spring, presetPolicies(b, sessions.Spring)},
	} {
		b.Run(test.name, func(b *testing.B) {
			s := capacitySite(test.kind, options{sessions: machineSessions})
			empty := liveHeap()
			m := filledMachine(b, s, test.policies)
			m.Run(0, []string{"SET", s.kind.Prefix() + "guest", "{}"}) // without any unread session, reads would skip the index
			b.Logf("%d bytes of heap for each session", (liveHeap()-empty)/s.count)
			b.Run("read", func(b *testing.B) {
				inEntries(b, m, s, func(i int) [][]string { return [][]string{s.kind.Read(i)} }, func(r fsm.Request) {
					if m.CountsReads() {
						m.Unseen(m.Clock, r.Calls, false)(func([]fsm.Request) bool { return true })
					}
					m.Read(m.Clock, 0, r.Calls)
				})
			})
			write := func(r fsm.Request) { m.Write(r) }
			b.Run("extend", func(b *testing.B) {
				inEntries(b, m, s, func(i int) [][]string { return [][]string{{"EXPIRE", s.key(i), ttlSeconds}} }, write)
			})
			b.Run("save", func(b *testing.B) {
				inEntries(b, m, s, func(i int) [][]string { return s.kind.Save(i, anyVersion()) }, write)
			})
		})
	}
}

// BenchmarkFlushDuringRevoke measures how long a flush stops all clients while it fences the sessions that a revoke has left.
func BenchmarkFlushDuringRevoke(b *testing.B) {
	for range b.N {
		b.StopTimer()
		m := filledMachine(b, expressSite(machineSessions), presetPolicies(b, sessions.Express))
		mustSucceed(b, m.Run(0, strings.Fields("SESSION REVOKEALL JOB 0")))
		b.StartTimer()
		mustSucceed(b, m.Run(0, []string{"FLUSHDB"}))
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*machineSessions), "ns/session")
}

// presetPolicies returns what POLICY PRESET stands for, which only a connection understands.
func presetPolicies(b *testing.B, kind sessions.Kind) []string {
	p, _ := preset.Lookup(kind.String())
	policies, err := p.MarkedPolicies("", int(fsm.LatestVersion))
	if err != nil {
		b.Fatal(err)
	}
	return policies
}

func filledMachine(b *testing.B, s site, policies []string) *conversation.Machine {
	m := conversation.NewMachine()
	m.Clock += fsm.Millis(sessions.TTL.Milliseconds()) * 365 // past the marks in the generated sessions
	mustSucceed(b, m.Run(0, slices.Concat([]string{"POLICY", "SET", s.kind.Prefix()}, policies)))
	for i := range s.count {
		for _, command := range s.kind.Create(i) {
			mustSucceed(b, m.Run(0, command))
		}
	}
	return m
}

// inEntries times run with the commands of b.N pages, each for a random session.
func inEntries(b *testing.B, m *conversation.Machine, s site, page func(i int) [][]string, run func(fsm.Request)) {
	const pages = 100
	for done := 0; done < b.N; done += pages {
		b.StopTimer()
		r := fsm.Request{Multi: true}
		for range pages {
			for _, command := range page(rand.IntN(s.count)) {
				var call fsm.Call
				for _, arg := range command {
					call.Args = append(call.Args, []byte(arg))
				}
				r.Calls = append(r.Calls, call)
			}
		}
		m.Clock++
		b.StartTimer()
		run(r)
	}
}

func mustSucceed(b *testing.B, reply fsm.Reply) {
	if reply.IsError() {
		b.Fatalf("%s", reply)
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}
