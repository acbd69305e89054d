package resp

import (
	"fmt"
	"strings"
	"time"

	"holdfast/fsm"
)

var latencyCommands = []localCommand{{
	Command: fsm.Command{Name: "LATENCY", Arity: -2, Group: "server", Since: "2.8.13",
		Summary: "Inspects this node's latency.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "DOCTOR", Arity: 2, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "2.8.13",
			Summary: "Reports latency problems, with advice.", Cost: "O(1)"}, run: latencyDoctor, retry: atAgent},
		{Command: fsm.Command{Name: "GRAPH", Arity: 3, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "2.8.13",
			Summary: "Draws the history of an event.", Syntax: "event", Cost: "O(1)"}, run: latencyGraph, retry: atAgent},
		{Command: fsm.Command{Name: "HISTOGRAM", Arity: -2, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "7.0.0",
			Summary: "Returns latency histograms by command.", Syntax: "[command [command ...]]",
			Cost: "O(N) for N commands"}, run: latencyHistogram, retry: atAgent},
		{Command: fsm.Command{Name: "HISTORY", Arity: 3, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "2.8.13",
			Summary: "Lists when an event's spikes occurred, and how many milliseconds each took.", Syntax: "event", Cost: "O(1)"}, run: latencyHistory, retry: atAgent},
		{Command: fsm.Command{Name: "LATEST", Arity: 2, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "2.8.13",
			Summary: "Shows the newest and the longest spike of each event.", Cost: "O(1)"}, run: latencyLatest, retry: atAgent},
		{Command: fsm.Command{Name: "RESET", Arity: -2, Flags: inspectFlags | fsm.NoScript, Group: "server", Since: "2.8.13",
			Summary: "Deletes the samples of some events, or of all.", Syntax: "[event [event ...]]", Cost: "O(1)"}, run: latencyReset, retry: atAgent},
	},
}}

func latencyLatest(c *conn, _ [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	var b fsm.Builder
	b.Array(len(l.events))
	for _, name := range l.names() {
		e := l.events[name]
		last := e.samples[len(e.samples)-1]
		b.Array(4)
		b.BulkString(name)
		b.Int(last.second)
		b.Int(last.took.Milliseconds())
		b.Int(e.longest.Milliseconds())
	}
	return b.Reply(), nil
}

func latencyHistory(c *conn, args [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.events[string(args[2])]
	if e == nil {
		return fsm.EmptyArray, nil
	}
	var b fsm.Builder
	b.Array(len(e.samples))
	for _, sample := range e.samples {
		b.Array(2)
		b.Int(sample.second)
		b.Int(sample.took.Milliseconds())
	}
	return b.Reply(), nil
}

func latencyReset(c *conn, args [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.events)
	if len(args) == 2 {
		l.events = nil
	}
	for _, name := range args[2:] {
		delete(l.events, string(name))
	}
	return fsm.Int(int64(before - len(l.events))), nil
}

func latencyGraph(c *conn, args [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	name := string(args[2])
	e := l.events[name]
	if e == nil {
		return nil, fsm.NewError("ERR", fmt.Sprintf("No samples available for event '%s'", name))
	}
	return verbatim(e.graph(name, time.Now())), nil
}

// advice is the text of LATENCY DOCTOR for each event.
var advice = map[string]string{
	"command":          "SLOWLOG GET lists the slow commands. Those that visit many keys or elements are inherently slow; the SCAN family does the same work incrementally.",
	"fast-command":     "Cheap commands were slow, so they were waiting for replication, a disk or the CPU. See INFO raft and the nodes' metrics.",
	"aof-fsync-always": "This node's disk is slow to fsync the Raft log. Every write waits for a majority of the nodes' disks.",
	"rdb-snapshot":     "Writes have waited for a snapshot to begin.",
}

func latencyDoctor(c *conn, _ [][]byte) (fsm.Reply, error) {
	threshold := c.server.settings.Load().latencyThreshold
	l := &c.server.activity.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	switch {
	case threshold == 0 && len(l.events) == 0:
		b.WriteString("Latency monitoring is disabled. To record events longer than 100 ms: CONFIG SET latency-monitor-threshold 100\n")
	case len(l.events) == 0:
		fmt.Fprintf(&b, "Nothing took %d ms or longer so far.\n", threshold)
	}
	for _, name := range l.names() {
		e := l.events[name]
		sum := time.Duration(0)
		for _, s := range e.samples {
			sum += s.took
		}
		fmt.Fprintf(&b, "%s: %d latency spikes, %d ms on average, at most %d ms. %s\n",
			name, len(e.samples), (sum / time.Duration(len(e.samples))).Milliseconds(), e.longest.Milliseconds(), advice[name])
	}
	return verbatim(b.String()), nil
}

// latencyHistogram answers with the histograms of the given commands, or of all commands that
// have been used. There are none while latency-tracking is off.
func latencyHistogram(c *conn, args [][]byte) (fsm.Reply, error) {
	rows, err := c.server.table.named(args[2:])
	if err != nil {
		return nil, err
	}
	var m mapBuilder
	add := func(r *row) {
		if h := r.stats.histogram.Load(); h != nil && c.server.settings.Load().latencyTracking {
			m.key(r.full).Append(h.reply())
		}
	}
	if len(args) == 2 {
		c.server.table.all(add)
	}
	for _, r := range rows {
		if r == nil {
			continue
		}
		add(r)
		for _, sub := range r.list {
			add(sub)
		}
	}
	return m.reply(), nil
}

func (h *histogram) reply() fsm.Reply {
	var counts fsm.Builder
	n := 0
	for longest, count := range h.octaves() {
		counts.Int(longest.Microseconds())
		counts.Int(count)
		n++
	}
	var m mapBuilder
	m.key("calls").Int(h.total())
	b := m.key("histogram_usec")
	b.Map(n)
	b.Append(counts.Reply())
	return m.reply()
}
