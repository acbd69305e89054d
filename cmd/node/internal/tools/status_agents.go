package tools

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/cluster/status"
	"holdfast/internal/release"
)

// agentView is an agent in a member's report, which has an equal entry for each ACL user of that agent.
type agentView struct {
	Host, Name, Release string
	Port                int
	State               status.AgentState // "" if the member is of release 0.5.0 or earlier
}

// workingAgents returns the distinct agents that a member serves. It leaves out those that are silent.
func (m memberView) workingAgents() map[agentView]bool {
	agents := map[agentView]bool{}
	if m.Report == nil || !m.Up {
		return agents
	}
	for _, a := range m.Report.Agents {
		if a.State != status.AgentSilent && a.State != status.AgentGone {
			agents[a] = true
		}
	}
	return agents
}

// agentReleases returns a sentence that counts the working agents by release, or "" if there are none.
func agentReleases(members []memberView) string {
	agents := map[agentView]bool{}
	for _, m := range members {
		maps.Copy(agents, m.workingAgents())
	}
	counts := map[string]int{}
	for a := range agents {
		if a.State == "" {
			counts["unknown release, at nodes that do not report it"]++
		} else {
			counts["release "+terminalSafe(release.Name(a.Release))]++
		}
	}
	if len(counts) == 0 {
		return ""
	}
	const maxReleases = 6
	releases := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(releases, func(a, b string) int { return counts[b] - counts[a] })
	var parts []string
	left := len(agents)
	for _, name := range releases[:min(len(releases), maxReleases)] {
		parts = append(parts, fmt.Sprintf("%d of %s", counts[name], name))
		left -= counts[name]
	}
	if left > 0 {
		parts = append(parts, fmt.Sprintf("%d of further releases", left))
	}
	return "Agents: " + strings.Join(parts, "; ") + "."
}
