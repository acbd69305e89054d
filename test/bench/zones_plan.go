package main

import (
	"fmt"
	"slices"
	"time"
)

// setting is the network and the disks of a world.
type setting struct {
	roundTrip time.Duration // between two zones
	fsync     time.Duration // added to each fsync of a node
}

var (
	at400us   = setting{roundTrip: 400 * time.Microsecond}
	at1ms     = setting{roundTrip: time.Millisecond}
	at5ms     = setting{roundTrip: 5 * time.Millisecond}
	at20ms    = setting{roundTrip: 20 * time.Millisecond}
	slowDisks = setting{roundTrip: time.Millisecond, fsync: 2 * time.Millisecond}
	loopback  = setting{}

	zonedSettings = []setting{at400us, at1ms, at5ms, at20ms, slowDisks}
)

func (s setting) name() string {
	switch {
	case s == loopback:
		return "loopback"
	case s.fsync > 0:
		return fmt.Sprintf("%gms-slow", inMillis(s.roundTrip))
	}
	return fmt.Sprintf("%gms", inMillis(s.roundTrip))
}

func inMillis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func (s setting) title() string {
	title := fmt.Sprintf("%g ms", inMillis(s.roundTrip))
	if s.fsync > 0 {
		title += fmt.Sprintf(" with fsyncs of %d ms", s.fsync.Milliseconds())
	}
	return title
}

// loads returns the names of a setting's loads, in the order of the tables.
func (s setting) loads() []string {
	region := []string{"multiplexed-100", "multiplexed-400", "multiplexed-2000"}
	pooled := []string{"django", "express", "laravel", "spring", "write", "phpredis-30", "php-30", "phpredis-100", "php-100"}
	switch s {
	case at400us:
		return region
	case at1ms:
		return append(region, pooled...)
	case at5ms:
		return append([]string{"multiplexed-100", "multiplexed-400"}, pooled...)
	case at20ms: // these count round trips, so requests must overlap without filling the processors
		return []string{"multiplexed-200", "lone", "reads"}
	case slowDisks:
		return []string{"multiplexed-400"}
	}
	return []string{"extend", "web"}
}

// stores returns the stores that take turns with a load, without those of the previous build.
func (s setting) stores(load string) []zoneStore {
	switch {
	case s == slowDisks:
		return []zoneStore{noPolicy}
	case s == at20ms, zoneLoads[load].php:
		return []zoneStore{defaultRedis, noPolicy}
	case s == loopback:
		return append([]zoneStore{defaultRedis, syncingRedis}, policyStores...)
	case zoneLoads[load].multiplexed: // WAITAOF blocks its connection, which could then not keep the rate
		return []zoneStore{defaultRedis, noPolicy, localTouches}
	}
	return append([]zoneStore{defaultRedis, durableRedis}, policyStores...)
}

// zoneStore is a Redis, or a cluster with presets and possibly a touch policy. The policies of a cluster are those of different prefixes, so that they share
// the leader and the agents' choice of nodes.
type zoneStore struct {
	name, title string
	redis       target // "" for a cluster
	touch       string // the value of the policy TOUCH
	before      bool   // runs the binary of --before
}

var (
	defaultRedis = zoneStore{name: "default", title: "Default Redis", redis: stock}
	durableRedis = zoneStore{name: "waitaof", title: "Redis with `WAITAOF`", redis: "waitaof"}
	syncingRedis = zoneStore{name: "always", title: "Redis with fsync", redis: always}
	noPolicy     = zoneStore{name: "none", title: "Preset alone"}
	localTouches = zoneStore{name: "local", title: "`TOUCH 5%,local`", touch: "5%,local"}
	policyStores = []zoneStore{noPolicy, {name: "touch", title: "`TOUCH 5%`", touch: "5%"}, localTouches}
)

// previous returns a store's counterpart on the build of --before. Only those of policyStores are measured.
func (s zoneStore) previous() zoneStore {
	return zoneStore{name: "before-" + s.name, title: s.title + ", previous build", touch: s.touch, before: true}
}

// onEachBuild returns some stores, followed with --before by the counterparts of the clusters among them.
func (o options) onEachBuild(stores []zoneStore) []zoneStore {
	all := slices.Clone(stores)
	for _, s := range stores {
		if o.before != "" && s.redis == "" {
			all = append(all, s.previous())
		}
	}
	return all
}

// zoneTrial is a load on a store in a setting.
type zoneTrial struct {
	load    string
	setting setting
	store   zoneStore
}

// String returns the name that --only matches, such as "express 5ms local".
func (t zoneTrial) String() string {
	return fmt.Sprintf("%s %s %s", t.load, t.setting.name(), t.store.name)
}

// on returns the same trial on another store.
func (t zoneTrial) on(s zoneStore) zoneTrial { return zoneTrial{t.load, t.setting, s} }

// trials returns what is measured in a setting, in the order of the tables.
func (o options) trials(at setting) (trials []zoneTrial) {
	for _, load := range at.loads() {
		for _, s := range o.onEachBuild(at.stores(load)) {
			t := zoneTrial{load, at, s}
			if o.selects(t.String()) {
				trials = append(trials, t)
			}
		}
	}
	return trials
}
