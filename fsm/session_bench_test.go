package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// BenchmarkSessions runs the commands of a page view in entries of 100, on sessions of Express under several policies.
func BenchmarkSessions(b *testing.B) {
	const sessions, batch = 200_000, 100
	key := func(i int) string { return fmt.Sprintf("sess:%032d", i) }
	value := func(i int) string {
		return fmt.Sprintf(`{"cookie":{"httpOnly":true,"path":"/"},"data":"%0200d","passport":{"user":"%d"}}`, rand.Int(), i/10)
	}
	const preset = " USER @json.passport.user FENCE 10m"
	for _, test := range []struct{ name, policy string }{
		{"none", "sess: EVICT normal"}, {"elsewhere", "other:" + preset}, {"preset", "sess:" + preset}, {"limits", "sess:" + preset + " LIFETIME 12h IDLE 30m"},
		{"anonymous", "sess:" + preset + " ANONYMOUS unread"},
	} {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		m := conversation.NewMachine()
		m.Run(0, strings.Fields("POLICY SET "+test.policy))
		for i := range sessions {
			m.Run(0, []string{"SET", key(i), value(i), "EX", "86400"})
		}
		m.Run(0, []string{"SET", "sess:guest", "{}"}) // without any unread session, reads would skip the index
		runtime.GC()
		runtime.ReadMemStats(&after)
		for _, command := range []string{"GET", "EXPIRE", "SET"} {
			b.Run(test.name+"/"+command, func(b *testing.B) {
				for done := 0; done < b.N; done += batch {
					b.StopTimer()
					r := fsm.Request{Multi: true}
					for range batch {
						i := rand.IntN(sessions)
						args := map[string][]string{"GET": {"GET", key(i)}, "EXPIRE": {"EXPIRE", key(i), "86400"}, "SET": {"SET", key(i), value(i), "EX", "86400"}}[command]
						r.Calls = append(r.Calls, callOf(0, args...).Calls...)
					}
					m.Clock++
					if b.StartTimer(); command == "GET" {
						if m.CountsReads() {
							m.Unseen(m.Clock, r.Calls, false)
						}
						m.Read(m.Clock, 0, r.Calls)
					} else {
						m.Write(r)
					}
				}
				b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/sessions, "heap-B/session")
			})
		}
	}
}
