package fleet

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"holdfast/cluster/status"
)

func TestAgentsThatNeedAttentionComeFirst(t *testing.T) {
	var agents []Row
	for i := range 5000 {
		for _, user := range []string{"agent", "shop"} {
			a := Row{Host: "10.0.0.1", User: user, Connections: 1, Name: fmt.Sprintf("web%04d", i), Release: "0.6.0", State: status.AgentUp}
			switch i {
			case 1000:
				a.State, a.Release = status.AgentGone, ""
			case 2000:
				a.Release = ""
			case 3000:
				a.State = status.AgentSilent
			case 4500:
				a.State = status.AgentNotReady
			case 4000:
				a.State = status.AgentFull
			}
			agents = append(agents, a)
		}
	}
	f := Of([]Node{
		{ID: "n1", Release: "0.6.0", Answers: true, Rows: agents},
		{ID: "n2", Release: "0.5.0", Answers: true, Rows: []Row{{Host: "10.0.0.2", User: "shop"}}},
		{ID: "n3", Release: "0.6.0", Rows: agents[:2]}, // its agents have failed over
	})
	if want := map[string]int{"n1": 4997, "n2": 1}; !maps.Equal(f.Serving, want) || !slices.Equal(f.Unanswered, []string{"n3"}) {
		t.Errorf("%v serve, and %v do not answer, want %v and n3", f.Serving, f.Unanswered, want)
	}
	var names []string
	for _, a := range f.Agents[:7] {
		names = append(names, a.Name)
	}
	if want := []string{"web4500", "web4000", "web3000", "web2000", "web1000", "", "web0000"}; !slices.Equal(names, want) {
		t.Errorf("the list begins with %q, want %q", names, want)
	}
	if want := map[string]int{"up": 4996, "not-ready": 1, "full": 1, "silent": 1, "gone": 1, "unknown": 1, "otherRelease": 1}; !maps.Equal(f.Counts, want) {
		t.Errorf("the counts are %v, want %v", f.Counts, want)
	}
	if a := f.Agents[0]; a.Connections != 2 || !slices.Equal(a.Users, []string{"agent", "shop"}) {
		t.Errorf("the first agent is %+v", a)
	}
}
