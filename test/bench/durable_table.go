package main

import (
	"fmt"
	"io"
	"slices"

	"holdfast/test/internal/durable"
	"holdfast/test/kit/harness"
)

// printDurable prints two tables for each style of client: the rates with their latencies, and the ratios of Holdfast's.
func printDurable(out io.Writer, o options, trials []durableTrial, results map[durableTrial][]sample) {
	fmt.Fprintf(out, "Each request reads and then saves one of %d sessions.\n", o.sessions)
	for _, style := range durableStyles {
		table := durableTable{style: style, sessions: o.sessions, results: results}
		for _, t := range trials {
			if t.load.Style == style && !slices.Contains(table.entrants, t.entrant) {
				table.entrants = append(table.entrants, t.entrant)
			}
		}
		for _, rows := range [][][]string{table.rates(), table.ratios()} {
			if len(rows) > 1 {
				fmt.Fprintf(out, "\n%s", markdown(rows))
			}
		}
	}
	var others []float64
	for _, t := range trials {
		for _, s := range results[t] {
			others = append(others, s.others)
		}
	}
	fmt.Fprintf(out, "\nRates and ratios are means of %d rounds of %v;%s marks a range above a fifth of the mean.\n", o.rounds, o.duration, unsteady)
	fmt.Fprintf(out, "Other processes and idle stores took %.2f CPUs. Machine: %s.\n", average(others), harness.Machine())
}

// durableTable has the results of one style.
type durableTable struct {
	style    durable.Style
	sessions int
	entrants []*entrant
	results  map[durableTrial][]sample
}

func (t durableTable) samples(c *entrant, inFlight int) []sample {
	return t.results[durableTrial{durable.Load{Style: t.style, InFlight: inFlight, Sessions: t.sessions}, c}]
}

// durableRow has a cell for each number of requests in flight.
func durableRow(title string, cell func(inFlight int) string) []string {
	row := []string{title}
	for _, inFlight := range durableInFlight {
		row = append(row, cell(inFlight))
	}
	return row
}

func (t durableTable) heading(what string) [][]string {
	title := fmt.Sprintf("%s, %s", what, t.style)
	return [][]string{durableRow(title, func(inFlight int) string { return fmt.Sprintf("%d at a time", inFlight) })}
}

func (t durableTable) rates() [][]string {
	rows := t.heading("Requests/s (median; 99th percentile in ms)")
	for _, c := range t.entrants {
		rows = append(rows, durableRow(c.title, func(inFlight int) string {
			s := t.samples(c, inFlight)
			if len(s) == 0 {
				return ""
			}
			return fmt.Sprintf("%.0f (%.1f; %.1f)", mean(s, sample.getRate), median(s, sample.getP50), median(s, sample.getP99))
		}))
	}
	return rows
}

// ratios divides the rates of the leader and of the agent by each peer's, and by that of their counterpart in --before.
func (t durableTable) ratios() [][]string {
	rows := t.heading("Ratio of the rates")
	for _, mine := range t.entrants {
		for _, theirs := range t.entrants {
			if !mine.comparedWith(theirs) {
				continue
			}
			rows = append(rows, durableRow(mine.title+" ÷ "+theirs.title, func(inFlight int) string {
				a, b := t.samples(mine, inFlight), t.samples(theirs, inFlight)
				if len(a) == 0 || len(b) == 0 {
					return ""
				}
				return meanWithRange(compare(a, b))
			}))
		}
	}
	return rows
}

func (c *entrant) comparedWith(other *entrant) bool {
	_, holdfast := other.store.(*holdfastStore)
	return (c.name == "leader" || c.name == "agent") && (!holdfast || other.name == "before-"+c.name)
}
