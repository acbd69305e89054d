//go:build long

package clients

import (
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// A client with a cache of its own never reads a session that it has just deleted or overwritten: at the leader, at a follower
// and through an agent.
func TestCachesAfterOwnWrites(t *testing.T) {
	all := libraries(t, "cached")
	s := atAgent(t)
	leader, err := s.Leader()
	if err != nil {
		t.Fatal(err)
	}
	for place, server := range map[string]*harness.Node{"leader": leader, "follower": s.Others(leader)[0], "agent": s.agent} {
		for _, l := range all {
			t.Run(l.name+" at the "+place, func(t *testing.T) {
				const tries = 500
				before := suite.Reads(t, s.Cluster)
				if stale := staleReads(t, l.connect(t, "cached", server.Addr), l.name+place, tries); stale > 0 {
					t.Errorf("read the old session in %d of %d tries", stale, tries)
				}
				if asked := suite.Reads(t, s.Cluster) - before; asked >= 3*tries {
					t.Errorf("the nodes got all %d reads, so the client has no cache", asked)
				}
			})
		}
	}
}

// staleReads writes a session and reads it twice, then deletes or overwrites it, and reads it again. It returns how often that last
// read was stale.
func staleReads(t *testing.T, c client, prefix string, tries int) (stale int) {
	t.Helper()
	for i := range tries {
		key := prefix + strconv.Itoa(i)
		change, want := "del "+key, ""
		if i%2 == 1 {
			change, want = "set "+key+" grace", "grace"
		}
		got, err := c("set "+key+" ada", "get "+key, "get "+key, change, "get "+key)
		if err != nil {
			t.Fatal(err)
		}
		if got != want {
			stale++
		}
	}
	return stale
}
