package main

import (
	"cmp"
	"log/slog"
	"math"
	"slices"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

// memoryLimits returns the clients' limits at a node that can use the given number of bytes, or 0 if that is not known. With
// --maxmemory, the node takes no more than such keys need, because the rest of the host may belong to other programs.
func (s *settings) memoryLimits(memory int64) resp.MemoryLimits {
	if s.Maxmemory > 0 {
		memory = min(cmp.Or(memory, math.MaxInt64), cluster.MemoryFor(int64(s.Maxmemory)))
	}
	l := resp.DefaultConfig().MemoryLimits
	l.MaxBulkBytes = int64(s.MaxBulkBytes)
	l.QueryBufferBytes = int64(s.QueryBufferBytes)
	l.InflightBytes = int64(s.InflightBytes)
	l.PubSubHardBytes = int64(s.PubsubHardBytes)
	l.PubSubSoftBytes = int64(s.PubsubSoftBytes)
	fitMemory(&l, memory, s.given)
	return l
}

// fitMemory lowers the client limits in c to suit a node whose memory is limited to the given number of bytes. It
// leaves alone the limits that the operator has set, whose flag names are in the last argument. With the defaults, a
// few large commands would exhaust a small container.
func fitMemory(c *resp.MemoryLimits, memory int64, given []string) {
	lower := func(flag string, limit *int64, least, part int64) {
		if memory > 0 && !slices.Contains(given, flag) {
			*limit = max(min(*limit, memory/part), least)
		}
	}
	lower("max-bulk-bytes", &c.MaxBulkBytes, 1<<20, 64)
	lower("query-buffer-bytes", &c.QueryBufferBytes, c.MaxBulkBytes, 32)
	lower("inflight-bytes", &c.InflightBytes, c.QueryBufferBytes, 16)
	lower("", &c.BacklogBytes, 1<<20, 8) // BacklogBytes has no flag, so the operator cannot exempt it from being lowered
	lower("pubsub-soft-bytes", &c.PubSubSoftBytes, 64<<10, 1024)
	lower("pubsub-hard-bytes", &c.PubSubHardBytes, c.PubSubSoftBytes, 256)
}

// ampleClients is a client limit that is high enough for an operator who has not set --max-clients. If the limit of
// open files allows fewer clients than that flag's default, but at least this many, fitDescriptors logs that as
// information rather than as a warning.
const ampleClients = 1000

// fitDescriptors caps client connections at their share of the limit of open files, and logs a message if that cap is
// below --max-clients.
func fitDescriptors(c *resp.Config, files proc.Descriptors, log *slog.Logger) {
	c.MaxConnections = files.Clients
	if c.MaxClients <= c.ClientCeiling() {
		return
	}
	say := log.Warn
	if c.MaxClients == resp.DefaultConfig().MaxClients && c.ClientCeiling() >= ampleClients {
		say = log.Info
	}
	say("maxclients reduced to fit the limit of open files; raise ulimit -n",
		"requested", c.MaxClients, "maxclients", c.ClientCeiling(), "limit", files.Limit)
}
