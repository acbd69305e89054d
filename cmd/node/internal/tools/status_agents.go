package tools

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/fleet"
	"holdfast/internal/release"
)

func fleetOf(members []memberView) fleet.Fleet {
	var nodes []fleet.Node
	for _, m := range members {
		n := fleet.Node{ID: m.ID}
		if r := m.Report; r != nil {
			n.Release, n.Rows, n.Answers = r.Version, r.Agents, r.Agents != nil && m.Up
		}
		nodes = append(nodes, n)
	}
	return fleet.Of(nodes)
}

// describeFleet returns sentences that count the agents, or "" if the nodes that answer have none.
func describeFleet(f fleet.Fleet) string {
	if len(f.Agents) == 0 {
		return ""
	}
	sentences := []string{"Agents: " + servingReleases(f) + "."}
	var others []string
	for _, state := range []status.AgentState{status.AgentNotReady, status.AgentSilent, status.AgentUnknown, status.AgentGone} {
		count := 0
		for _, a := range f.Agents {
			if a.State == state {
				count++
			}
		}
		if count > 0 {
			others = append(others, fmt.Sprintf("%d %s", count, state))
		}
	}
	if len(others) > 0 {
		sentences = append(sentences, "Besides: "+strings.Join(others, ", ")+".")
	}
	if len(f.Unanswered) > 0 {
		sentences = append(sentences, "Unknown for lack of an answer: those at "+terminalSafe(strings.Join(f.Unanswered, ", "))+".")
	}
	return strings.Join(sentences, " ")
}

// servingReleases counts the agents that serve by release.
func servingReleases(f fleet.Fleet) string {
	counts, left := map[string]int{}, 0
	for _, a := range f.Agents {
		if !a.Serves() {
			continue
		}
		left++
		if a.State == "" {
			counts["unknown release, at nodes that do not report it"]++
		} else {
			counts["release "+terminalSafe(release.Name(a.Release))]++
		}
	}
	if left == 0 {
		return "none serves"
	}
	const maxReleases = 6
	releases := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(releases, func(a, b string) int { return counts[b] - counts[a] })
	var parts []string
	for _, name := range releases[:min(len(releases), maxReleases)] {
		parts = append(parts, fmt.Sprintf("%d of %s", counts[name], name))
		left -= counts[name]
	}
	if left > 0 {
		parts = append(parts, fmt.Sprintf("%d of further releases", left))
	}
	return strings.Join(parts, "; ")
}
