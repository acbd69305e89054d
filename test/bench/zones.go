package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// zoneCount zones have a node and an agent each. Results list them from the zone of the leader and of Redis.
const zoneCount = 3

// roundTrips are the distances between two zones that --zones measures.
var roundTrips = []time.Duration{time.Millisecond, 5 * time.Millisecond}

// zoneStore is a Redis, or a cluster with a policy. The policies of a cluster are those of different prefixes, so that they share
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
	policyStores = []zoneStore{
		{name: "none", title: "No policy"},
		{name: "touch", title: "`TOUCH 5%`", touch: "5%"},
		{name: "local", title: "`TOUCH 5%,local`", touch: "5%,local"},
	}
)

func (s zoneStore) prefix() string { return s.name + ":" }

// clusterStores returns each policy on each build.
func (o options) clusterStores() []zoneStore {
	stores := slices.Clone(policyStores)
	if o.before == "" {
		return stores
	}
	for _, s := range policyStores {
		stores = append(stores, zoneStore{name: "before-" + s.name, title: s.title + ", previous build", touch: s.touch, before: true})
	}
	return stores
}

// zoneTrial is a load on a store at a distance.
type zoneTrial struct {
	load      string
	roundTrip time.Duration // 0: on loopback
	store     zoneStore
}

// String returns the name that --only matches, such as "express 5ms local".
func (t zoneTrial) String() string {
	if t.roundTrip == 0 {
		return fmt.Sprintf("%s loopback %s", t.load, t.store.name)
	}
	return fmt.Sprintf("%s %v %s", t.load, t.roundTrip, t.store.name)
}

// trials returns what is measured at a distance, in the order of the tables.
func (o options) trials(roundTrip time.Duration) (trials []zoneTrial) {
	loads, stores := zoneLoadNames, []zoneStore{defaultRedis, durableRedis}
	if roundTrip == 0 {
		loads, stores = loopbackLoadNames, []zoneStore{syncingRedis}
	}
	for _, load := range loads {
		for _, s := range slices.Concat(stores, o.clusterStores()) {
			if s == durableRedis && zoneLoads[load].multiplexed {
				continue // WAITAOF blocks its connection, which could then not keep the rate
			}
			t := zoneTrial{load, roundTrip, s}
			if o.only == nil || o.only.MatchString(t.String()) {
				trials = append(trials, t)
			}
		}
	}
	return trials
}

// outcome is the result of a trial in one round.
type outcome struct {
	waits  [zoneCount][]float64 // of each request, in ms; only across zones
	rate   float64              // requests per second; only on loopback
	others float64              // CPUs that other processes used
}

// zoneResults is all that --zones has found.
type zoneResults struct {
	outcomes    map[zoneTrial][]outcome  // by round
	unsupported map[zoneStore]bool       // the server has refused the policy
	conditions  map[time.Duration]string // the measured round trip and the agents' nodes, as sentences
}

// reportZones measures and prints the results, and with --report writes them into the page.
func reportZones(binary, dir string, o options, p page, out io.Writer) error {
	results, err := measureZones(binary, dir, o, os.Stderr)
	if err != nil {
		return err
	}
	fmt.Fprint(out, results.markdown(o, results.acrossZones))
	if o.report == "" {
		return nil
	}
	text := results.markdown(o, results.waits)
	return os.WriteFile(p.path, []byte(p.before+zonesMark+text+endMark+p.after), 0o644)
}

// measureZones measures one distance after the other. Each has servers of its own, so that agents choose their nodes afresh.
func measureZones(binary, dir string, o options, progress io.Writer) (*zoneResults, error) {
	r := &zoneResults{outcomes: map[zoneTrial][]outcome{}, unsupported: map[zoneStore]bool{}, conditions: map[time.Duration]string{}}
	for _, roundTrip := range slices.Concat(roundTrips, []time.Duration{0}) {
		if len(o.trials(roundTrip)) == 0 {
			continue
		}
		w := &world{roundTrip: roundTrip, o: o}
		err := w.start(binary, filepath.Join(dir, roundTrip.String()))
		if err == nil {
			err = r.measure(w, progress)
		}
		w.close()
		if err != nil {
			return nil, err
		}
	}
	if len(r.conditions) == 0 {
		return nil, errors.New("nothing to run")
	}
	return r, nil
}

// measure fills the stores of a world, and lets them take turns with each load.
func (r *zoneResults) measure(w *world, progress io.Writer) error {
	var byLoad [][]zoneTrial
	for _, t := range w.o.trials(w.roundTrip) {
		err := w.prepare(t)
		last := len(byLoad) - 1
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			r.unsupported[t.store] = true
			fmt.Fprintf(progress, "%s: %v\n", t, err)
		case err != nil:
			return fmt.Errorf("prepare %s: %w", t, err)
		case last >= 0 && byLoad[last][0].load == t.load:
			byLoad[last] = append(byLoad[last], t)
		default:
			byLoad = append(byLoad, []zoneTrial{t})
		}
	}
	err := w.settle()
	if err != nil {
		return err
	}
	for round := range w.o.rounds {
		for _, turns := range byLoad {
			for i := range turns {
				t := turns[(i+round)%len(turns)] // so that no store always follows the same one
				got, err := w.undisturbed(t, round)
				if err != nil {
					return fmt.Errorf("%s: %w", t, err)
				}
				r.outcomes[t] = append(r.outcomes[t], got)
				fmt.Fprintf(progress, "round %d: %-34s %24s  others %.2f CPUs\n", round+1, t, figures([]outcome{got}), got.others)
			}
		}
	}
	r.conditions[w.roundTrip], err = w.conditions()
	return err
}

// undisturbed runs a trial. It repeats the run if a leader or an agent has moved, or other processes used too much of the machine.
func (w *world) undisturbed(t zoneTrial, round int) (got outcome, err error) {
	run := w.runAcrossZones
	if w.roundTrip == 0 {
		run = w.runOnLoopback
	}
	for range attempts {
		begin, err := w.cpuTimes()
		if err != nil {
			return got, err
		}
		got, err = run(t, round)
		if err != nil {
			return got, err
		}
		end, err := w.cpuTimes()
		if err != nil {
			return got, err
		}
		got.others = end.others(begin)
		now, err := w.locate()
		if err != nil {
			return got, err
		}
		if slices.Equal(now, w.placed) && got.others <= w.o.others {
			return got, nil
		}
		fmt.Fprintf(os.Stderr, "repeating %s: others took %.2f CPUs. %s\n", t, got.others, strings.Join(w.describe(now), " "))
		err = w.settle()
		if err != nil {
			return got, err
		}
	}
	return got, fmt.Errorf("no undisturbed run; at the last try others took %.2f CPUs", got.others)
}
