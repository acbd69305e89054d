package main

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

// goal is how long clients of surviving nodes may wait for a reply after a fault. A drill that
// misses a goal does not fail, because the machine may be busy.
type goal struct{ p50, p99 time.Duration }

// goals hold at any size where the memory-keeper process runs. Elsewhere the kernel frees the memory of a killed leader before
// anybody notices its death.
var goals = map[string]goal{
	"kill-leader":        {20 * time.Millisecond, 300 * time.Millisecond},
	"kill-loaded-leader": {50 * time.Millisecond, 300 * time.Millisecond},
	"pause-leader":       {p50: 600 * time.Millisecond},
	"cut-leader":         {p50: 600 * time.Millisecond},
	"stop-leader":        {20 * time.Millisecond, 100 * time.Millisecond},
	"failover-leader":    {20 * time.Millisecond, 100 * time.Millisecond},
}

// goalVerdict says which goals the pauses of a kind of fault reach; "" if there are none. Under full
// load there are goals only for kills.
func goalVerdict(kind string, load bool, pauses drill.Pauses) string {
	if load {
		if kind != "kill-leader" && kind != "kill-loaded-leader" {
			return ""
		}
		kind = "kill-loaded-leader"
	}
	g := goals[kind]
	var parts []string
	for _, limit := range []struct {
		percent int
		most    time.Duration
	}{{50, g.p50}, {99, g.p99}} {
		if limit.most == 0 {
			continue
		}
		verdict := "reached"
		if pauses.Percentile(limit.percent) > limit.most {
			verdict = "missed"
		}
		parts = append(parts, fmt.Sprintf("p%d <= %d ms %s", limit.percent, limit.most.Milliseconds(), verdict))
	}
	return strings.Join(parts, ", ")
}

// goals returns the goals for each kind of fault, and the state of the leader before. With agents
// there are no goals.
func (o *options) goals(r *drill.Report, states map[string]state) (lines []string) {
	for _, k := range kinds {
		pauses := r.Pauses(k.name)
		if len(pauses) == 0 {
			continue
		}
		if text := goalVerdict(k.name, o.load, pauses); text != "" && !o.agents {
			lines = append(lines, fmt.Sprintf("%-18s goal: %s", k.name, text))
		}
		if m, ok := states[k.name]; ok {
			lines = append(lines, fmt.Sprintf("%-18s %s", k.name, m))
		}
	}
	return lines
}

// state describes the leaders and the machine before the faults of one kind.
type state struct {
	heap, resident int64   // in bytes; the largest leader
	busy           float64 // busy CPUs; the sum over all faults
	faults         int
}

// noteState waits before a fault. If the fault kills a leader, it notes the leader's memory and
// how busy the machine was.
func noteState(by map[string]state, k kind, n *harness.Node, wait time.Duration) error {
	began := time.Now()
	before, err := harness.BusyCPU()
	if err != nil {
		return err
	}
	time.Sleep(wait)
	after, err := harness.BusyCPU()
	if err != nil || !k.leader || k.verb() != "kill" {
		return err
	}
	s := by[k.name]
	s.faults++
	s.busy += (after - before).Seconds() / time.Since(began).Seconds()
	info, err := n.Info("memory")
	if err != nil {
		return err
	}
	heap, err := strconv.ParseInt(info["used_memory"], 10, 64)
	if err != nil {
		return err
	}
	resident, err := n.RSS()
	s.heap, s.resident = max(s.heap, heap), max(s.resident, resident)
	by[k.name] = s
	return err
}

func (s state) String() string {
	return fmt.Sprintf("before the fault: the leader's heap at most %d MB, resident %d MB; %.1f of %d CPUs busy",
		s.heap>>20, s.resident>>20, s.busy/float64(s.faults), runtime.NumCPU())
}
