package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

const (
	fewDivisor   = 20  // the nearly empty node has this fraction of the sessions
	fullPipeline = 200 // requests
)

// fullKinds are a string and a hash.
var fullKinds = []sessions.Kind{sessions.Express, sessions.Spring}

// singleNode is a cluster of one node with default settings, and the sessions of a site.
type singleNode struct {
	*harness.Node
	site    site
	longest time.Duration // wait for a pipeline
}

// startSingleNode starts a node in a new directory. It ends with s.
func (s *servers) startSingleNode(binary, dir string, site site, o options) (*singleNode, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	c, err := harness.New(harness.Config{Binary: binary, Dir: dir, Nodes: 1, Flags: o.flags})
	if err != nil {
		return nil, err
	}
	s.singles = append(s.singles, c)
	return &singleNode{Node: c.Nodes[0], site: site}, c.Start()
}

// serve sends requests for about the given time, and returns their number. Each reads a random session and saves it. A
// pipeline has all its reads first, because each HGETALL would end a log entry, whose cost would hide that of the keys.
func (n *singleNode) serve(length time.Duration) (requests int, err error) {
	conn, err := n.Dial()
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	for end := time.Now().Add(length); requests == 0 || time.Now().Before(end); requests += fullPipeline {
		var reads, saves [][]string
		for range fullPipeline {
			i := rand.IntN(n.site.count)
			reads = append(reads, n.site.kind.Read(i))
			saves = append(saves, n.site.kind.Save(i, anyVersion())...)
		}
		commands := append(reads, saves...)
		sent := time.Now()
		replies, err := conn.Pipeline(commands...)
		if err != nil {
			return 0, err
		}
		n.longest = max(n.longest, time.Since(sent))
		for i, reply := range replies {
			if _, refused := reply.(harness.Error); refused || reply == nil {
				return 0, fmt.Errorf("%s answered %v", commands[i][0], reply)
			}
		}
	}
	return requests, nil
}

// keysMiB returns the size of the node's keys, as the sizing page measures it.
func (n *singleNode) keysMiB() (float64, error) {
	info, err := n.Info("memory")
	if err != nil {
		return 0, err
	}
	bytes, err := strconv.ParseFloat(info["used_memory_dataset"], 64)
	return bytes / (1 << 20), err
}

// work is what a node has done during some rounds.
type work struct {
	requests               []int           // in each round
	used                   []time.Duration // processor time in each round
	collections, snapshots float64
}

// micros returns the processor time for a request in the rounds from first to end-1, in µs.
func (w *work) micros(first, end int) float64 {
	var used time.Duration
	requests := 0
	for round := first; round < end; round++ {
		used += w.used[round]
		requests += w.requests[round]
	}
	return used.Seconds() * 1e6 / float64(requests)
}

// measureFull prints how a node's processor time for a request grows with its sessions, and how much memory it takes.
func measureFull(binary, dir string, o options, out io.Writer) error {
	builds := versions(binary, o)
	rows := [][]string{{
		"Sessions", "Build", "CPU per request with few, µs", "With all", "Ratio", "Collections / snapshots", "Longest wait, ms",
		"Keys, MiB", "Peak memory", "When idle",
	}}
	for _, kind := range fullKinds {
		if !o.selects(kind.String()) {
			continue
		}
		more, err := fullRows(kind, builds, filepath.Join(dir, kind.String()), o)
		if err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
		rows = append(rows, more...)
	}
	if len(rows) > 1 {
		fmt.Fprintf(out, "%s\nA node has %d sessions or all %d. Means of %d rounds of %v, with their range. The columns after the ratio are those of the full node.\n\n",
			markdown(rows), o.sessions/fewDivisor, o.sessions, o.rounds, o.duration)
	}
	if o.selects("limit") {
		if err := measureAtLimit(builds, dir, o, out); err != nil {
			return err
		}
	} else if len(rows) == 1 {
		return errNothingToRun
	}
	fmt.Fprintf(out, "Machine: %s.\n", harness.Machine())
	return nil
}

