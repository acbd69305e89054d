package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const zoneNames = "ABC"

// placement says where a cluster's leader is, and what its agents have chosen.
type placement struct {
	nodes [zoneCount]*harness.Node // of each zone; the first leads
	used  [zoneCount]*harness.Node // by the agent of each zone; nil while it has none
}

// locate returns the placement of each cluster.
func (w *world) locate() (all []placement, err error) {
	for _, c := range w.clusters() {
		lead, err := c.Leader()
		if err != nil {
			return nil, err
		}
		p := placement{nodes: [zoneCount]*harness.Node(slices.Insert(c.Others(lead), 0, lead))}
		for zone, n := range p.nodes {
			p.used[zone], _ = c.UsedBy(w.agents[n]) // settle reports an agent that stays without a node
		}
		all = append(all, p)
	}
	return all, nil
}

// settle waits until every agent uses the best node there is, but at most for options.calm. An agent may be unable
// to tell close zones apart, and is then measured with the node that it has.
func (w *world) settle() error {
	begun := time.Now()
	return wait.Within(wait.Timeout, func() error {
		now, err := w.locate()
		if err != nil {
			return err
		}
		w.placed = now
		mayMove := slices.ContainsFunc(now, w.canImprove) && time.Since(begun) < w.o.calm
		if mayMove || slices.ContainsFunc(now, placement.lacksNode) {
			time.Sleep(w.o.calm / 50) // so that the questions do not disturb the agents' own measurements
			return errors.New("the agents do not settle: " + strings.Join(w.describe(now), " "))
		}
		return nil
	})
}

// repeatedMoves bounds the runs of a setting that are repeated because of a move, so that restless agents cannot stall the benchmark.
const repeatedMoves = 3

// resettle updates the placement after a run, and reports whether the run should be repeated because it has changed.
func (w *world) resettle() (repeat bool, err error) {
	now, err := w.locate()
	if err != nil || slices.Equal(now, w.placed) {
		return false, err
	}
	w.placed = now
	w.moves++
	if w.moves > repeatedMoves {
		return false, nil
	}
	return true, w.settle()
}

func (p placement) lacksNode() bool { return slices.Contains(p.used[:], nil) }

// canImprove reports whether a measured agent uses another node than that of its zone. On loopback only the leader's is measured.
func (w *world) canImprove(p placement) bool {
	if w.roundTrip == 0 {
		return p.used[0] != p.nodes[0]
	}
	return p.used != p.nodes
}

// describe returns a sentence for each cluster.
func (w *world) describe(all []placement) (sentences []string) {
	for build, p := range all {
		var used []string
		for _, n := range p.used {
			used = append(used, string(("?" + zoneNames)[1+slices.Index(p.nodes[:], n)]))
		}
		of := []string{"", " of the previous build"}[build]
		if w.roundTrip > 0 {
			sentences = append(sentences, fmt.Sprintf("The agents%s in A, B, C use the nodes in %s.", of, strings.Join(used, ", ")))
		} else if w.canImprove(p) {
			sentences = append(sentences, fmt.Sprintf("The agent%s uses a follower.", of))
		} else {
			sentences = append(sentences, fmt.Sprintf("The agent%s uses the leader.", of))
		}
	}
	return sentences
}

// conditions describes the placement, and the round trips of wires like those of the stores.
func (w *world) conditions() (string, error) {
	placed := strings.Join(w.describe(w.placed), " ")
	if w.moves > 0 {
		placed += fmt.Sprintf(" A leader or an agent moved in %s (%d repeated).", count(w.moves, "run"), min(w.moves, repeatedMoves))
	}
	if w.roundTrip == 0 {
		return placed, nil
	}
	addrs, err := w.wires(w.cluster.Nodes[0].Addr)
	if err != nil {
		return "", err
	}
	restore, err := delay.Prioritize()
	defer restore()
	if err != nil {
		placed += " The proxies could not raise their priority, so load may have lengthened their delays."
	}
	within, withinErr := ping(addrs[0])
	between, betweenErr := ping(addrs[1])
	text := fmt.Sprintf("A `PING` takes %.2f ms between zones and %.2f ms within one (medians). %s", between, within, placed)
	return text, errors.Join(withinErr, betweenErr)
}

// ping returns the median round trip to a server, in ms.
func ping(addr string) (float64, error) {
	conn, err := harness.Dial(addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var took []float64
	for range 101 {
		begun := time.Now()
		_, err := conn.Do("PING")
		if err != nil {
			return 0, err
		}
		took = append(took, inMillis(time.Since(begun)))
	}
	return middle(took), nil
}
