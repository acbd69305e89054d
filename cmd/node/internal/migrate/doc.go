// Package migrate moves an application from Redis (the source) to a Holdfast cluster, and back, without downtime. The
// comment on Migrator explains the protocol; see also docs/internals/transfer.md#migration.
//
// Agents and the command holdfast migrate coordinate through a record in the cluster and through keys at the source,
// which gate.go describes. Each subcommand is in the file of its name.
//
//	relay*     an agent's Relay, the proxy that sends each command to the authoritative side
//	migrator*  what the subcommands share: ownership of the migration, copying, comparing and safety checks
package migrate