// fullRows measures a nearly empty and a full node of each build, in turns.
func fullRows(kind sessions.Kind, builds []version, dir string, o options) (rows [][]string, err error) {
	s := &servers{}
	defer os.RemoveAll(dir)
	defer s.close()
	var nodes []*singleNode
	for _, b := range builds {
		for _, count := range []int{o.sessions / fewDivisor, o.sessions} {
			n, err := s.startSingleNode(b.binary, filepath.Join(dir, strconv.Itoa(len(nodes))), site{kind: kind, count: count}, o)
			if err != nil {
				return nil, err
			}
			if err := n.site.populate(n.Node); err != nil {
				return nil, err
			}
			nodes = append(nodes, n)
		}
	}
	works, err := serveInTurns(nodes, o)
	if err != nil {
		return nil, err
	}
	for i, b := range builds {
		few, all, full := works[2*i], works[2*i+1], nodes[2*i+1]
		var ratios []float64
		for round := range o.rounds {
			ratios = append(ratios, all.micros(round, round+1)/few.micros(round, round+1))
		}
		if err := awaitTrim(o, full.Node); err != nil {
			return nil, err
		}
		keys, keysErr := full.keysMiB()
		peak, peakErr := peakMiB(full.Node)
		idle, idleErr := full.RSS()
		if err := errors.Join(keysErr, peakErr, idleErr); err != nil {
			return nil, err
		}
		small, large := few.micros(0, o.rounds), all.micros(0, o.rounds)
		rows = append(rows, []string{
			kind.String(), b.name, fmt.Sprintf("%.1f", small), fmt.Sprintf("%.1f", large), around(large/small, ratios),
			fmt.Sprintf("%.0f / %.0f", all.collections, all.snapshots), fmt.Sprint(full.longest.Milliseconds()),
			fmt.Sprintf("%.0f", keys), fmt.Sprintf("%.0f", peak), fmt.Sprint(idle >> 20),
		})
	}
	return rows, nil
}

// serveInTurns loads one node after the other, and returns what each has done. All that a node does during a round counts,
// because a garbage collection or a snapshot outlasts the turn that has caused it.
func serveInTurns(nodes []*singleNode, o options) ([]work, error) {
	// A node is in its steady state once it has collected, because it takes all its memory from the kernel until then.
	works := make([]work, len(nodes))
	isCold := func(w work) bool { return w.collections == 0 }
	for round := 0; round < o.warmUp && slices.ContainsFunc(works, isCold); round++ {
		if err := serveRound(nodes, works, o); err != nil {
			return nil, err
		}
	}
	clear(works)
	for range o.rounds {
		if err := serveRound(nodes, works, o); err != nil {
			return nil, err
		}
	}
	return works, nil
}

// readMeter returns the leader's part of a meter.
func (n *singleNode) readMeter() (m meter, err error) {
	m.leader, err = cpuOf(n.Node)
	counters := map[string]*float64{"go_gc_duration_seconds_count": &m.collections, "holdfast_snapshots_total": &m.snapshots}
	err = errors.Join(err, scrape(n.HTTP, counters))
	return m, err
}

// serveRound adds a round to the work of each node.
func serveRound(nodes []*singleNode, works []work, o options) (err error) {
	before := make([]meter, len(nodes))
	requests := make([]int, len(nodes))
	for i, n := range nodes {
		if before[i], err = n.readMeter(); err != nil {
			return err
		}
	}
	for turn := range o.turns {
		for k := range nodes {
			i := (k + turn) % len(nodes)
			served, err := nodes[i].serve(o.duration / time.Duration(o.turns))
			if err != nil {
				return err
			}
			requests[i] += served
		}
	}
	for i, n := range nodes {
		after, err := n.readMeter()
		if err != nil {
			return err
		}
		works[i].requests = append(works[i].requests, requests[i])
		works[i].used = append(works[i].used, after.leader-before[i].leader)
		works[i].collections += after.collections - before[i].collections
		works[i].snapshots += after.snapshots - before[i].snapshots
	}
	return nil
}
