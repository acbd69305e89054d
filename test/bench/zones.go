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

// outcome is the result of a trial in one round.
type outcome struct {
	waits  [zoneCount][]float64 // of each request, in ms; only across zones
	cpu    time.Duration        // of the store's processes; only across zones
	rate   float64              // requests per second; only on loopback
	log    logWork              // per second
	own    float64              // CPUs that the clients and the proxies used
	others float64              // CPUs that other processes used
}

// zoneResults is all that --zones has found.
type zoneResults struct {
	outcomes    map[zoneTrial][]outcome // by round
	unsupported map[zoneStore]bool      // the server has refused the policy
	conditions  map[setting]string      // the measured round trip and the agents' nodes, as sentences
}

// reportZones measures and prints the results, and with --report writes them into the page.
func reportZones(binary, dir string, o options, p page, out io.Writer) error {
	results, err := measureZones(binary, dir, o, os.Stderr)
	if err != nil {
		return err
	}
	fmt.Fprint(out, results.markdown(o))
	if o.report == "" {
		return nil
	}
	text := results.bySetting(o, results.waits)
	return os.WriteFile(p.path, []byte(p.before+zonesMark+text+endMark+p.after), 0o644)
}

// measureZones measures one setting after the other. Each has servers of its own, so that agents choose their nodes afresh.
func measureZones(binary, dir string, o options, progress io.Writer) (*zoneResults, error) {
	r := &zoneResults{outcomes: map[zoneTrial][]outcome{}, unsupported: map[zoneStore]bool{}, conditions: map[setting]string{}}
	for _, at := range slices.Concat(zonedSettings, []setting{loopback}) {
		if len(o.trials(at)) == 0 {
			continue
		}
		w := &world{setting: at, o: o}
		err := w.start(binary, filepath.Join(dir, at.name()))
		if err == nil {
			err = w.populate()
		}
		if err == nil {
			err = r.measure(w, progress)
		}
		w.close()
		os.RemoveAll(w.dir) // so that the data of all settings need not fit on the disk
		if err != nil {
			return nil, err
		}
	}
	if len(r.conditions) == 0 {
		return nil, errNothingToRun
	}
	return r, nil
}

// measure fills the stores of a world, and lets them take turns with each load.
func (r *zoneResults) measure(w *world, progress io.Writer) error {
	var byLoad [][]zoneTrial
	for _, t := range w.o.trials(w.setting) {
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
	err := errors.Join(awaitRest(w.all()...), w.settle())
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
				fmt.Fprintf(progress, "round %d: %-36s %24s  the benchmark %.2f, others %.2f CPUs\n", round+1, t, figures([]outcome{got}), got.own, got.others)
			}
		}
	}
	r.conditions[w.setting], err = w.conditions()
	return err
}

// undisturbed runs a trial. It repeats the run if a leader or an agent has moved, or other processes used too much of the machine.
func (w *world) undisturbed(t zoneTrial, round int) (got outcome, err error) {
	run := w.runAcrossZones
	if w.setting == loopback {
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
		got.own = (end.clients - begin.clients).Seconds() / end.at.Sub(begin.at).Seconds()
		moved, err := w.resettle()
		if err != nil {
			return got, err
		}
		if !moved && got.others <= w.o.others {
			return got, nil
		}
		fmt.Fprintf(os.Stderr, "repeating %s: others took %.2f CPUs. %s\n", t, got.others, strings.Join(w.describe(w.placed), " "))
	}
	return got, fmt.Errorf("no undisturbed run; at the last try others took %.2f CPUs", got.others)
}
