package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// usage is the result of one round of --capacity. Its processor times are in µs per request.
type usage struct {
	rate     float64 // requests per second on this machine
	leader   float64 // or Redis's primary
	follower float64 // the mean of both, or of Redis's replicas
	agent    float64 // the agent that has served the request; 0 for Redis

	collections, snapshots float64 // how many the leader has completed
}

func (u usage) getRate() float64     { return u.rate }
func (u usage) getLeader() float64   { return u.leader }
func (u usage) getFollower() float64 { return u.follower }
func (u usage) getAgent() float64    { return u.agent }

// measureCapacity saturates each store with each load, and prints the processor time that every process takes for a request.
// Unlike the rate on one machine, that time says how much a store could serve on separate ones.
func measureCapacity(binary, dir string, o options, out io.Writer) error {
	if o.sessions < minCapacitySessions {
		return fmt.Errorf("--capacity needs at least %d sessions", minCapacitySessions)
	}
	rows := [][]string{{
		"Load", "Store", "Requests/s here", "CPU per request, µs: leader / follower / agent", "Leader ÷ Redis's primary",
		"Estimated requests/s for one processor: leader / agent", "Leader's collections / snapshots",
	}}
	for _, kind := range sessions.All() {
		more, err := capacityRows(kind, binary, filepath.Join(dir, kind.String()), o)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	if len(rows) == 1 {
		return errNothingToRun
	}
	fmt.Fprintf(out, "%s\nEach store has %d sessions, or %d of Spring. Means of %d rounds of %v, with their range;%s marks a range above a fifth of the mean.\nMachine: %s.\n",
		markdown(rows), o.sessions, capacitySite(sessions.Spring, o).count, o.rounds, o.duration, unsteady, harness.Machine())
	return nil
}

// capacityRows measures the loads of one framework, on new stores that hold only its sessions.
func capacityRows(kind sessions.Kind, binary, dir string, o options) (rows [][]string, err error) {
	loads := slices.DeleteFunc(slices.Clone(capacityLoads), func(l capacityLoad) bool {
		return l.kind != kind || !o.selects(l.name)
	})
	if len(loads) == 0 {
		return nil, nil
	}
	s := &servers{}
	defer os.RemoveAll(dir)
	defer s.close()
	stores, err := s.startReplicated(binary, dir, capacitySite(kind, o), o)
	if err != nil {
		return nil, err
	}
	for _, load := range loads {
		usages, err := takeTurns(stores, load, o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load.name, err)
		}
		for i, store := range stores {
			rows = append(rows, append([]string{load.title, store.title}, usageCells(usages[i], usages[0])...))
		}
	}
	return rows, nil
}

// takeTurns returns the usage of each store under a load, by round. All that a store does during a round counts, because a
// garbage collection or a snapshot outlasts the turn that has caused it. A first turn warms up and finds the number of requests.
func takeTurns(stores []*replicated, load capacityLoad, o options) ([][]usage, error) {
	turns := max(1, o.turns)
	length := o.duration / time.Duration(turns)
	for _, store := range stores {
		store.requests = o.warmUp * load.concurrent
		if err := store.saturate(load, length); err != nil {
			return nil, err
		}
	}
	usages := make([][]usage, len(stores))
	for round := range o.rounds {
		before, err := readMeters(stores)
		if err != nil {
			return nil, err
		}
		for turn := range turns {
			for k := range stores {
				if err := stores[(k+round*turns+turn)%len(stores)].saturate(load, length); err != nil {
					return nil, err
				}
			}
		}
		after, err := readMeters(stores)
		if err != nil {
			return nil, err
		}
		for i := range stores {
			usages[i] = append(usages[i], after[i].since(before[i]))
		}
	}
	return usages, nil
}

// usageCells returns the means of some rounds, and their ratio to the same rounds of Redis.
func usageCells(rounds, redis []usage) []string {
	var ratios []float64
	var collections, snapshots float64
	for round, u := range rounds {
		ratios = append(ratios, u.leader/redis[round].leader)
		collections += u.collections
		snapshots += u.snapshots
	}
	leader, agent := mean(rounds, usage.getLeader), mean(rounds, usage.getAgent)
	rate := fmt.Sprintf("%.0f", mean(rounds, usage.getRate))
	times := fmt.Sprintf("%.1f / %.1f", leader, mean(rounds, usage.getFollower))
	estimates := fmt.Sprintf("%.0f", 1e6/leader)
	if agent == 0 {
		return []string{rate, times, "", estimates, ""}
	}
	return []string{
		rate, fmt.Sprintf("%s / %.1f", times, agent), around(leader/mean(redis, usage.getLeader), ratios),
		fmt.Sprintf("%s / %.0f", estimates, 1e6/agent), fmt.Sprintf("%.0f / %.0f", collections, snapshots),
	}
}
