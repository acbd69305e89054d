package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// BenchmarkAppliedPolicies compares the commands of Express with and without the policies of holdfast sessions detect --apply. Its
// few sessions stay in the processor's caches, so that memory hides no cost. A due read is one whose session was last used so long
// ago that the use is noted.
func BenchmarkAppliedPolicies(b *testing.B) {
	const sessions, batch = 1000, 100
	login := `{"cookie":{"originalMaxAge":86400000,"secure":true,"httpOnly":true,"path":"/"},"csrf":"` + strings.Repeat("x", 150) + `","passport":{"user":"4711"}}`
	for _, policy := range []string{"EVICT normal", "USER @json.passport.user SHAPE [A-Za-z0-9_,-]{32} FENCE 10m MARK login"} {
		m := conversation.NewMachine()
		m.Run(0, strings.Fields("POLICY SET sess: "+policy))
		var reads, saves, unmarked []fsm.Call
		for i := range sessions {
			key := fmt.Sprintf("sess:%032d", i)
			m.Run(0, []string{"SET", key, login})
			stored, _ := m.Do([]string{"GET", key})
			reads = append(reads, callOf(0, "GET", key).Calls...)
			saves = append(saves, callOf(0, "SET", key, stored.Text, "EX", "86400").Calls...)
			unmarked = append(unmarked, callOf(0, "SET", key, login, "EX", "86400").Calls...)
		}
		run := func(name string, calls []fsm.Call, do func([]fsm.Call)) {
			b.Run(strings.Fields(policy)[0]+"/"+name, func(b *testing.B) {
				for done := 0; done < b.N; done += batch {
					do(calls[done%sessions:][:batch])
				}
			})
		}
		read := func(calls []fsm.Call) { m.Read(m.Clock, 0, calls) }
		write := func(calls []fsm.Call) { m.Write(fsm.Request{Multi: true, Calls: calls}) }
		run("read", reads, read)
		m.Clock += minute
		run("due read", reads, read)
		run("save", saves, write)
		run("save without the mark", unmarked, write)
	}
}
