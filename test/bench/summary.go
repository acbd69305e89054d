package main

import (
	"fmt"
	"slices"
	"strings"
)

// comparison is a row of the summary: the rates of a load on two targets.
type comparison struct {
	load
	mine, theirs target
	goal         float64 // the least ratio; for times, the greatest
	times        bool    // compares the time per operation instead
}

// comparisons say what the path through an agent costs, and that the direct one has not become slower.
var comparisons = []comparison{
	{web(100, 1), viaAgent, leader, 0.9, false},
	{web(100, 1), leaderAgent, leader, 0.9, false},
	{web(20, 1), viaAgent, leader, 0.8, false},
	{web(20, 1), leaderAgent, leader, 0.8, false},
	{expressLoad, viaAgent, stock, 0.85, false},
	{expressLoad, leaderAgent, stock, 0.85, false},
	{loneWrite, viaAgent, beforeAgent, 0.75, true},
	{loneWrite, leaderAgent, beforeLeaderAgent, 0.75, true},
	{web(100, 1), leader, before, 1, false},
	{web(20, 1), leader, before, 1, false},
}

// earlier returns the same comparison on the build of --before. ok is false if c itself compares the two builds.
func (c comparison) earlier() (_ comparison, ok bool) {
	ok = c.theirs == c.theirs.current()
	c.mine, c.theirs = c.mine.earlier(), c.theirs.earlier()
	return c, ok
}

// summaryPlan returns the runs that the comparisons need.
func summaryPlan(withBefore bool) (p plan) {
	for _, c := range comparisons {
		earlier, oneBuild := c.earlier()
		if oneBuild || withBefore {
			p = p.with([]load{c.load}, c.mine, c.theirs)
		}
		if oneBuild && withBefore {
			p = p.with([]load{c.load}, earlier.mine, earlier.theirs)
		}
	}
	return p
}

// ratios returns the ratio of each round, or nil if either side was not measured.
func (c comparison) ratios(results map[benchmark][]sample) []float64 {
	mine, theirs := results[benchmark{c.load, c.mine}], results[benchmark{c.load, c.theirs}]
	if len(mine) != len(theirs) {
		return nil
	}
	if c.times {
		return compare(theirs, mine)
	}
	return compare(mine, theirs)
}

func (c comparison) verdict(ratio float64) string {
	bound, verdict := "≥", "reached"
	if c.times {
		bound = "≤"
	}
	if c.times && ratio > c.goal || !c.times && ratio < c.goal {
		verdict = "missed"
	}
	return fmt.Sprintf("%s %.2f: %s", bound, c.goal, verdict)
}

// summary returns the comparisons that were measured, as the cells of a table.
func summary(results map[benchmark][]sample) [][]string {
	rows := [][]string{{"Load", "Compared", "Ratio (range)", "Previous build", "Per second", "CPU, µs: agent / leader / follower", "Goal"}}
	for _, c := range comparisons {
		ratios := c.ratios(results)
		if ratios == nil {
			continue
		}
		compared, previous := c.mine.short()+" ÷ "+c.theirs.short(), ""
		if c.times {
			compared = "time: " + compared
		}
		if earlier, ok := c.earlier(); ok && earlier.ratios(results) != nil {
			previous = fmt.Sprintf("%.2f", average(earlier.ratios(results)))
		}
		mine := results[benchmark{c.load, c.mine}]
		rows = append(rows, []string{
			title(c.load), compared, fmt.Sprintf("%.2f (%.2f to %.2f)", average(ratios), slices.Min(ratios), slices.Max(ratios)), previous,
			fmt.Sprintf("%.0f", mean(mine, sample.getRate)),
			fmt.Sprintf("%.1f / %.1f / %.1f", mean(mine, sample.getAgent), mean(mine, sample.getLeader), mean(mine, sample.getFollower)),
			c.verdict(average(ratios)),
		})
	}
	return rows
}

// short names a target in the summary.
func (t target) short() string {
	if t != t.current() {
		return "previous build"
	}
	return map[target]string{leader: "leader", viaAgent: "agent at a follower", leaderAgent: "agent at the leader", stock: "default Redis"}[t]
}

// markdown returns a table whose first row is the heading.
func markdown(rows [][]string) string {
	var text strings.Builder
	for _, row := range slices.Insert(slices.Clone(rows), 1, slices.Repeat([]string{"---"}, len(rows[0]))) {
		text.WriteString("| " + strings.Join(row, " | ") + " |\n")
	}
	return text.String()
}
