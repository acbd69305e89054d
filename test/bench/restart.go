package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// restartPart is one comparison of --restart. Each build prepares a cluster once, and each round restarts a copy of it.
type restartPart struct {
	name    string
	nodes   int
	write   func(*savedCluster) error // writes the log that follows the snapshot, and may kill nodes
	restart func(*savedCluster) ([]float64, error)
	figures []string // what restart returns
}

var nodeFigures = []string{"restart, s", "its processor time, s", "its peak memory, MiB"}

var restartParts = []restartPart{
	{"single", 1, func(c *savedCluster) error { return c.writeLongestLog(1) }, (*savedCluster).restartNode, nodeFigures},
	{"batches", 1, func(c *savedCluster) error { return c.writeLongestLog(100) }, (*savedCluster).restartNode, nodeFigures},
	{"snapshot", 1, func(*savedCluster) error { return nil }, (*savedCluster).restartNode, nodeFigures},
	{"follower", 3, (*savedCluster).leaveFollowerBehind, (*savedCluster).restartFollower,
		[]string{"return, missed writes, s", "return, own log, s", "return, empty disk, s"}},
}

// measureRestarts prints how long a node with --sessions takes to serve again, for each part that --only selects.
func measureRestarts(binary, dir string, o options, out io.Writer) error {
	if !slices.ContainsFunc(restartParts, func(p restartPart) bool { return o.selects(p.name) }) {
		return errNothingToRun
	}
	fmt.Fprintf(out, "%d sessions of %s under its preset; medians of %d rounds (least .. most); %s\n", o.sessions, o.kind, o.rounds, harness.Machine())
	for _, part := range restartParts {
		if !o.selects(part.name) {
			continue
		}
		if err := part.measure(versions(binary, o), filepath.Join(dir, part.name), inMemoryDir(dir), o, out); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

func (p restartPart) measure(builds []version, dir, scratch string, o options, out io.Writer) error {
	defer os.RemoveAll(dir)
	clusters, err := prepareClusters(builds, p, dir, scratch, o)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s\n", p.name)
	var names []contender
	var turns []func() ([]float64, error)
	for _, c := range clusters {
		defer c.Close()
		fmt.Fprintf(out, "%s: a snapshot of %d MB, then %d entries that saved %d MB\n", c.name, c.snapshotBytes/1e6, c.entries, c.savedBytes/1e6)
		names = append(names, c.contender)
		turns = append(turns, func() ([]float64, error) {
			defer c.killAll()
			if err := c.revert(); err != nil {
				return nil, err
			}
			return p.restart(c)
		})
	}
	if p.name == "snapshot" {
		valkey, err := prepareValkey(filepath.Join(dir, "valkey"), o.kind, o.sessions)
		if err != nil {
			return err
		}
		names = append(names, contender{name: "Valkey"})
		turns = append(turns, func() ([]float64, error) {
			defer valkey.Kill()
			return timeStart(valkey, valkey.WaitServing, o.sessions)
		})
	}
	results := make([][][]float64, len(p.figures)) // by figure, contender and round
	for figure := range results {
		results[figure] = make([][]float64, len(turns))
	}
	for round := range o.rounds {
		for i := range turns {
			who := (round + i) % len(turns)
			figures, err := turns[who]()
			if err != nil {
				return fmt.Errorf("%s: %w", names[who].name, err)
			}
			for figure, value := range figures {
				results[figure][who] = append(results[figure][who], value)
			}
		}
	}
	for figure, what := range p.figures {
		of := results[figure]
		if len(names) == 1 {
			fmt.Fprintln(out, sideBySide(what, names, of))
		}
		for other := 1; other < len(names); other++ {
			fmt.Fprintln(out, sideBySide(what, []contender{names[0], names[other]}, [][]float64{of[0], of[other]}))
		}
	}
	return nil
}

// prepareValkey returns a stopped Valkey with default settings, whose RDB file has the sessions.
func prepareValkey(dir string, kind sessions.Kind, count int) (*harness.Node, error) {
	binary := filepath.Join(newerRedis(), "../../../valkey-9/bin/valkey-server")
	valkey, err := harness.StartRedisOf(binary, dir)
	if err != nil {
		return nil, fmt.Errorf("start the Valkey that scripts/deps installs: %w", err)
	}
	defer valkey.Kill()
	if err := kind.Fill(valkey.Addr, count); err != nil {
		return nil, err
	}
	return valkey, save(valkey)
}

func (c *savedCluster) restartNode() ([]float64, error) {
	return timeStart(c.Nodes[0], c.Nodes[0].WaitReady, c.sessions)
}

// timeStart starts a server, and returns the nodeFigures of the time until it serves all keys.
func timeStart(n *harness.Node, await func(time.Duration) error, keys int) ([]float64, error) {
	start := time.Now()
	if err := n.Start(); err != nil {
		return nil, err
	}
	if err := await(catchUpLimit); err != nil {
		return nil, err
	}
	if err := waitKeys(n, keys); err != nil {
		return nil, err
	}
	took := time.Since(start)
	used, cpuErr := cpuOf(n)
	peak, peakErr := peakMiB(n)
	return []float64{took.Seconds(), used.Seconds(), peak}, errors.Join(cpuErr, peakErr)
}

func peakMiB(n *harness.Node) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)
	if peak == nil {
		return 0, errors.Join(err, fmt.Errorf("the peak memory of %s is unknown", n))
	}
	kilobytes, err := strconv.ParseFloat(string(peak[1]), 64)
	return kilobytes / 1024, err
}

// restartFollower returns the seconds from the start of a follower until it has caught up, three times: after the writes that
// it has missed, with those in its own log, and with an empty disk.
func (c *savedCluster) restartFollower() (seconds []float64, err error) {
	others := c.Others(c.behind)
	for _, n := range others {
		if err := n.Start(); err != nil {
			return nil, err
		}
	}
	for _, n := range others {
		if err := n.WaitReady(catchUpLimit); err != nil {
			return nil, err
		}
	}
	lead, err := c.Leader(c.behind)
	if err != nil {
		return nil, err
	}
	if err := catchesUp(slices.DeleteFunc(others, func(n *harness.Node) bool { return n == lead })[0], lead); err != nil {
		return nil, err
	}
	wipe := func() error { return errors.Join(c.behind.Kill(), c.behind.Wipe(), save(lead)) }
	for _, stop := range []func() error{func() error { return nil }, c.behind.Kill, wipe} {
		if err := stop(); err != nil {
			return nil, err
		}
		time.Sleep(c.rest)
		start := time.Now()
		if err := c.behind.Start(); err != nil {
			return nil, err
		}
		if err := catchesUp(c.behind, lead); err != nil {
			return nil, err
		}
		seconds = append(seconds, time.Since(start).Seconds())
	}
	return seconds, nil
}
