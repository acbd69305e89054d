package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/internal/lan"
	"holdfast/test/kit/harness"
)

// fleetPart is one measurement of --fleet. It gets a new cluster and new agents for each round, so that no part inherits
// the overload or the placement of agents that another has caused.
type fleetPart struct {
	name    string // for --only
	title   string
	stored  int // sessions; none where the agents' share of the nodes' memory is measured
	measure func(*fleet) ([]reading, error)
}

// reading is one figure of a fleetPart, with its label.
type reading struct {
	what  string
	value float64
}

// measureFleet prints what fleets of agents cost a cluster, and how they behave after faults. Unlike in the other modes,
// only one cluster runs at a time, because an overloaded fleet would take the processors from the other build.
func measureFleet(binary, dir string, o options, out io.Writer) error {
	fmt.Fprintf(out, "fleets of agents with TLS, on %s; medians of %d rounds (least .. most)\n", harness.Machine(), o.rounds)
	if !lan.Inside() {
		fmt.Fprintln(out, "without a network namespace, attempts to connect are not counted")
	}
	parts := fleetParts(o)
	if len(parts) == 0 {
		return errors.New(`--only matches none of "idle", "kill" and "stall"`)
	}
	for _, part := range parts {
		for _, size := range o.fleetSizes {
			fmt.Fprintf(out, "\n%d agents, %s\n", size, part.title)
			err := part.compare(versions(binary, o), size, dir, o, out)
			if errors.Is(err, errNoCPUGroup) {
				fmt.Fprintln(out, "skipped:", err)
				break
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// fleetParts returns the parts that --only selects.
func fleetParts(o options) (selected []fleetPart) {
	t := o.fleetTimes
	for _, part := range []fleetPart{
		{"idle", fmt.Sprintf("idle for %v", o.duration), 0, (*fleet).idle},
		{"kill", fmt.Sprintf("%d writes/s, in the %v after the leader is killed", fleetWriteRate, t.afterKill), o.sessions, (*fleet).kill},
		{"stall", fmt.Sprintf("%d writes/s, nodes with %d %% of a core, from %v after all have stalled for %v",
			fleetWriteRate, o.nodeCPU, t.recovery, t.stall), o.sessions, (*fleet).stall},
	} {
		if o.selects(part.name) {
			selected = append(selected, part)
		}
	}
	return selected
}

// compare measures the part with each build in turn, and prints a row for each of its figures.
func (p fleetPart) compare(builds []version, size int, dir string, o options, out io.Writer) error {
	var rows []string
	figures := map[string][][]float64{} // by row, build and round
	for range o.rounds {
		for i, build := range builds {
			readings, err := p.measureOnce(build, size, dir, o)
			if err != nil {
				return fmt.Errorf("%s, %d agents, %s: %w", p.name, size, build.name, err)
			}
			for _, r := range readings {
				if figures[r.what] == nil {
					rows = append(rows, r.what)
					figures[r.what] = make([][]float64, len(builds))
				}
				figures[r.what][i] = append(figures[r.what][i], r.value)
			}
		}
	}
	var columns []contender
	for _, build := range builds {
		columns = append(columns, contender{name: build.name})
	}
	for _, row := range rows {
		fmt.Fprintln(out, sideBySide(row, columns, figures[row]))
	}
	return nil
}

func (p fleetPart) measureOnce(build version, size int, dir string, o options) ([]reading, error) {
	f := &fleet{o: o, size: size, binary: build.binary}
	f.dir = filepath.Join(dir, "fleet")
	defer os.RemoveAll(f.dir)
	defer f.close()
	if err := f.startNodes(); err != nil {
		return nil, err
	}
	if err := errors.Join(expressSite(p.stored).populate(f.cluster.Nodes[0]), awaitRest(f.cluster.Nodes...)); err != nil {
		return nil, err
	}
	return p.measure(f)
}

// parseFleetSizes parses the value of --agents.
func parseFleetSizes(list string) (sizes []int, err error) {
	for word := range strings.SplitSeq(list, ",") {
		size, err := strconv.Atoi(word)
		if err != nil || size < 1 || size > maxFleetSize {
			return nil, fmt.Errorf("want numbers from 1 to %d, separated by commas", maxFleetSize)
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}
