package fsm

import (
	"slices"
	"testing"
)

// Whatever fills an entry, the requests ahead of the first deferred one have a FullLoad together. The leader relies on
// that to find the senders that must go last.
func TestDeferralFollowsFullLoad(t *testing.T) {
	for name, request := range map[string]Request{
		"work":                    requestOf("BITCOUNT|long"),
		"a script":                requestOf("EVAL|for i=1,1e6 do end|0"),
		"replies to reads":        requestOf("GET|long"),
		"replies to transactions": {Multi: true, Calls: requestOf("GET|long").Calls},
	} {
		m := newVersioned(LatestVersion)
		m.do("CONFIG|SET|maxmemory|32000000;SETRANGE|long|600000|x")
		results := m.together(slices.Repeat([]Request{request}, 50)...)
		ran := slices.IndexFunc(results, func(r Result) bool { return r.Fate == FateDeferred })
		load := 0
		for _, r := range results[:max(ran, 0)] {
			load += r.Load
		}
		if load < FullLoad || results[0].Load >= FullLoad {
			t.Errorf("%s: %d requests ran with the load %d, and the first with %d; a full entry has %d", name, ran, load, results[0].Load, FullLoad)
		}
	}
}
