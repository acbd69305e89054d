package main

import (
	"log/slog"
	"slices"

	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

// fitMemory lowers the limits for clients of a node that has little memory, except those whose flags the operator has given. With
// the defaults, a few long commands would take all memory of a small container.
func fitMemory(c *resp.Config, memory int64, given []string) {
	lower := func(flag string, limit *int64, least, part int64) {
		if memory > 0 && !slices.Contains(given, flag) {
			*limit = max(min(*limit, memory/part), least)
		}
	}
	lower("max-bulk-bytes", &c.MaxBulkBytes, 1<<20, 64)
	lower("query-buffer-bytes", &c.QueryBufferBytes, c.MaxBulkBytes, 32)
	lower("inflight-bytes", &c.InflightBytes, c.QueryBufferBytes, 16)
	lower("", &c.BacklogBytes, 1<<20, 8) // it has no flag
	lower("pubsub-soft-bytes", &c.PubSubSoftBytes, 64<<10, 1024)
	lower("pubsub-hard-bytes", &c.PubSubHardBytes, c.PubSubSoftBytes, 256)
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
