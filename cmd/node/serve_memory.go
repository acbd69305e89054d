package main

import (
	"log/slog"
	"sync"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

// nodeMemory fits the garbage collector and the clients' limits to the node's share of its host's memory.
type nodeMemory struct {
	settings *settings
	gc       proc.GCTuner

	mu     sync.Mutex
	share  int64
	server *resp.Server // nil until attach
}

// tuneMemory sets the callbacks in c through which the node controls its memory. It also starts the goroutines of proc.Trim,
// which returns unused memory to the system, and proc.DeferTeardown, which makes a dying process close its sockets before
// its memory is freed.
func (s *settings) tuneMemory(c *cluster.Config, log *slog.Logger) *nodeMemory {
	m := &nodeMemory{settings: s}
	if s.Maxmemory > 0 {
		// The keys can exceed the flag, as after CONFIG SET maxmemory.
		m.gc.Target = func(keys int64) int64 { return proc.GoShare(cluster.MemoryFor(max(keys, int64(s.Maxmemory)))) }
	}
	c.Restoring = m.gc.Pause
	c.MemoryShare = m.setShare
	c.MemoryUsed = m.gc.SetKeys
	c.MemoryShort = m.gc.MemoryShort
	c.Fragmentation = m.gc.Fragmentation
	m.gc.Watch()
	go proc.Trim()
	go proc.DeferTeardown(log)
	return m
}

func (m *nodeMemory) setShare(bytes int64) {
	m.gc.SetAvailable(bytes)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.share = bytes
	m.fitServer()
}

// attach makes the limits of a server follow the node's share from here on.
func (m *nodeMemory) attach(server *resp.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.server = server
	m.fitServer()
}

func (m *nodeMemory) fitServer() {
	if m.server != nil {
		m.server.SetMemoryLimits(m.settings.memoryLimits(m.share))
	}
}
