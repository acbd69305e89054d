package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func causes(f *Facts) (all []Cause) {
	for _, finding := range f.Judge().Findings {
		all = append(all, finding.Cause)
	}
	return all
}

func TestAgentFindings(t *testing.T) {
	for _, test := range []struct {
		agent Agent
		want  []Cause
		hints int
	}{
		{Agent{Release: "1"}, nil, 0},
		{Agent{Release: "1", Refused: 3}, []Cause{AgentFull}, 0},
		{Agent{Release: "1", Silent: true}, []Cause{AgentSilent}, 0},
		{Agent{Release: "1", NotReady: true, Reason: "its writes fail"}, []Cause{AgentNotReady}, 0},
		{Agent{Release: "1", Unknown: true, Reason: "too few nodes answer"}, nil, 1},
		{Agent{Release: "0", Gone: true}, nil, 1},
		{Agent{Release: "2"}, nil, 1},
		{Agent{Release: "", Silent: true}, []Cause{AgentSilent}, 1},
	} {
		f := well(3)
		test.agent.Host = "app7"
		f.Members[1].Agents = SummarizeAgents([]Agent{{Host: "app1", Release: "1"}, test.agent}, "1")
		if level := f.Judge().Level; level == Critical {
			t.Errorf("%+v: one agent makes the cluster's health critical", test.agent)
		}
		texts := f.AgentHints()
		if got := causes(f); !slices.Equal(got, test.want) || len(texts) != test.hints {
			t.Errorf("%+v: got %v and the hints %q, want %v and %d hints", test.agent, got, texts, test.want, test.hints)
		}
		for _, finding := range f.Judge().Findings {
			texts = append(texts, finding.Summary)
		}
		for _, text := range texts {
			if !strings.Contains(text, "app7") || strings.Contains(text, "app1") {
				t.Errorf("%+v: %q names the wrong host", test.agent, text)
			}
		}
	}
}

func TestMaxClientsFinding(t *testing.T) {
	f := well(3)
	f.Members[2].RefusedClients = 1
	if got := f.Judge().Findings; len(got) != 1 || got[0].Cause != MaxClientsReached || got[0].Node != "c" || got[0].Level != Warning {
		t.Errorf("got %+v, want a warning about c", got)
	}
}

// The test write succeeds at a node that keeps its clients waiting.
func TestNodeThatServesNoClient(t *testing.T) {
	for want, report := range map[Cause]func(*Report){
		WriteFailed:       func(r *Report) { r.Paused = true },
		MaxClientsReached: func(r *Report) { r.CannotAccept = true },
	} {
		f := well(3)
		report(&f.Members[2].Report)
		if got := f.Judge().Findings; len(got) != 1 || got[0].Cause != want || got[0].Node != "c" {
			t.Errorf("got %+v, want %s at c", got, want)
		}
	}
}

// Thousands of agents with one trouble are one finding, which gives the reason and a remedy.
func TestUnreadyAgentsAreGroupedByReason(t *testing.T) {
	f := well(3)
	for i := range f.Members {
		var agents []Agent
		for n := range 2000 {
			reason := fmt.Sprint("reason ", n%2)
			agents = append(agents, Agent{Host: fmt.Sprint("app", i, "-", n), Release: "1", NotReady: true, Reason: reason, Remedy: "Fix " + reason})
		}
		f.Members[i].Agents = SummarizeAgents(agents, "1")
	}
	got := f.Judge().Findings
	if len(got) != 2 || !strings.HasPrefix(got[0].Summary, "3000 agents, on app0-0, ") || len(got[0].Summary) > 300 ||
		!strings.Contains(got[0].Summary, "reason 0") || !strings.Contains(got[1].Remedy, "Fix reason 1") {
		t.Errorf("got %+v", got)
	}
}

// Every agent of a large fleet has a long name, its own release and a problem.
func TestAgentSummariesStaySmall(t *testing.T) {
	const each = 5001
	f := well(3)
	for i := range f.Members {
		var agents []Agent
		for n := range each {
			name := fmt.Sprintf("%d-%098d", i, n)
			agents = append(agents, Agent{Host: name, Release: name, Refused: 1, Silent: n%3 == 1, Gone: n%3 == 2})
		}
		f.Members[i].Agents = SummarizeAgents(agents, "1")
		if report, _ := json.Marshal(f.Members[i].Report); len(report) > 6000 {
			t.Errorf("a report has %d bytes", len(report))
		}
	}
	fleet := f.fleet()
	differ := 0
	for _, group := range fleet.Releases {
		differ += group.Count
	}
	if fleet.Full.Count != each || fleet.Silent.Count != each || fleet.Gone.Count != each || differ != 2*each || !fleet.Full.More {
		t.Errorf("the counts are wrong: %+v", fleet)
	}
	if got := causes(f); !slices.Equal(got, []Cause{AgentFull, AgentSilent}) {
		t.Errorf("got %v, want one finding of each cause", got)
	}
	if text := fmt.Sprint(f.Judge().Findings, f.AgentHints()); len(text) > 6000 {
		t.Errorf("the findings and hints have %d bytes", len(text))
	}
}
