package main

import (
	"log/slog"

	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

// fitMemory lowers the limits for clients of a node that has little memory, unless the operator has changed them. With
// the defaults, a few long commands would take all memory of a small container.
func fitMemory(c *resp.Config, memory int64) {
	usual := resp.DefaultConfig()
	lower := func(limit *int64, usual, least int64, part int64) {
		if memory > 0 && *limit == usual {
			*limit = max(min(usual, memory/part), least)
		}
	}
	lower(&c.MaxBulkBytes, usual.MaxBulkBytes, 1<<20, 64)
	lower(&c.QueryBufferBytes, usual.QueryBufferBytes, c.MaxBulkBytes, 32)
	lower(&c.InflightBytes, usual.InflightBytes, c.QueryBufferBytes, 16)
	lower(&c.BacklogBytes, usual.BacklogBytes, 1<<20, 8)
	lower(&c.PubSubSoftBytes, usual.PubSubSoftBytes, 64<<10, 1024)
	lower(&c.PubSubHardBytes, usual.PubSubHardBytes, c.PubSubSoftBytes, 256)
}

// ampleClients is enough for an operator who has not asked for a number.
const ampleClients = 1000

// fitDescriptors caps the clients at what the limit of open files leaves for them, and says so if that is below --max-clients.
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
