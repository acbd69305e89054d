package console

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"holdfast/cluster/status"
)

func TestAgentsThatNeedAttentionComeFirst(t *testing.T) {
	var agents []agent
	for i := range 5000 {
		for _, user := range []string{"agent", "shop"} {
			a := agent{Host: "10.0.0.1", User: user, Connections: 1, Name: fmt.Sprintf("web%04d", i), Release: "0.6.0", State: status.AgentUp}
			switch i {
			case 1000:
				a.State, a.Release = status.AgentGone, ""
			case 2000:
				a.Release = ""
			case 3000:
				a.State = status.AgentSilent
			case 4000:
				a.State = status.AgentFull
			}
			agents = append(agents, a)
		}
	}
	f := fleetOf(map[string]report{
		"n1": {ID: "n1", Version: "0.6.0", Agents: agents},
		"n2": {ID: "n2", Version: "0.5.0", Agents: []agent{{Host: "10.0.0.2", User: "shop"}}},
		"n3": {ID: "n3", Version: "0.6.0", Agents: agents[:2], stale: true}, // its agents have failed over
	})
	var names []string
	for _, a := range f.agents[:6] {
		names = append(names, a.Name)
	}
	if want := []string{"web4000", "web3000", "web2000", "web1000", "", "web0000"}; !slices.Equal(names, want) {
		t.Errorf("the list begins with %q, want %q", names, want)
	}
	if want := map[string]int{"up": 4997, "full": 1, "silent": 1, "gone": 1, "unknown": 1, "otherRelease": 1}; !maps.Equal(f.counts, want) {
		t.Errorf("the counts are %v, want %v", f.counts, want)
	}
	if a := f.agents[0]; a.Connections != 2 || !slices.Equal(a.Users, []string{"agent", "shop"}) {
		t.Errorf("the first agent is %+v", a)
	}
}
