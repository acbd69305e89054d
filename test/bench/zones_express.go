package main

import (
	"fmt"
	"slices"
	"strings"
)

// express returns what Express on one connection waits and costs, with a row for each setting and rate.
func (r *zoneResults) express() [][]string {
	rows := [][]string{{
		"Round trip", "Requests/s per zone", "Redis in another zone: p50; p99, ms",
		noPolicy.title, "p50 ÷ Redis", localTouches.title, "p50 ÷ Redis", "CPU per request, ms, in the same order",
	}}
	for _, t := range expressTrials() {
		row := append(t.labels(), r.waitCell(t.on(defaultRedis)))
		costs := []string{r.cpuCell(t.on(defaultRedis))}
		for _, s := range []zoneStore{noPolicy, localTouches} {
			row = append(row, r.waitCell(t.on(s)), r.byRedis(t.on(s)))
			costs = append(costs, r.cpuCell(t.on(s)))
		}
		costs = slices.DeleteFunc(costs, func(cost string) bool { return cost == "" })
		if len(costs) > 0 {
			rows = append(rows, append(row, strings.Join(costs, " / ")))
		}
	}
	return rows
}

// expressByPrevious compares the same trials with the build of --before.
func (r *zoneResults) expressByPrevious() [][]string {
	rows := [][]string{{
		"Round trip", "Requests/s per zone", "Policy", "Previous build: p50; p99, ms", "Its p50 ÷ Redis",
		"p50 ÷ previous build", "CPU ÷ previous build",
	}}
	for _, t := range expressTrials() {
		for _, s := range []zoneStore{noPolicy, localTouches} {
			previous := t.on(s.previous())
			if len(r.outcomes[previous]) == 0 {
				continue
			}
			row := append(t.labels(), s.title, r.waitCell(previous), r.byRedis(previous))
			for _, f := range []figure{outcome.meanOfZones, outcome.cpuPerRequest} {
				row = append(row, r.ratio(t.on(s), f, previous.store, f))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// expressTrials returns each setting and rate of Express on one connection, without a store.
func expressTrials() (trials []zoneTrial) {
	for _, at := range zonedSettings {
		for _, load := range at.loads() {
			if isMultiplexedExpress(load) {
				trials = append(trials, zoneTrial{load: load, setting: at})
			}
		}
	}
	return trials
}

func (t zoneTrial) labels() []string {
	return []string{t.setting.title(), fmt.Sprint(zoneLoads[t.load].rate)}
}

func (r *zoneResults) byRedis(t zoneTrial) string {
	return r.ratio(t, outcome.meanOfZones, defaultRedis, outcome.inOtherZones)
}

// waitCell returns the median wait and the 99th percentile. For a Redis, its own zone does not count.
func (r *zoneResults) waitCell(t zoneTrial) string {
	rounds := r.outcomes[t]
	if len(rounds) == 0 {
		return ""
	}
	p50, firstZone := outcome.meanOfZones, 0
	if t.store.redis != "" {
		p50, firstZone = outcome.inOtherZones, 1
	}
	return fmt.Sprintf("%.2f; %.1f", median(rounds, p50), p99(rounds, firstZone))
}

func (r *zoneResults) cpuCell(t zoneTrial) string {
	if len(r.outcomes[t]) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", median(r.outcomes[t], outcome.cpuPerRequest))
}
