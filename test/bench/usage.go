package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/test/internal/sessions"
)

// errNothingToRun reports an --only that matches no run of the chosen mode.
var errNothingToRun = errors.New("nothing to run: --only matches no run of this mode")

// selects reports whether --only allows the run with this name.
func (o options) selects(name string) bool {
	return o.only == nil || o.only.MatchString(name)
}

// check refuses flags that cannot be measured, before any server has started.
func (o options) check() error {
	switch modes := o.modes(); {
	case len(modes) > 1:
		return fmt.Errorf("%s cannot be combined: each is a measurement of its own", strings.Join(modes, " and "))
	case o.plain && o.before != "" || o.archive && !o.zones && (o.plain || o.before != ""):
		return errors.New("--plain, --before and --archive cannot be combined")
	case o.report != "" && o.before != "":
		return errors.New("a report shows one build, so --report and --before cannot be combined")
	case min(o.sessions, o.keys, o.rounds, o.turns) < 1 || o.duration <= 0:
		return errors.New("--sessions, --keys, --rounds, --turns and --seconds must be above 0")
	case o.connections < 0:
		return errors.New("--connections must be above 0")
	case o.full && o.sessions < fewDivisor:
		return fmt.Errorf("--full needs at least %d sessions", fewDivisor)
	case o.policies && o.sessions < sessions.PerUser:
		return fmt.Errorf("--policies needs at least the %d sessions of one user", sessions.PerUser)
	}
	return nil
}

// modes returns the flags that choose what is measured. It leaves out those that only vary another one.
func (o options) modes() []string {
	chosen := map[string]bool{
		"--agent":       o.agent,
		"--archive":     o.archive && !o.zones,
		"--capacity":    o.capacity,
		"--connections": o.connections != 0,
		"--console":     o.console,
		"--durable":     o.durable,
		"--elements":    o.perElement,
		"--eviction":    o.eviction,
		"--fleet":       o.fleet,
		"--full":        o.full,
		"--idle":        o.idle,
		"--jobs":        o.jobs,
		"--large":       o.large,
		"--memory":      o.memory,
		"--outages":     o.outages,
		"--policies":    o.policies,
		"--report":      o.report != "" && !o.zones,
		"--restart":     o.restart,
		"--types":       o.types,
		"--web":         o.web && !o.console && !o.archive && !o.agent && o.report == "",
		"--zones":       o.zones,
	}
	maps.DeleteFunc(chosen, func(_ string, set bool) bool { return !set })
	return slices.Sorted(maps.Keys(chosen))
}
