package main

import "cmp"

// headline is a main ratio: a figure of a load on the cluster, divided by a figure of another store.
type headline struct {
	title    string
	load     string
	settings []setting
	mine     figure
	divisor  divisor
}

type divisor struct {
	title  string
	store  zoneStore
	figure figure
	load   string // if it is not that of the headline
}

var (
	byDistantRedis = divisor{title: "Redis in another zone", store: defaultRedis, figure: outcome.inOtherZones}
	byDurableRedis = divisor{title: "Redis with `WAITAOF` from there", store: durableRedis, figure: outcome.inOtherZones}
	bySyncingRate  = divisor{title: "Redis with fsync", store: syncingRedis, figure: outcome.getRate}
)

var headlines = []headline{
	{"a lone write from the worst zone", "lone", []setting{at20ms}, outcome.worstZone, byDistantRedis},
	{"overlapping reads from the worst zone", "reads", []setting{at20ms}, outcome.worstZone, byDistantRedis},
	{"Laravel from B and C", "laravel", []setting{at5ms}, outcome.inOtherZones, byDurableRedis},
	{"a read from the worst zone", "django", []setting{at1ms, at5ms}, outcome.worstZone, byDistantRedis},
	{"Express with a pool, mean of the zones", "express", []setting{at1ms, at5ms}, outcome.meanOfZones, byDistantRedis},
	phpHeadline("php-30", "phpredis-30"),
	phpHeadline("php-100", "phpredis-100"),
	phpHeadline("phpredis-30", "phpredis-30"),
	phpHeadline("phpredis-100", "phpredis-100"),
	{loopbackLoads["extend"].title, "extend", []setting{loopback}, outcome.getRate, bySyncingRate},
	{loopbackLoads["web"].title, "web", []setting{loopback}, outcome.getRate, bySyncingRate},
}

// phpHeadline compares a load of PHP with the same rate of pages on a Redis with phpredis's handler.
func phpHeadline(load, onRedis string) headline {
	by := divisor{"Redis in another zone with phpredis's handler", defaultRedis, outcome.inOtherZones, onRedis}
	return headline{zoneLoads[load].title + ", mean of the zones", load, []setting{at1ms, at5ms}, outcome.meanOfZones, by}
}

func (h headline) titleAt(at setting) string {
	ratio := h.title + " ÷ " + h.divisor.title
	if at == loopback {
		return "Rate on loopback: " + ratio
	}
	return "Wait at " + at.title() + ": " + ratio
}

// headlines returns the main ratios, with a column for each policy and build.
func (r *zoneResults) headlines(o options) [][]string {
	stores := o.onEachBuild(policyStores)
	rows := [][]string{{"Through an agent"}}
	for _, s := range stores {
		rows[0] = append(rows[0], s.title)
	}
	for _, h := range headlines {
		for _, at := range h.settings {
			theirs := zoneTrial{cmp.Or(h.divisor.load, h.load), at, h.divisor.store}
			if len(r.outcomes[theirs]) == 0 {
				continue
			}
			row := []string{h.titleAt(at)}
			for _, s := range stores {
				row = append(row, r.ratioTo(zoneTrial{h.load, at, s}, h.mine, theirs, h.divisor.figure))
			}
			rows = append(rows, row)
		}
	}
	return rows
}
