package resp

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"
	"strings"

	"holdfast/fsm"
)

// memoryCommands has the subcommands of MEMORY that describe the process. The keyspace answers MEMORY USAGE.
var memoryCommands = []localCommand{{
	Command: fsm.Command{Name: "MEMORY", Arity: -2, Group: "server", Since: "4.0.0",
		Summary: "Inspects memory use.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "DOCTOR", Arity: 2, Group: "server", Since: "4.0.0",
			Summary: "Reports this node's memory problems.", Cost: "O(1)"}, run: memoryDoctor, retry: repeatable},
		{Command: fsm.Command{Name: "MALLOC-STATS", Arity: 2, Group: "server", Since: "4.0.0",
			Summary: "Returns the Go runtime's memory statistics.", Cost: "O(1)"}, run: memoryMallocStats, retry: repeatable},
		{Command: fsm.Command{Name: "PURGE", Arity: 2, Group: "server", Since: "4.0.0",
			Summary: "Collects garbage and returns free memory to the operating system.",
			Cost:    "O(N) for a heap of N bytes"}, run: memoryPurge, retry: repeatable},
		{Command: fsm.Command{Name: "STATS", Arity: 2, Group: "server", Since: "4.0.0",
			Summary: "Returns how much memory each part of this node uses.", Cost: "O(1)"}, run: memoryStats, retry: repeatable},
	},
}}

func memoryStats(c *conn, _ [][]byte) (fsm.Reply, error) {
	status := c.server.store.Status()
	m := c.server.memory(&status)
	var stats mapBuilder
	whole := func(name string, value uint64) { stats.key(name).Int(int64(value)) }
	part := func(name string, value float64) { stats.key(name).Double(value) }
	pair := func(ratioName, bytesName string, x, y uint64) {
		part(ratioName, ratio(x, y))
		stats.key(bytesName).Int(int64(x) - int64(y))
	}
	whole("peak.allocated", m.peak)
	whole("total.allocated", m.used)
	whole("startup.allocated", m.startup)
	whole("replication.backlog", 0)
	whole("clients.slaves", 0)
	whole("clients.normal", m.clients)
	whole("aof.buffer", 0)
	whole("lua.caches", m.scripts)
	whole("functions.caches", m.functions)
	whole("overhead.total", m.overhead())
	whole("keys.count", uint64(m.keys))
	whole("keys.bytes-per-key", m.dataset/uint64(max(m.keys, 1)))
	whole("dataset.bytes", m.dataset)
	part("dataset.percentage", m.datasetPercent())
	part("peak.percentage", percent(m.used, m.peak))
	whole("allocator.allocated", m.used)
	whole("allocator.active", m.active)
	whole("allocator.resident", m.resident)
	pair("allocator-fragmentation.ratio", "allocator-fragmentation.bytes", m.active, m.used)
	pair("allocator-rss.ratio", "allocator-rss.bytes", m.resident, m.active)
	pair("rss-overhead.ratio", "rss-overhead.bytes", m.rss, m.resident)
	pair("fragmentation", "fragmentation.bytes", m.rss, m.used)
	return stats.reply(), nil
}

// memoryDoctor handles MEMORY DOCTOR. It makes the checks of Redis that make sense for a garbage-collected heap.
func memoryDoctor(c *conn, _ [][]byte) (fsm.Reply, error) {
	status := c.server.store.Status()
	m := c.server.memory(&status)
	connections := uint64(max(c.server.clients.count(), 1))
	var findings []string
	if m.peak > m.used+m.used/2 {
		findings = append(findings, "The heap peaked at more than 150% of its current size. Free memory returns to the operating system gradually, or at once with MEMORY PURGE.")
	}
	if m.rss > 2*m.resident {
		findings = append(findings, "The process's RSS is more than twice its heap. The rest is outside the heap, for example in memory-mapped files.")
	}
	if m.clients/connections > 200<<10 {
		findings = append(findings, "Client buffers are large on average: clients send large commands, or read their replies slowly. CLIENT LIST shows which (qbuf, tot-mem).")
	}
	switch {
	case m.used < 5<<20:
		findings = []string{"This node uses too little memory for a diagnosis."}
	case findings == nil:
		findings = []string{"No memory issues found on this node."}
	}
	return verbatim(strings.Join(findings, "\n") + "\n"), nil
}

// memoryMallocStats lists the Go runtime's metrics about memory and garbage collection.
func memoryMallocStats(c *conn, _ [][]byte) (fsm.Reply, error) {
	var samples []metrics.Sample
	for _, d := range metrics.All() {
		if d.Kind != metrics.KindFloat64Histogram && (strings.HasPrefix(d.Name, "/memory/") || strings.HasPrefix(d.Name, "/gc/")) {
			samples = append(samples, metrics.Sample{Name: d.Name})
		}
	}
	metrics.Read(samples)
	var b strings.Builder
	for _, sample := range samples {
		if sample.Value.Kind() == metrics.KindUint64 {
			fmt.Fprintf(&b, "%s %d\n", sample.Name, sample.Value.Uint64())
		} else {
			fmt.Fprintf(&b, "%s %g\n", sample.Name, sample.Value.Float64())
		}
	}
	return verbatim(b.String()), nil
}

func memoryPurge(c *conn, _ [][]byte) (fsm.Reply, error) {
	debug.FreeOSMemory()
	return fsm.OK, nil
}
