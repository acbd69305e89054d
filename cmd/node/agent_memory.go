package main

import (
	"log/slog"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

const (
	// agentBaseMemory, in bytes, is what a busy agent needs in addition to its clients' backlogs of pipelined commands
	// (resp.Config.BacklogBytes).
	agentBaseMemory = 128 << 20

	// agentHeapTarget, in bytes, is the heap size that an agent's garbage collector aims for. It keeps an agent with
	// full client backlogs within 256 MB even if the process has no memory limit.
	agentHeapTarget = 160 << 20
)

// agentMemory keeps an agent within the memory that its process can use.
type agentMemory struct {
	atStart cluster.Memory
	ample   resp.MemoryLimits // the clients' limits with unlimited memory
	gc      proc.GCTuner
}

// limitAgentMemory lowers the clients' limits in c, and tunes the garbage collector.
func limitAgentMemory(c *resp.Config) *agentMemory {
	m := &agentMemory{atStart: proc.Memory(), ample: c.MemoryLimits}
	m.gc.Target = proc.HeapTarget(agentHeapTarget)
	c.MemoryLimits = m.fit(m.atStart.Bytes)
	m.gc.Watch()
	go proc.Trim()
	return m
}

// fit tunes the garbage collector for the given bytes of memory, and returns the clients' limits for them. The largest allowed
// command always fits.
func (m *agentMemory) fit(memory int64) resp.MemoryLimits {
	m.gc.SetAvailable(memory)
	l := m.ample
	if memory > 0 {
		l.InflightBytes = min(l.InflightBytes, max(memory/2, 2*l.QueryBufferBytes))
		l.BacklogBytes = min(l.BacklogBytes, max(memory-agentBaseMemory, memory/8))
	}
	return l
}

// follow fits the agent to each change of its memory. It never returns.
func (m *agentMemory) follow(server *resp.Server, log *slog.Logger) {
	proc.FollowMemory(m.atStart, log, func(now cluster.Memory) { server.SetMemoryLimits(m.fit(now.Bytes)) })
}
