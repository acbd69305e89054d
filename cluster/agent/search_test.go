package agent

import (
	"testing"
	"time"
)

// An agent takes the leader, in whichever order it asks, and a follower if the leader cannot be reached.
func TestSearchPrefersLeader(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{cluster: "A"}, "a:1", "b:1")
		w.start(&process{cluster: "A", leads: true}, "c:1")
		var agents []*Agent
		for range 10 {
			agents = append(agents, w.open(t, "a:1", "b:1", "c:1"))
		}
		for _, leaderUp := range []bool{true, false} {
			time.Sleep(2 * time.Second)
			for _, a := range agents {
				if n, _ := a.nodes.state(); n == nil || (n.address == "c:1") != leaderUp && !(w.old && leaderUp) {
					t.Fatalf("leader up: %v; the agent uses %+v", leaderUp, n)
				}
			}
			w.start(nil, "c:1")
		}
	})
}
