package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/test/kit/harness"
)

// figure is what a ratio takes from the outcome of a round.
type figure func(outcome) float64

func inZone(zone int) figure { return func(o outcome) float64 { return middle(o.waits[zone]) } }

func (o outcome) inOtherZones() float64 { return (inZone(1)(o) + inZone(2)(o)) / 2 }
func (o outcome) meanOfZones() float64 {
	return (inZone(0)(o) + inZone(1)(o) + inZone(2)(o)) / zoneCount
}
func (o outcome) worstZone() float64 { return max(inZone(0)(o), inZone(1)(o), inZone(2)(o)) }
func (o outcome) getRate() float64   { return o.rate }
func (o outcome) getOthers() float64 { return o.others }

// cpuPerRequest is in ms.
func (o outcome) cpuPerRequest() float64 {
	return inMillis(o.cpu) / float64(len(slices.Concat(o.waits[:]...)))
}

// ratio divides a figure of a trial by one of another store in the same round, and returns the median and the range. It
// returns "" if --only has left either out.
func (r *zoneResults) ratio(t zoneTrial, mine figure, other zoneStore, theirs figure) string {
	return r.ratioTo(t, mine, t.on(other), theirs)
}

// ratioTo is like ratio, for any other trial.
func (r *zoneResults) ratioTo(t zoneTrial, mine figure, other zoneTrial, theirs figure) string {
	if r.unsupported[t.store] {
		return "unsupported"
	}
	dividends, divisors := r.outcomes[t], r.outcomes[other]
	if len(dividends) == 0 || len(divisors) == 0 {
		return ""
	}
	var ratios []float64
	for round := range dividends {
		ratios = append(ratios, mine(dividends[round])/theirs(divisors[round]))
	}
	return withRange(ratios)
}

// markdown returns all results: Express on one connection, the main ratios of other loads, and then each setting in full.
func (r *zoneResults) markdown(o options) string {
	summaries := []string{compact(r.express()), compact(r.expressByPrevious()), compact(r.headlines(o))}
	summaries = slices.DeleteFunc(summaries, func(table string) bool { return table == "" })
	text := strings.Join(summaries, "\n") + r.bySetting(o, r.acrossZones)
	all := slices.Concat(slices.Collect(maps.Values(r.outcomes))...)
	if len(all) > 0 {
		text += fmt.Sprintf("Other processes took %.2f CPUs.\n", median(all, outcome.getOthers))
	}
	return text
}

// bySetting returns a table for each setting, which is acrossZones or waits, and then the method.
func (r *zoneResults) bySetting(o options, table func(options, setting) [][]string) string {
	var text strings.Builder
	for _, at := range zonedSettings {
		if r.conditions[at] != "" {
			fmt.Fprintf(&text, "\n**Round trips of %s.** %s\n\n%s", at.title(), r.conditions[at], compact(table(o, at)))
		}
	}
	if r.conditions[loopback] != "" {
		fmt.Fprintf(&text, "\n**On loopback.** %s\n\n%s", r.conditions[loopback], compact(r.onLoopback(o)))
	}
	text.WriteString(method(o))
	fmt.Fprintf(&text, "Machine: %s.\n", harness.Machine())
	return text.String()
}

// compact returns a table without its empty columns, and nothing for one without rows.
func compact(rows [][]string) string {
	if len(rows) == 1 {
		return ""
	}
	kept := make([][]string, len(rows))
	for column := range rows[0] {
		filled := slices.ContainsFunc(rows[1:], func(row []string) bool { return row[column] != "" })
		if !filled {
			continue
		}
		for i, row := range rows {
			kept[i] = append(kept[i], row[column])
		}
	}
	return markdown(kept)
}

// acrossZones returns the waits of each trial in a setting.
func (r *zoneResults) acrossZones(o options, at setting) [][]string {
	rows := [][]string{{"Load", "Store", "p50 in A / B / C, ms", "p99, ms", "CPU per request, ms", "A ÷ Redis in another zone", "B ÷ the same", "C ÷ the same", "Mean ÷ the same", "Mean ÷ mean with `WAITAOF`", "Mean ÷ previous build"}}
	rows[0] = append(rows[0], logHeadings...)
	for _, t := range o.trials(at) {
		row := []string{zoneLoads[t.load].title, t.store.title}
		if r.unsupported[t.store] {
			row = append(row, "unsupported")
			blanks := make([]string, len(rows[0])-len(row))
			rows = append(rows, append(row, blanks...))
			continue
		}
		row = append(row, figures(r.outcomes[t]), fmt.Sprintf("%.2f", p99(r.outcomes[t], 0)))
		row = append(row, r.cpuCell(t))
		for _, mine := range []figure{inZone(0), inZone(1), inZone(2), outcome.meanOfZones} {
			row = append(row, r.ratio(t, mine, defaultRedis, outcome.inOtherZones))
		}
		row = append(row, r.ratio(t, outcome.meanOfZones, durableRedis, outcome.meanOfZones))
		row = append(row, r.ratio(t, outcome.meanOfZones, t.store.previous(), outcome.meanOfZones))
		row = append(row, logCells(o, t.store, r.outcomes[t])...)
		rows = append(rows, row)
	}
	return rows
}

// waits returns only the median waits in a setting, with a column for each store. That is as much as a page can show.
func (r *zoneResults) waits(o options, at setting) [][]string {
	stores := slices.Concat([]zoneStore{defaultRedis, durableRedis}, o.onEachBuild(policyStores))
	rows := [][]string{{"Median wait in A / B / C, ms"}}
	for _, s := range stores {
		rows[0] = append(rows[0], s.title)
	}
	for _, load := range slices.DeleteFunc(at.loads(), isMultiplexedExpress) {
		row := []string{zoneLoads[load].title}
		for _, s := range stores {
			row = append(row, figures(r.outcomes[zoneTrial{load, at, s}]))
		}
		if strings.Join(row[1:], "") != "" { // --only can leave a load out
			rows = append(rows, row)
		}
	}
	return rows
}

// onLoopback returns the rate of each trial without zones.
func (r *zoneResults) onLoopback(o options) [][]string {
	rows := [][]string{{"Load", "Store", "Requests per second", "÷ Redis with fsync", "÷ previous build"}}
	rows[0] = append(rows[0], logHeadings...)
	for _, t := range o.trials(loopback) {
		row := []string{loopbackLoads[t.load].title, t.store.title, figures(r.outcomes[t])}
		row = append(row, r.ratio(t, outcome.getRate, syncingRedis, outcome.getRate))
		row = append(row, r.ratio(t, outcome.getRate, t.store.previous(), outcome.getRate))
		row = append(row, logCells(o, t.store, r.outcomes[t])...)
		rows = append(rows, row)
	}
	return rows
}

// figures returns the medians of some rounds: the wait in each zone, or on loopback the rate.
func figures(rounds []outcome) string {
	switch {
	case len(rounds) == 0:
		return ""
	case rounds[0].rate > 0:
		return fmt.Sprintf("%.0f", median(rounds, outcome.getRate))
	}
	return fmt.Sprintf("%.2f / %.2f / %.2f", median(rounds, inZone(0)), median(rounds, inZone(1)), median(rounds, inZone(2)))
}

// p99 is over all rounds and the zones from firstZone on, because one of them has too few requests for it.
func p99(rounds []outcome, firstZone int) float64 {
	var waits []float64
	for _, o := range rounds {
		waits = append(waits, slices.Concat(o.waits[firstZone:]...)...)
	}
	slices.Sort(waits)
	return waits[(len(waits)-1)*99/100]
}
